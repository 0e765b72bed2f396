//! Renders the manual's reference of the chart's values from the comments in `values.yaml`.
//!
//! A comment that starts with `# --` describes the value below it, including any nested keys. A plain comment describes
//! a group of values.

use std::{fmt::Write as _, fs, path::Path};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::yaml;

/// The path of the generated page.
pub(super) const PAGE: &str = "docs/reference/chart-values.md";
const VALUES: &str = "deploy/chart/values.yaml";

/// These values only set the setting of the same name, so their rows link to it instead of repeating its description.
const SETTINGS: &[&str] = &[
    "admin.trustLoopback",
    "clients.networks",
    "clients.regions",
    "dnsEndpoints.groups",
    "log.format",
    "log.level",
    "probes.allowedNetworks",
    "probes.allowedPorts",
    "probes.peers",
    "site.copies",
    "site.join",
];

const HEADER: &str = "\
# Chart values

<!-- Generated from deploy/chart/values.yaml by `cargo xtask generate`; edits are overwritten. -->

Pass these values when you [install the chart](../guides/install.md#helm). Helm rejects unknown keys. The
[examples](../../deploy/chart/examples) combine them for common installations. Secrets that you name here must be in the
release namespace.

| Value | Default | Meaning |
|---|---|---|
";

/// Renders the page for the chart in the repository at `root`.
pub(super) fn render(root: &Path) -> Result<String> {
    let text = fs::read_to_string(root.join(VALUES)).with_context(|| format!("cannot read {VALUES}"))?;
    Ok(format!("{HEADER}{}", rows(&text).context(VALUES)?))
}

/// Returns the table rows in the order of the file, or an error if a value has no description.
fn rows(text: &str) -> Result<String> {
    let defaults: Value = serde_saphyr::from_str(text)?;
    let (mut table, mut path, mut comment) = (String::new(), Vec::new(), Vec::new());
    let mut is_in_value = false;
    for line in text.lines() {
        let content = line.trim_start();
        if let Some(words) = content.strip_prefix('#') {
            comment.extend(words.split_whitespace().map(markdown));
            continue;
        }
        let description = std::mem::take(&mut comment).join(" ");
        let depth = (line.len() - content.len()) / 2;
        if content.is_empty() || is_in_value && depth >= path.len() {
            continue;
        }
        path.truncate(depth);
        path.push(content.split_once(':').map_or(content, |(key, _)| key));
        let (name, default) = (path.join("."), path.iter().fold(&defaults, |parent, key| &parent[*key]));
        let meaning = description.strip_prefix("-- ");
        is_in_value = meaning.is_some();
        if let Some(meaning) = meaning {
            let default = spaced_json(&yaml::sorted(default));
            let meaning = if SETTINGS.contains(&name.as_str()) { "See [Settings](settings.md#keys)." } else { meaning };
            writeln!(table, "| `{name}` | `{default}` | {meaning} |")?;
        } else {
            let is_group = content.ends_with(':') && default.is_object();
            ensure!(is_group, "{name} has no description; add a `# --` comment above it");
            if !description.is_empty() {
                writeln!(table, "| `{name}` | | {description} |")?;
            }
        }
    }
    Ok(table)
}

/// Writes JSON with a space after each separator, so that a long default can wrap.
fn spaced_json(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(spaced_json).collect::<Vec<_>>().join(", ")),
        Value::Object(map) => {
            let entries: Vec<_> = map.iter().map(|(key, value)| format!("\"{key}\": {}", spaced_json(value))).collect();
            format!("{{{}}}", entries.join(", "))
        }
        plain => plain.to_string(),
    }
}

/// Escapes a word for a table cell, or turns it into a link if it is the path of a manual page.
fn markdown(word: &str) -> String {
    let path = word.trim_matches(['(', ')', '.', ',', ';']);
    match path.strip_prefix("docs/") {
        Some(page) => word.replace(path, &format!("[{page}](../{page})")),
        None => word.replace('|', "\\|"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_have_the_path_default_and_description() {
        let values = "\
# A file header.

# A group (see docs/guides/install.md).
group:
  # -- Two
  # lines.
  list:
    - {b: 1, a: '::'}
  inner:
    # -- On|off.
    flag: true
# -- Last.
user: null
";
        let expected = r#"| `group` | | A group (see [guides/install.md](../guides/install.md)). |
| `group.list` | `[{"a": "::", "b": 1}]` | Two lines. |
| `group.inner.flag` | `true` | On\|off. |
| `user` | `null` | Last. |
"#;
        assert_eq!(rows(values).expect("valid values"), expected);
    }

    #[test]
    fn a_value_without_a_description_is_an_error() {
        for value in ["1", "{}", "{c: 1}", "\n    - 1", ""] {
            let error = rows(&format!("a:\n  # A plain comment.\n  b: {value}\n")).expect_err("no description");
            assert!(error.to_string().starts_with("a.b has no description"), "{error}");
        }
    }

    #[test]
    fn the_committed_page_is_current() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let committed = fs::read_to_string(root.join(PAGE)).expect("the page");
        assert_eq!(committed, render(&root).expect("valid values"), "run `cargo xtask generate`");
    }
}
