//! Renders the manual's reference tables from the program. `cargo xtask golden --update` rewrites them.

#![allow(clippy::expect_used, reason = "a test may say what it expects")]

use std::{collections::BTreeMap, fmt::Write as _, fs};

use clap::{Arg, CommandFactory as _};
use mcdns::settings::{Flags, Settings};
use serde_json::{Value, json};

use crate::{
    manual::marked,
    program::{golden, repository},
};

/// Compares the sections of a page that follow `<!-- generated: NAME -->` with their rendered text.
#[track_caller]
pub(crate) fn assert_generated(page: &str, sections: &[(&str, &str)]) {
    let path = format!("docs/reference/{page}");
    let mut text = fs::read_to_string(repository().join(&path)).expect("the page");
    for (name, rendered) in sections {
        let (before, _, after) = marked(&text, &format!("generated: {name}"));
        text = format!("{before}\n{rendered}\n{after}");
    }
    golden::matches(&path, &text);
}

/// A Markdown table.
pub(crate) fn table<const N: usize>(headings: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let mut text = format!("| {} |\n{}|\n", headings.join(" | "), "|---".repeat(N));
    for row in rows {
        let cells = row.map(|cell| cell.replace('|', "\\|").replace('\n', " "));
        writeln!(text, "| {} |", cells.join(" | ").replace("|  |", "| |")).expect("a string takes it");
    }
    text
}

/// Joins words as inline code.
pub(crate) fn code(words: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    words.into_iter().map(|word| format!("`{}`", word.as_ref())).collect::<Vec<_>>().join(", ")
}

#[test]
fn the_manual_names_every_command_and_common_flag() {
    let page = fs::read_to_string(repository().join("docs/reference/commands.md")).expect("the page");
    let top = mcdns::CommandLine::command();
    let usages = top.get_subcommands().map(|command| {
        let positionals = command.get_positionals().map(|argument| match value_name(argument) {
            name if argument.is_required_set() => format!(" {name}"),
            name => format!(" [{name}]"),
        });
        command.get_name().to_owned() + &positionals.collect::<String>()
    });
    let common = top.get_arguments().filter(|argument| argument.is_global_set()).filter_map(flag);
    for usage in usages.chain(common) {
        assert!(page.contains(&format!("`{usage}`")), "commands.md omits `{usage}`");
    }
}

fn flag(argument: &Arg) -> Option<String> {
    argument.get_long().filter(|_| !argument.is_hide_set()).map(|long| format!("--{long}"))
}

fn value_name(argument: &Arg) -> String {
    argument.get_value_names().and_then(<[_]>::first).expect("a value name").to_string()
}

/// The description of the settings has no line for a key of a list's entries.
const ENTRY_DEFAULTS: [(&str, &str); 12] = [
    ("publish.to[].policy", "sync"),
    ("serve.keys[].algorithm", "hmac-sha256"),
    ("serve.listen[].address", "127.0.0.1:5300"),
    ("serve.listen[].connections", "10000"),
    ("serve.listen[].connectionsPerClient", "2500"),
    ("serve.listen[].idleTimeout", "10s"),
    ("serve.listen[].lifetime", "1h"),
    ("serve.listen[].path", "/dns-query"),
    ("serve.listen[].payload", "1232"),
    ("serve.listen[].rateLimit", "true"),
    ("serve.listen[].transfers", "true"),
    ("serve.listen[].transports", "udp, tcp"),
];

#[test]
fn writing_the_default_of_a_listener_changes_nothing() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("settings.yaml");
    let pem = directory.path().join("server.pem");
    fs::write(&pem, "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n").expect("a file");
    let resolve = |entry: &Value| {
        fs::write(&file, json!({"version": 1, "serve": {"listen": [entry]}}).to_string()).expect("a file");
        format!("{:?}", Settings::resolve(Some(&file), [], &Flags::default()).expect("settings").listeners())
    };
    let plain = json!({"address": "127.0.0.1:5300"});
    let encrypted = json!({"address": "127.0.0.1:5300", "transports": ["doh"], "certificate": pem, "key": pem});
    for (path, default) in ENTRY_DEFAULTS {
        let Some(key) = path.strip_prefix("serve.listen[].") else { continue };
        let omitted = if key == "path" { &encrypted } else { &plain };
        let mut written = omitted.clone();
        written[key] = if key == "transports" { default.split(", ").collect() } else { default.into() };
        assert_eq!(resolve(&written), resolve(omitted), "{path}");
    }
}

#[test]
fn settings_are_those_of_the_schema() {
    let described = Settings::resolve(None, std::iter::empty(), &Flags::default()).expect("defaults").describe();
    // Each line has a key, a value or `-`, and the origin.
    let mut defaults: BTreeMap<&str, &str> = described
        .lines()
        .filter_map(|line| line.strip_suffix("default")?.split_once(' '))
        .map(|(key, value)| (key, value.trim()))
        .collect();
    let schema = mcdns_config::schema(&[]);
    let fields = fields("", &schema);
    defaults.extend(ENTRY_DEFAULTS);
    for key in defaults.keys() {
        assert!(fields.iter().any(|(path, _)| path.starts_with(key)), "the schema has no {key}");
    }
    // The page describes these once, under `serve.transfer`.
    let fields = fields.into_iter().filter(|(key, _)| !key.starts_with("serve.zones[].transfer."));
    let rows = fields.map(|(key, field)| {
        let default = code(defaults.get(key.as_str()).filter(|value| **value != "-"));
        [code([key]), default, meaning(field)]
    });
    assert_generated("settings.md", &[("settings", &table(["Key", "Default", "Meaning"], rows))]);
}

#[test]
fn resources_are_those_of_the_crds() {
    let files = fs::read_dir(repository().join("deploy/crds")).expect("the CRDs");
    let mut sections = BTreeMap::new();
    for file in files {
        let text = fs::read_to_string(file.expect("an entry").path()).expect("a CRD");
        let definition: Value = serde_saphyr::from_str(&text).expect("YAML");
        let (spec, version) = (&definition["spec"], &definition["spec"]["versions"][0]);
        let mut schema = version["schema"]["openAPIV3Schema"].clone();
        let properties = schema["properties"].as_object_mut().expect("properties");
        properties.retain(|key, _| !["apiVersion", "kind", "metadata", "status"].contains(&key.as_str()));
        let (root, heading) = schema["properties"].get("spec").map_or((&schema, "Field"), |spec| (spec, "In `spec`"));
        let rows = fields("", root).into_iter().map(|(path, field)| [code([path]), meaning(field)]);
        let kind = string(&spec["names"]["kind"]);
        let short = spec["names"]["shortNames"].as_array().expect("short names").iter().map(string);
        let required = root["required"].as_array().map(|keys| format!(" Requires {}.", code(keys.iter().map(string))));
        let section = format!(
            "## {kind}\n\n`{}/{}`, short name {}.{}\n\n{}",
            string(&spec["group"]),
            string(&version["name"]),
            code(short),
            required.unwrap_or_default(),
            table([heading, "Meaning"], rows),
        );
        sections.insert(kind.to_owned(), section);
    }
    // mcdns creates these objects itself.
    sections.retain(|kind, _| !["Site", "SiteReport"].contains(&kind.as_str()));
    assert_generated("resources.md", &[("resources", &sections.into_values().collect::<Vec<_>>().join("\n"))]);
}

fn string(value: &Value) -> &str {
    value.as_str().expect("a string")
}

/// Returns the innermost fields of a JSON Schema by path, sorted. A label selector counts as one field.
fn fields<'a>(prefix: &str, schema: &'a Value) -> Vec<(String, &'a Value)> {
    let mut all = Vec::new();
    for (key, field) in schema["properties"].as_object().into_iter().flatten() {
        let nested = [(".", field), ("[].", &field["items"]), (".NAME.", &field["additionalProperties"])]
            .into_iter()
            .filter(|(_, inner)| inner["properties"]["matchLabels"].is_null())
            .flat_map(|(separator, inner)| fields(&format!("{prefix}{key}{separator}"), inner))
            .collect::<Vec<_>>();
        if nested.is_empty() {
            all.push((format!("{prefix}{key}"), field));
        }
        all.extend(nested);
    }
    all.sort_by(|(one, _), (other, _)| one.cmp(other));
    all
}

/// A field's description, with its choices unless it names them.
fn meaning(field: &Value) -> String {
    let description = string(&field["description"]).trim_end_matches('.');
    let choices = field["enum"].as_array().or(field["anyOf"][0]["enum"].as_array());
    let choices: Vec<&str> = choices.into_iter().flatten().filter_map(Value::as_str).collect();
    if choices.iter().all(|choice| description.contains(&format!("`{choice}`"))) {
        description.to_owned()
    } else {
        format!("{description}: {}", code(choices))
    }
}

/// Renders the families of a Prometheus exposition. The Grafana dashboard is generated from this table.
pub(crate) fn metrics(exposition: &str) -> String {
    let mut families: BTreeMap<&str, (Vec<&str>, String)> = BTreeMap::new();
    let mut current = "";
    for line in exposition.lines() {
        if let Some((name, help)) = line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) {
            let is_histogram = exposition.contains(&format!("# TYPE {name} histogram"));
            let help = format!("{}{}", if is_histogram { "histogram: " } else { "" }, help.trim_end_matches('.'));
            families.entry(name).or_insert((Vec::new(), help));
            current = name;
        } else if let Some((labels, _)) = families.get_mut(current)
            && let Some((_, pairs)) = line.split_once('{')
        {
            for (label, _) in pairs.split("\",").filter_map(|pair| pair.split_once('=')) {
                if label != "le" && !labels.contains(&label) {
                    labels.push(label);
                }
            }
        }
    }
    let rows = families.into_iter().map(|(name, (labels, help))| [code([name]), code(labels), help]);
    table(["Metric", "Labels", "Meaning"], rows)
}
