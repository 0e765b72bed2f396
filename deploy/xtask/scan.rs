//! Finds ignored tests and markers of unfinished work.

use std::{
    fmt, fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, bail};

use crate::console::say;

/// Directories without source files.
const SKIPPED_DIRECTORIES: [&str; 3] = ["target", ".git", "node_modules"];
/// The extensions of the files to scan.
const TEXT_EXTENSIONS: [&str; 8] = ["rs", "toml", "md", "sh", "yaml", "yml", "json", "py"];

/// A forbidden string. Each is built with `concat!`, so that this file passes its own scan.
struct Rule {
    text: &'static str,
    /// Match only complete words.
    word: bool,
    /// Only in Rust sources.
    rust: bool,
    reason: &'static str,
}

const RULES: &[Rule] = &[
    rule(concat!("#[", "ignore"), "a test that does not run proves nothing: fix it or remove it"),
    rule(concat!("to", "do!("), "finish it, or leave it out"),
    rule(concat!("unimplem", "ented!("), "finish it, or leave it out"),
    leftover(concat!("TO", "DO")),
    leftover(concat!("FIX", "ME")),
    leftover(concat!("XX", "X")),
];

/// A match of a rule.
#[derive(Debug, PartialEq, Eq)]
struct Hit {
    file: PathBuf,
    /// From 1.
    line: usize,
    what: String,
}

/// Scans every text file of the workspace.
pub(crate) fn run(workspace_root: &Path) -> anyhow::Result<()> {
    let (read, hits) = scan_tree(workspace_root)?;
    for hit in &hits {
        say(format_args!("{hit}"));
    }
    if !hits.is_empty() {
        bail!("{} problems in {read} files", hits.len());
    }
    say(format_args!("{read} files, no problems"));
    Ok(())
}

/// Returns the number of scanned files, and the matches.
fn scan_tree(workspace_root: &Path) -> anyhow::Result<(usize, Vec<Hit>)> {
    let mut files = Vec::new();
    walk(workspace_root, &mut files)?;
    let mut hits = Vec::new();
    let mut read = 0;
    for file in files {
        let name = file.strip_prefix(workspace_root).unwrap_or(&file);
        let is_text = name.extension().is_some_and(|extension| TEXT_EXTENSIONS.iter().any(|text| extension == *text));
        if !is_text {
            continue;
        }
        let bytes = fs::read(&file).with_context(|| format!("cannot read {}", name.display()))?;
        scan(name, &String::from_utf8_lossy(&bytes), &mut hits);
        read += 1;
    }
    Ok((read, hits))
}

fn scan(file: &Path, text: &str, hits: &mut Vec<Hit>) {
    let rust = file.extension().is_some_and(|extension| extension == "rs");
    for (index, line) in text.lines().enumerate() {
        for rule in RULES {
            if (rust || !rule.rust) && rule.hits(line) {
                hits.push(Hit {
                    file: file.into(),
                    line: index + 1,
                    what: format!("`{}`: {}", rule.text, rule.reason),
                });
            }
        }
    }
}

/// Collects the files below `directory`, except build output.
pub(crate) fn walk(directory: &Path, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    let mut entries: Vec<_> = fs::read_dir(directory)
        .and_then(Iterator::collect::<Result<_, _>>)
        .with_context(|| format!("cannot list {}", directory.display()))?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let kind = entry.file_type()?;
        if kind.is_dir() && !SKIPPED_DIRECTORIES.iter().any(|name| entry.file_name() == *name) {
            walk(&entry.path(), files)?;
        } else if kind.is_file() {
            files.push(entry.path());
        }
    }
    Ok(())
}

impl Rule {
    fn hits(&self, line: &str) -> bool {
        line.match_indices(self.text).any(|(start, _)| {
            let before = line[..start].chars().next_back();
            let after = line[start + self.text.len()..].chars().next();
            !self.word || !(before.is_some_and(is_word) || after.is_some_and(is_word))
        })
    }
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric()
}

const fn rule(text: &'static str, reason: &'static str) -> Rule {
    Rule { text, word: false, rust: true, reason }
}

const fn leftover(text: &'static str) -> Rule {
    Rule { text, word: true, rust: false, reason: "do it, or file an issue" }
}

impl fmt::Display for Hit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.file.display(), self.line, self.what)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hits(file: &str, text: &str) -> Vec<String> {
        let mut hits = Vec::new();
        scan(Path::new(file), text, &mut hits);
        hits.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_ignored_test_is_found_with_its_line() {
        let text = concat!("#[test]\n#[", "ignore = \"slow\"]\nfn a() {}\n");
        let found = hits("src/core/a.rs", text);
        assert_eq!(found.len(), 1);
        assert!(found[0].starts_with("src/core/a.rs:2: "), "{found:?}");
    }

    #[test]
    fn leftovers_are_found_in_prose_too() {
        assert_eq!(hits("README.md", concat!("FIX", "ME later\n")).len(), 1);
        assert_eq!(hits("README.md", "mastodons are fine\n").len(), 0);
    }

    #[test]
    fn build_output_is_not_read() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        fs::create_dir(directory.path().join("target")).expect("a directory");
        fs::write(directory.path().join("target/a.md"), concat!("TO", "DO")).expect("a file");
        assert_eq!(scan_tree(directory.path()).expect("it is read"), (0, Vec::new()));
        fs::write(directory.path().join("a.md"), concat!("TO", "DO")).expect("a file");
        let (read, hits) = scan_tree(directory.path()).expect("it is read");
        assert_eq!((read, hits.len()), (1, 1));
    }
}
