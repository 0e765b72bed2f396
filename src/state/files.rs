//! Opens and atomically replaces state files, and sets damaged files aside.

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use crate::{
    StateWarning,
    lines::{self, Format, Line, ReadError, ReadSummary},
};

/// How many damaged versions of one file are kept.
const MAX_SET_ASIDE: u32 = 4;

/// The result of [`recover`].
#[derive(Debug)]
pub(crate) enum Recovery {
    /// The file does not exist.
    Missing,
    /// The file is unusable and was renamed. Some lines may already have been passed to the caller.
    SetAside,
    /// A newer release wrote the file. It must not be changed.
    Newer,
    /// The intact lines were read. If there is damage, the caller must rewrite the file.
    Read(File, ReadSummary),
}

/// Calls `on_line` for each intact line of a file. Damage becomes warnings, and the damaged file is kept for
/// inspection.
pub(crate) fn recover(
    path: &Path,
    format: Format,
    warnings: &mut Vec<StateWarning>,
    on_line: impl FnMut(Line<'_>) -> Result<(), String>,
) -> Recovery {
    let read = match open_existing(path) {
        Ok(None) => return Recovery::Missing,
        Ok(Some(file)) => lines::read_lines(&file, path, format, warnings, on_line).map(|summary| (file, summary)),
        Err(error) => Err(error.into()),
    };
    match read {
        Ok((file, summary)) => {
            if !summary.undamaged {
                let copy = aside_path(path);
                // The copy is only for inspection. If copying fails, as on a full disk, remove the partial copy to
                // leave room for rewriting the file.
                let _ = fs::copy(path, &copy).inspect_err(|_| drop(fs::remove_file(&copy)));
            }
            Recovery::Read(file, summary)
        }
        Err(refusal) => {
            warnings.push(refuse(path, &refusal));
            if matches!(refusal, ReadError::Newer(_)) { Recovery::Newer } else { Recovery::SetAside }
        }
    }
}

/// Reports a file that cannot be used. It is renamed so that an operator can examine it, unless its format is newer.
pub(crate) fn refuse(path: &Path, refusal: &ReadError) -> StateWarning {
    let set_aside = |reason: &str| {
        let aside = aside_path(path);
        match fs::rename(path, &aside) {
            Ok(()) => format!("{reason}; set aside as {}", aside.display()),
            Err(error) => format!("{reason}; ignored, and could not be set aside: {error}"),
        }
    };
    let reason = match refusal {
        ReadError::Unreadable(error) => set_aside(&format!("the file cannot be read: {error}")),
        ReadError::Unusable(reason) => set_aside(reason),
        ReadError::Newer(version) => format!(
            "a newer release wrote the file (format version {version}), so it is left intact and not used; run that \
             release, or move the file away and restart"
        ),
    };
    StateWarning { file: path.to_owned(), line: 0, reason }
}

/// Reports a file that was written before and no longer exists.
pub(crate) fn missing(path: &Path) -> StateWarning {
    StateWarning { file: path.to_owned(), line: 0, reason: "the file is missing".to_owned() }
}

fn aside_path(path: &Path) -> PathBuf {
    let numbered = |number| with_suffix(path, &format!(".damaged-{number}"));
    (1..MAX_SET_ASIDE).map(numbered).find(|path| !path.exists()).unwrap_or_else(|| numbered(MAX_SET_ASIDE))
}

/// Creates or replaces a file durably and atomically, so that a crash or a full disk never leaves a partial file.
/// Returns the open file and its length.
pub(crate) fn replace(path: &Path, format: Format, lines: &[u8]) -> io::Result<(File, u64)> {
    let length = (format.header(0).len() + lines.len()) as u64;
    Ok((replace_with(path, &[&format.header(length), lines])?, length))
}

/// Like [`replace`], for a file that consists of `parts`.
pub(crate) fn replace_with(path: &Path, parts: &[&[u8]]) -> io::Result<File> {
    let (temporary, directory) = (with_suffix(path, "-new"), path.parent().unwrap_or(Path::new(".")));
    create_directory(directory)?;
    let mut file = create(&temporary)?;
    parts.iter().try_for_each(|part| file.write_all(part))?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    sync_directory(directory)?;
    Ok(file)
}

/// Opens a file for reading and, if possible, for writing; none if it does not exist.
pub(crate) fn open_existing(path: &Path) -> io::Result<Option<File>> {
    match OpenOptions::new().read(true).write(true).open(path) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(_) => File::open(path).map(Some),
    }
}

/// Creates an empty file that only this user can access.
pub(crate) fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// Creates a directory and its parents, accessible only to this user. Existing directories are unchanged.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Makes renames and new files in a directory durable.
pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// The path with `suffix` appended.
pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}
