//! `cargo xtask docs`: builds the site with mdBook, and checks links with lychee, which sends no request.
//!
//! Links are checked twice: in the Markdown, as a repository browser resolves them, and in the HTML of the site.

use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;

use crate::{
    console::say,
    process::{command, output, run, target},
    scan,
};

const MANUAL: &str = "docs/";
const SUMMARY: &str = "SUMMARY.md";
/// The recorded output of earlier releases. It is not checked, because it may name pages that have since moved.
const RECORDED: &str = "tests/compatibility";

/// How to build the site.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Options {
    /// Where the site's links to other files of the repository lead [default: this checkout].
    #[arg(long, value_name = "URL")]
    source_url: Option<String>,
}

/// Builds `target/site`, and reports every broken link before it fails.
pub(crate) fn build(workspace_root: &Path, options: &Options) -> Result<()> {
    let (scratch, site) = (tempfile::tempdir()?, Path::new(&target(workspace_root)?).join("site"));
    let mut files = Vec::new();
    scan::walk(workspace_root, &mut files)?;
    files.retain(|file| !file.starts_with(&site) && !file.starts_with(workspace_root.join(RECORDED)));
    let mut markdown = with_extension(&files, "md");

    let book = scratch.path().join("book");
    let source_url = options.source_url.clone().unwrap_or_else(|| format!("file://{}", workspace_root.display()));
    let mut problems = stage(workspace_root, &markdown, &book, &source_url)?;
    run(command(&book, &tools::MDBOOK.provide()?.to_string_lossy(), &["build", "--dest-dir"]).arg(&site))?;

    // Source files and messages also refer to pages of the manual. References with an anchor are collected in a
    // Markdown file, so that lychee checks them too.
    let mut anchors = String::new();
    for file in &files {
        let Ok(text) = fs::read_to_string(file) else { continue };
        for (number, line) in (1..).zip(text.lines()) {
            for named in named_pages(line) {
                if !workspace_root.join(named.split('#').next().unwrap_or(named)).exists() {
                    problems.push(format!(
                        "{}:{number}: {named} does not exist",
                        file.strip_prefix(workspace_root)?.display()
                    ));
                } else if named.contains('#') {
                    writeln!(anchors, "* [page](<file://{}>)", workspace_root.join(named).display())?;
                }
            }
        }
    }
    let list = scratch.path().join("anchors-named-in-other-files.md");
    fs::write(&list, anchors)?;
    markdown.push(list);

    let mut built = Vec::new();
    scan::walk(&site, &mut built)?;
    // The links of the 404 page are relative to the root of a web server, so they cannot be checked on disk.
    built.retain(|file| !file.ends_with("404.html"));
    for (what, inputs) in [("the Markdown", markdown), ("the site", with_extension(&built, "html"))] {
        say(format_args!("links in {what}:"));
        let flags = ["--offline", "--include-fragments", "--no-progress", "--mode=plain"];
        if !command(workspace_root, &tools::LYCHEE.provide()?.to_string_lossy(), &flags)
            .args(inputs)
            .status()?
            .success()
        {
            problems.push(format!("broken links in {what}; see above"));
        }
    }
    ensure!(problems.is_empty(), "the manual has problems:\n  {}", problems.join("\n  "));
    say(format_args!("wrote {}", site.join("index.html").display()));
    Ok(())
}

fn with_extension(files: &[PathBuf], extension: &str) -> Vec<PathBuf> {
    files.iter().filter(|file| file.extension().is_some_and(|found| found == extension)).cloned().collect()
}

/// Copies the manual to `book` with links that work on the site. Reports the pages that the site would leave out.
fn stage(workspace_root: &Path, markdown: &[PathBuf], book: &Path, source_url: &str) -> Result<Vec<String>> {
    output(command(workspace_root, "cp", &["-R", MANUAL]).arg(book))?;
    let summary = fs::read_to_string(book.join(SUMMARY)).with_context(|| format!("cannot read {MANUAL}{SUMMARY}"))?;
    let mut problems = Vec::new();
    let pages = markdown.iter().filter_map(|file| file.strip_prefix(workspace_root.join(MANUAL)).ok());
    for page in pages.filter(|page| *page != Path::new(SUMMARY)) {
        if !summary.contains(&format!("]({})", page.display())) {
            problems.push(format!("{MANUAL}{} is not listed in {SUMMARY}", page.display()));
        }
        let text = fs::read_to_string(book.join(page))?;
        fs::write(book.join(page), relink(&text, page.components().count(), source_url))?;
    }
    Ok(problems)
}

/// Rewrites the links of a page that is `depth` levels below the repository root. Links to files outside the manual are
/// pointed at `source_url`. Links to `README.md` become `index.md`, because mdBook renames that file without updating
/// links.
fn relink(text: &str, depth: usize, source_url: &str) -> String {
    let mut parts = text.split("](");
    let mut relinked = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (link, rest) = part.split_at(part.find([')', '#']).unwrap_or(0));
        let link = match (link.strip_prefix(&"../".repeat(depth)), link.strip_suffix("README.md")) {
            (Some(path), _) => format!("{}/{path}", source_url.trim_end_matches('/')),
            (None, Some(directory)) if !directory.contains(':') => format!("{directory}index.md"),
            _ => link.to_owned(),
        };
        relinked.extend(["](", &link, rest]);
    }
    relinked
}

/// The paths into the manual that `line` names, with their anchors.
fn named_pages(line: &str) -> impl Iterator<Item = &str> {
    line.split(|character: char| !(character.is_alphanumeric() || "/.-_#".contains(character)))
        .map(|word| word.trim_start_matches("../").trim_end_matches('.'))
        .filter(|word| word.starts_with(MANUAL))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_that_leave_the_manual_or_name_a_readme_are_adapted() {
        for (link, expected) in [
            ("../../deploy/chart", "https://git.example/v1/deploy/chart"),
            ("../../providers/README.md#keys", "https://git.example/v1/providers/README.md#keys"),
            ("../README.md#start", "../index.md#start"),
            ("../reference/api.md", "../reference/api.md"),
            ("https://other.example/README.md", "https://other.example/README.md"),
            ("#rules", "#rules"),
        ] {
            let text = format!("See [this]({link}) (or not).");
            assert_eq!(relink(&text, 2, "https://git.example/v1/"), format!("See [this]({expected}) (or not)."));
        }
    }

    #[test]
    fn pages_are_found_in_prose_and_code_but_not_in_urls() {
        let line = "see @a.md#b-c, include_str!(\"../../@d/e.md\"), https://other.example/@f.md or @g.md.";
        let line = line.replace('@', MANUAL);
        let found: Vec<_> = named_pages(&line).map(|page| &page[MANUAL.len()..]).collect();
        assert_eq!(found, ["a.md#b-c", "d/e.md", "g.md"]);
    }
}
