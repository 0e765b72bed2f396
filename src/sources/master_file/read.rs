//! Reads one master file from disk, with the files that it includes.

use std::{
    borrow::Cow,
    fmt::Write as _,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use mcdns_dns::OwnerName;
use mcdns_model::{
    check::{Finding, FindingCode},
    collections::{SortedMap, StableSort as _},
    text::{DecodeError, check_lines, decode},
};
use mcdns_zone::{assembly, master};

use super::{Reading, Signing, Versions, file_version};
use crate::directory::file::{self, MAX_FILE};

/// The start of a zone that a BIND secondary has stored.
const RAW_FORMAT: &[u8] = b"\0\0\0\x02";

/// Checks that [`read`] can open the file. A directory is accepted here, because `read` reports it as a finding.
pub fn ensure_readable(path: &Path) -> io::Result<()> {
    if path.is_dir() { Ok(()) } else { file::open(path, true).map(drop) }
}

/// Reads the zone in a master file. If `apex` is `None`, the owner name of the SOA record is the apex.
pub fn read(path: &Path, apex: Option<&OwnerName>) -> Reading {
    read_with(path, apex, &Signing::new())
}

/// Like [`read`], for a server that signs the zones in `signing` online.
pub fn read_with(path: &Path, apex: Option<&OwnerName>, signing: &Signing) -> Reading {
    let file: Arc<str> = path.display().to_string().into();
    let versions = vec![(path.to_owned(), file_version(path))];
    let refused = |finding, versions| Reading::refused(vec![finding], versions);
    let octets = match file::read_argument(path) {
        Ok(octets) => octets,
        Err(error) => {
            let finding = Finding::new(FindingCode::Unreadable, format!("the master file cannot be read: {error}"));
            return refused(finding.at(&file, 0, 0), versions);
        }
    };
    if octets.starts_with(RAW_FORMAT) {
        let finding = Finding::new(FindingCode::ZoneSyntax, "the file is in BIND's raw format, not a master file");
        let help = "convert it with `named-compilezone -f raw -F text -o NEW_FILE ZONE FILE`";
        return refused(finding.at(&file, 0, 0).help(help), versions);
    }
    let text = match text(&octets) {
        Ok(text) => text,
        Err(error) => {
            let finding = Finding::new(FindingCode::ZoneSyntax, error.to_string()).at(&file, error.line, 0);
            return refused(finding.help(error.help()), versions);
        }
    };
    let stated = apex.cloned().or_else(|| {
        let mut includes = Includes::new(path, octets.len(), Vec::new());
        master::stated_apex(&text, &file, &mut |name, from| includes.load(name, from))
    });
    let guess = stated.is_none().then(|| master::origin_of_file(&file)).flatten();
    let origin = stated.clone().or_else(|| guess.clone()).unwrap_or_else(OwnerName::root);
    let mut includes = Includes::new(path, octets.len(), versions);
    let (records, mut findings) = master::read(&text, &file, &origin, &mut |name, from| includes.load(name, from));
    // Free the text before assembling the zone, to lower peak memory use.
    drop(text);
    drop(octets);
    let Includes { mut versions, size_error, .. } = includes;
    versions.stable_sort();
    versions.dedup_by(|later, earlier| later.0 == earlier.0);
    if let Some(finding) = size_error {
        return refused(finding, versions);
    }
    if stated.is_some()
        && let Some(finding) = assembly::misplaced_soa(&records)
    {
        return refused(finding, versions);
    }
    let missing = match apex.cloned().or_else(|| assembly::apex_of(&records)) {
        // A read error has been reported, so do not also report the missing SOA record.
        _ if records.is_empty() && findings.iter().any(|finding| finding.code == FindingCode::Unreadable) => None,
        Some(apex) if apex.is_root() && stated.is_none() => Some(
            Finding::new(FindingCode::ZoneSoa, "neither `$ORIGIN` nor the file name says which zone this is")
                .help("begin with `$ORIGIN example.com.`, with the name of the zone"),
        ),
        Some(apex) => {
            let is_signed_online = signing.contains_key(&apex);
            let (zone, more) = assembly::assemble_with(&apex, records, is_signed_online);
            findings.extend(more);
            findings.stable_sort();
            let reading = Reading { zone, guessed_apex: guess.map(|_| apex), ..Reading::refused(findings, versions) };
            return reading.check_signatures(is_signed_online, SystemTime::now());
        }
        None => Some(
            Finding::new(FindingCode::ZoneSoa, "there is no SOA record, so this is not a zone")
                .help("begin with an SOA record at the apex of the zone"),
        ),
    };
    findings.extend(missing.map(|finding| finding.at(&file, 0, 0)));
    Reading::refused(findings, versions)
}

/// Loads the files that one master file includes.
struct Includes<'a> {
    main: &'a Path,
    /// Maps each file's canonical path to the name under which it was first read, so that the parser detects an include
    /// loop even through different paths.
    names: SortedMap<PathBuf, Arc<str>>,
    /// The total size of the files read so far.
    octets: u64,
    /// Set once the files together are too large.
    size_error: Option<Finding>,
    /// The metadata of every path that was tried, including missing files, so that a change triggers a reload.
    versions: Versions,
}

impl<'a> Includes<'a> {
    fn new(main: &'a Path, octets: usize, versions: Versions) -> Self {
        let names = [(identity(main), main.display().to_string().into())].into();
        Self { main, names, octets: octets as u64, size_error: None, versions }
    }

    /// Searches the directory of the including file, that of the main file and, like BIND, the working directory.
    fn load(&mut self, name: &str, from: &Arc<str>) -> Result<master::Included, String> {
        let sibling_of = |file: &Path| file.parent().unwrap_or(Path::new("")).join(name);
        let paths = [sibling_of(Path::new(&**from)), sibling_of(self.main), name.into()];
        let found = paths.iter().find_map(|path| {
            let version = file_version(path);
            self.versions.push((path.clone(), version));
            version.map(|(_, size, _)| (path, size))
        });
        let (path, size) = found.unwrap_or((&paths[0], 0));
        self.octets = self.octets.saturating_add(size);
        if self.octets > MAX_FILE {
            let message = format!("the zone's files have more than {} MiB together; it is not loaded", MAX_FILE >> 20);
            let finding = || Finding::new(FindingCode::Unreadable, &message).at(from, 0, 0).help("split the zone");
            self.size_error.get_or_insert_with(finding);
            return Err(message);
        }
        let octets = file::read(path).map_err(|error| format!("{} cannot be read: {error}", path.display()))?;
        let text =
            text(&octets).map_err(|error| format!("{}:{}: {error}; {}", path.display(), error.line, error.help()))?;
        let file = self.names.entry(identity(path)).or_insert_with(|| path.display().to_string().into());
        Ok(master::Included { file: file.clone(), text: text.into_owned() })
    }
}

/// Canonicalises the directory of a path. A symlink to a file is not resolved, because includes are relative to the
/// link.
fn identity(path: &Path) -> PathBuf {
    let dir = path.parent().and_then(|dir| fs::canonicalize(Path::new(".").join(dir)).ok());
    dir.zip(path.file_name()).map_or_else(|| path.to_owned(), |(dir, name)| dir.join(name))
}

/// Decodes a master file. As in BIND, a comment or a string may have any octet.
fn text(octets: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    // These octets begin UTF-16 or UTF-32.
    if matches!(octets, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, ..] | [_, 0, ..]) {
        return decode(octets);
    }
    let text = escape_invalid(octets.strip_prefix(b"\xef\xbb\xbf").unwrap_or(octets));
    check_lines(&text)?;
    Ok(text)
}

/// Escapes the octets that are not UTF-8 as `\DDD` (RFC 1035 section 5.1).
fn escape_invalid(octets: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = str::from_utf8(octets) {
        return text.into();
    }
    let mut text = String::with_capacity(octets.len() + octets.len() / 8);
    for chunk in octets.utf8_chunks() {
        text.push_str(chunk.valid());
        for octet in chunk.invalid() {
            // Drop a backslash that already escapes the octet, or it would escape the backslash added here.
            let backslashes = text.bytes().rev().take_while(|&before| before == b'\\').count();
            if backslashes % 2 == 1 {
                text.pop();
            }
            let _ = write!(text, "\\{octet:03}");
        }
    }
    text.into()
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    const HEAD: &str = "@ 60 SOA a. b. 1 2 3 4 5\n@ NS ns.example.net.\n";

    /// Writes the files and reads the first.
    fn read_files(dir: &TempDir, files: &[(&str, &[u8])]) -> (Vec<String>, Vec<String>) {
        for (name, octets) in files {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            fs::write(path, octets).expect("a file");
        }
        let Reading { zone, findings, .. } = read(&dir.path().join(files[0].0), None);
        let names = zone.iter().flat_map(assembly::ZoneContents::names).map(|(name, _)| name.to_string());
        (names.collect(), findings.into_iter().map(|finding| finding.message).collect())
    }

    #[test]
    fn non_utf_8_octets_are_escaped() {
        let text = |octets: &[u8]| text(octets).expect("8-bit text").into_owned();
        assert_eq!(text("caf\u{e9} \\".as_bytes()), "caf\u{e9} \\");
        assert_eq!(text(b"caf\xe9 \xff\xfe"), r"caf\233 \255\254");
        assert_eq!(text(b"\\\xe9 \\\\\xe9"), r"\233 \\\233", "an escaped octet, and one behind a backslash");
    }

    #[test]
    fn utf_16_is_decoded_or_reported_as_invalid() {
        let dir = tempfile::tempdir().expect("a directory");
        let wide = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
        let (main, more) = (wide(&format!("{HEAD}$INCLUDE more\r\n")), wide("www A 192.0.2.1\r\n"));
        let (names, findings) = read_files(&dir, &[("example.com.zone", &main), ("more", &more)]);
        assert_eq!((names.join(" ").as_str(), findings.len()), ("example.com www.example.com", 0));
        let (names, findings) = read_files(&dir, &[("example.com.zone", &main[..main.len() - 1])]);
        assert_eq!(
            (names.len(), findings),
            (0, vec!["the text is neither UTF-8 nor UTF-16 with a byte order mark".to_owned()])
        );
    }

    #[test]
    fn a_file_that_would_be_misread_is_refused() {
        let files: [&[u8]; 7] = [
            b";\0\n\0",
            b"\0;\0\n",
            b"\xff\xfe\0\0;\0\0\0",
            b"\0\0\xfe\xff\0\0\0;",
            b"; comment\rwww A 192.0.2.1\r",
            b"a TXT b\n\xef\xbb\xbfwww A 192.0.2.1\n",
            b"a TXT b\x1a",
        ];
        for octets in files {
            assert!(text(octets).is_err(), "{}", octets.escape_ascii());
        }
        assert!(text(b"a TXT \"\0\x1a\" ; \0\r\xff\nb TXT c\n").is_ok());
    }

    #[test]
    fn a_file_that_is_no_zone_as_it_stands_gets_one_finding_with_the_cause() {
        let dir = tempfile::tempdir().expect("a directory");
        let findings = |octets: &[u8]| read_files(&dir, &[("example.com.zone", octets)]).1;
        assert_eq!(findings(b"\0\0\0\x02\0\0\0\x01"), ["the file is in BIND's raw format, not a master file"]);
        let at_root =
            "$ORIGIN .\n@ 60 SOA a. b. 1 2 3 4 5\nexample.com. NS ns.example.net.\nwww.example.com. A 192.0.2.1\n";
        assert_eq!(findings(at_root.as_bytes()), ["the SOA is at the root, but the NS records are at example.com"]);
        let root_zone = "$ORIGIN .\n@ 60 SOA a. b. 1 2 3 4 5\ncom. NS ns.\n@ NS ns.\nns. A 192.0.2.1\n";
        assert_eq!(findings(root_zone.as_bytes()), [""; 0]);
    }

    #[test]
    fn a_stated_apex_is_the_origin_whatever_the_file_is_called() {
        let dir = tempfile::tempdir().expect("a directory");
        let text = b"example.com. 60 SOA a. b. 1 2 3 4 5\n@ NS ns.example.net.\nwww A 192.0.2.1\n";
        for name in ["export", "example.com.copy", "example.org.zone"] {
            let (names, findings) = read_files(&dir, &[(name, text)]);
            assert_eq!((names.join(" ").as_str(), findings.len()), ("example.com www.example.com", 0), "{name}");
            assert_eq!(read(&dir.path().join(name), None).guessed_apex, None);
        }
    }

    #[test]
    fn a_file_that_includes_itself_under_other_paths_is_read_once() {
        let dir = tempfile::tempdir().expect("a directory");
        std::os::unix::fs::symlink("z", dir.path().join("link")).expect("a link");
        let text = format!("{HEAD}{}$INCLUDE ../link/example.com\n", "$INCLUDE ../z/example.com\n".repeat(3));
        let (names, findings) = read_files(&dir, &[("z/example.com", text.as_bytes())]);
        assert_eq!((names.len(), findings.len()), (1, 4));
        assert!(findings.iter().all(|message| message.ends_with("includes itself")), "{findings:?}");
    }

    #[test]
    fn an_include_is_also_found_relative_to_the_main_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let main = format!("{HEAD}$INCLUDE parts/a\n");
        let files = [("example.com", main.as_bytes()), ("parts/a", b"$INCLUDE parts/b"), ("parts/b", b"b TXT x")];
        assert_eq!(read_files(&dir, &files), (vec!["example.com".into(), "b.example.com".into()], Vec::new()));
    }

    #[test]
    fn pipes_devices_and_huge_files_are_refused_unread() {
        let dir = tempfile::tempdir().expect("a directory");
        let (pipe, huge) = (dir.path().join("pipe"), dir.path().join("huge"));
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("a named pipe");
        fs::File::create(&huge).and_then(|file| file.set_len(MAX_FILE + 1)).expect("a sparse file");
        for (path, cause, names) in [
            (&*pipe, "not a regular file", 1),
            (Path::new("/dev/zero"), "not a regular file", 1),
            (&huge, "256 MiB", 0),
        ] {
            assert!(ensure_readable(path).is_err_and(|error| error.to_string().contains(cause)));
            assert!(read(path, None).findings[0].message.contains(cause));
            let text = format!("{HEAD}$INCLUDE {}\n", path.display());
            let (served, findings) = read_files(&dir, &[("example.com", text.as_bytes())]);
            assert!(matches!(&findings[..], [only] if only.contains(cause)), "{findings:?}");
            assert_eq!(served.len(), names);
        }
    }
}
