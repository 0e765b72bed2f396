//! Reads whole files without waiting for a named pipe, and without reading a device or a huge file into memory.

use std::{
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::FileTypeExt,
    path::Path,
};

/// Largest file that is read, in octets.
pub(crate) const MAX_FILE: u64 = 256 << 20;

/// Reads a regular file or `/dev/null`.
pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    read_to_end(open(path, false)?)
}

/// Like [`read`], but also accepts an inherited pipe, as in `mcdns check <(…)` and `mcdns check /dev/stdin`.
pub(crate) fn read_argument(path: &Path) -> io::Result<Vec<u8>> {
    read_to_end(open(path, true)?)
}

/// Checks the type and the size first, because opening a named pipe waits for its writer.
pub(crate) fn open(path: &Path, allow_inherited_pipe: bool) -> io::Result<File> {
    let metadata = fs::metadata(path)?;
    let is_inherited = ["/dev/stdin", "/dev/fd", "/proc/self/fd"].iter().any(|start| path.starts_with(start));
    let is_pipe = allow_inherited_pipe && is_inherited && metadata.file_type().is_fifo();
    if metadata.is_dir() {
        Err(io::ErrorKind::IsADirectory.into())
    } else if !metadata.is_file() && !is_pipe && path != Path::new("/dev/null") {
        Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"))
    } else if metadata.len() > MAX_FILE {
        Err(too_large())
    } else {
        File::open(path)
    }
}

fn read_to_end(file: File) -> io::Result<Vec<u8>> {
    let mut octets = Vec::with_capacity(usize::try_from(file.metadata()?.len().min(MAX_FILE)).unwrap_or_default());
    // Limit the read too: the size check in `open` misses pipes, and files that have grown since.
    file.take(MAX_FILE + 1).read_to_end(&mut octets)?;
    if octets.len() as u64 > MAX_FILE { Err(too_large()) } else { Ok(octets) }
}

fn too_large() -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, format!("it is larger than {} MiB; split it", MAX_FILE >> 20))
}
