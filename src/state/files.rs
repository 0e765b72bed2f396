//! Opening and replacing state files, and what happens to those that cannot be used as they are.

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use crate::{
    StateWarning,
    lines::{self, Format, Line, Pass, Refusal},
};

/// How many damaged versions of one file are kept.
const MAX_SET_ASIDE: u32 = 4;

/// What [`recover`] found.
#[derive(Debug)]
pub(crate) enum Found {
    /// The file does not exist.
    Missing,
    /// The file is of no use and was moved away. It may have failed after some lines.
    SetAside,
    /// A newer release wrote the file. It must not be changed.
    Newer,
    /// The intact lines were read. If there is damage, the caller must rewrite the file.
    Read(File, Pass),
}

/// Calls `use_line` for each intact line of a file. Damage becomes warnings, and the damaged file is kept for inspection.
pub(crate) fn recover(
    path: &Path,
    format: Format,
    warnings: &mut Vec<StateWarning>,
    use_line: impl FnMut(Line<'_>) -> Result<(), String>,
) -> Found {
    let read = match open_existing(path) {
        Ok(None) => return Found::Missing,
        Ok(Some(file)) => lines::read_lines(&file, path, format, warnings, use_line).map(|pass| (file, pass)),
        Err(error) => Err(error.into()),
    };
    match read {
        Ok((file, pass)) => {
            if !pass.undamaged {
                let copy = aside_path(path);
                // The copy is only for people, and a partial one would waste the space that the repair needs.
                let _ = fs::copy(path, &copy).inspect_err(|_| drop(fs::remove_file(&copy)));
            }
            Found::Read(file, pass)
        }
        Err(refusal) => {
            warnings.push(refuse(path, &refusal));
            if matches!(refusal, Refusal::Newer(_)) { Found::Newer } else { Found::SetAside }
        }
    }
}

/// Reports a file that cannot be used. It is renamed so that a person can examine it, unless its format is newer.
pub(crate) fn refuse(path: &Path, refusal: &Refusal) -> StateWarning {
    let set_aside = |reason: &str| {
        let aside = aside_path(path);
        match fs::rename(path, &aside) {
            Ok(()) => format!("{reason}; set aside as {}", aside.display()),
            Err(error) => format!("{reason}; ignored, and could not be set aside: {error}"),
        }
    };
    let reason = match refusal {
        Refusal::Unreadable(error) => set_aside(&format!("the file cannot be read: {error}")),
        Refusal::Unusable(reason) => set_aside(reason),
        Refusal::Newer(version) => format!(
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
    let numbered = |number| with_ending(path, &format!(".damaged-{number}"));
    (1..MAX_SET_ASIDE).map(numbered).find(|path| !path.exists()).unwrap_or_else(|| numbered(MAX_SET_ASIDE))
}

/// Creates or replaces a file durably and atomically, so that a crash or a full disk never leaves one that looks
/// damaged. Returns it with its length.
pub(crate) fn replace(path: &Path, format: Format, lines: &[u8]) -> io::Result<(File, u64)> {
    let length = (format.header(0).len() + lines.len()) as u64;
    Ok((replace_with(path, &[&format.header(length), lines])?, length))
}

/// Like [`replace`], for a file that consists of `parts`.
pub(crate) fn replace_with(path: &Path, parts: &[&[u8]]) -> io::Result<File> {
    let (temporary, directory) = (with_ending(path, "-new"), path.parent().unwrap_or(Path::new(".")));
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

/// Creates a directory, and missing ones above it, that only this user can access. One that exists stays as it is.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Makes renames and new files in a directory durable.
pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// The path with `ending` appended.
pub(crate) fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    PathBuf::from(name)
}
