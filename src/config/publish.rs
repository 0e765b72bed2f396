//! `publish`: which systems records are published to, and under which name.
//!
//! The mapping under the name of a provider (`etcd`, `route53`, `webhook`) is read by that provider: it is handed over
//! unread, with its place for error messages.

use std::{collections::BTreeMap, sync::Arc};

use mcdns_core::{
    dns::OwnerName,
    plan::{ManagerId, PlanOptions, Policy},
    records::EmptyLevels,
};
use serde_json::Value;

use super::{
    EMPTY_LEVELS,
    layers::{Layers, Origin, Setting},
    parse::{self, Misfit},
    section::{Section, present},
    tree::{Content, Node},
    word_of,
};

/// Keys that a provider's own settings are written under.
pub const PROVIDERS: [&str; 4] = ["etcd", "route53", "webhook", "memory"];

/// `publish`; nothing is published if `to` is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PublishSettings {
    /// `publish.manager`: which installation the records belong to. Always set if `to` is not empty.
    pub manager: Option<ManagerId>,
    /// `publish.to`, each name once.
    pub to: Vec<DestinationSettings>,
}

/// One entry of `publish.to`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DestinationSettings {
    /// Its name in logs, metrics, conditions and for `plan --to`.
    pub name: String,
    /// Apexes of the zones that go there.
    pub zones: Vec<OwnerName>,
    /// `policy` and `adopt`.
    pub options: PlanOptions,
    /// `emptyLevels`, where it differs from the setting of the program.
    pub empty_levels: Option<EmptyLevels>,
    /// The provider and its settings.
    pub provider: ProviderSection,
}

/// A provider's own settings. Where they stand makes no difference between two of them.
#[derive(Debug, Clone)]
pub struct ProviderSection {
    /// One of [`PROVIDERS`].
    pub word: &'static str,
    /// The mapping as written: whole numbers, `true` and `false` without quotes are parsed, everything else is text.
    pub value: Value,
    /// The settings file.
    pub file: Arc<str>,
    /// Path of the mapping: `publish.to[0].etcd`.
    pub path: String,
    /// Line of the mapping, from 1.
    pub line: u32,
    /// Line and column of each of its keys.
    pub places: BTreeMap<String, (u32, u32)>,
}

impl PartialEq for ProviderSection {
    fn eq(&self, other: &Self) -> bool {
        (self.word, &self.value) == (other.word, &other.value)
    }
}

impl Eq for ProviderSection {}

const POLICIES: [(&str, Policy); 3] =
    [("sync", Policy::Sync), ("upsert-only", Policy::UpsertOnly), ("create-only", Policy::CreateOnly)];

/// Reads `publish`; entries with faults are reported and left out.
pub(super) fn read(layers: &mut Layers<'_>) -> Setting<PublishSettings> {
    let mut settings = PublishSettings::default();
    let nothing = |value| Setting { value, origin: Origin::Default };
    let Some((file, root)) = layers.file.clone() else { return nothing(settings) };
    let Some(node) = root.at("publish").filter(|node| node.content != Content::Nothing) else {
        return nothing(settings);
    };
    let origin = Origin::File { file: file.clone(), line: node.line };
    let mut section = Section { layers, file: &file, path: "publish".to_owned() };
    if let Some((manager, line)) = section.child(node, "manager", manager) {
        section.row("manager", manager.to_string(), line);
        settings.manager = Some(manager);
    }
    let items = node.child("to").map(Node::items).unwrap_or_default();
    if !items.is_empty() && present(node, "manager").is_none() {
        let help = "name this installation, the same in all its replicas and in no other installation: manager: prod";
        section.refuse(node, "manager", Misfit::new("is missing", help));
    }
    for (index, node) in items.iter().enumerate() {
        let mut section = Section { layers, file: &file, path: format!("publish.to[{index}]") };
        let Some(destination) = read_destination(&mut section, node) else { continue };
        if settings.to.iter().any(|other| other.name == destination.name) {
            section.refuse(node, "name", Misfit::new("is used twice", "give each entry its own name"));
        } else {
            settings.to.push(destination);
        }
    }
    Setting { value: settings, origin }
}

fn read_destination(section: &mut Section<'_, '_>, node: &Node) -> Option<DestinationSettings> {
    if !matches!(node.content, Content::Map(_)) {
        // The schema has refused anything but a mapping.
        return None;
    }
    for (key, help) in [("name", "write a word: name: coredns"), ("zones", "write the apexes: zones: [example.com]")] {
        if present(node, key).is_none() {
            section.refuse(node, key, Misfit::new("is missing", help));
        }
    }
    if let Some(zones) = present(node, "zones").filter(|zones| zones.content == Content::List(Vec::new())) {
        section.refuse(zones, "zones", Misfit::new("is empty", "write the apexes, or take the entry out"));
    }
    let name = section.child(node, "name", name);
    let zones = section.list(node, "zones", parse::apex);
    let policy = section.child(node, "policy", |text| parse::word(text, &POLICIES));
    let adopt = section.child(node, "adopt", parse::switch);
    let empty_levels = section.child(node, "emptyLevels", |text| parse::word(text, &EMPTY_LEVELS));
    let provider = read_provider(section, node);
    let (name, line) = name?;
    let zones = zones.filter(|zones| !zones.is_empty())?;
    section.row("name", name.clone(), line);
    let shown: Vec<String> = zones.iter().map(ToString::to_string).collect();
    section.row("zones", shown.join(", "), node.line);
    let policy = policy.map(|(policy, _)| policy).unwrap_or_default();
    section.row("policy", policy.to_string(), node.line);
    let (adopt, line) = adopt.unwrap_or((false, node.line));
    section.row("adopt", adopt.to_string(), line);
    if let Some((levels, line)) = empty_levels {
        section.row("emptyLevels", word_of(levels, &EMPTY_LEVELS), line);
    }
    let provider = provider?;
    if let Some(node) = node.child(provider.word) {
        show(section, provider.word, node);
    }
    let options = PlanOptions { policy, adopt };
    Some(DestinationSettings { name, zones, options, empty_levels: empty_levels.map(|(levels, _)| levels), provider })
}

/// Notes what a provider is told, as it was written. Secrets stand in files of their own, unless one is in a URL.
fn show(section: &mut Section<'_, '_>, key: &str, node: &Node) {
    match &node.content {
        Content::Map(entries) if !entries.is_empty() => {
            for (inner, node) in entries {
                show(section, &format!("{key}.{}", inner.text), node);
            }
        }
        _ => {
            let text = |node: &Node| match &node.content {
                Content::Scalar(text) if text.contains("://") && text.contains('@') => Some("(hidden)".to_owned()),
                Content::Scalar(text) => Some(text.clone()),
                _ => None,
            };
            let texts: Vec<String> = node.values().iter().filter_map(text).collect();
            section.row(key, texts.join(", "), node.line);
        }
    }
}

fn read_provider(section: &mut Section<'_, '_>, node: &Node) -> Option<ProviderSection> {
    let found: Vec<_> = PROVIDERS.iter().filter_map(|word| Some((*word, node.child(word)?))).collect();
    match found[..] {
        [(word, inner)] => {
            let keys = if let Content::Map(entries) = &inner.content { &entries[..] } else { &[] };
            Some(ProviderSection {
                word,
                value: value(inner),
                file: section.file.clone(),
                path: format!("{}.{word}", section.path),
                line: inner.line,
                places: keys.iter().map(|(key, _)| (key.text.clone(), (key.line, key.column))).collect(),
            })
        }
        [] => {
            let help = format!("add one of {}", PROVIDERS.join(", "));
            section.refuse(node, "", Misfit::new("names no provider", help));
            None
        }
        [_, (second, _), ..] => {
            let misfit = Misfit::new("is a second provider in one entry", "give it an entry of its own");
            section.refuse(node, second, misfit);
            None
        }
    }
}

fn value(node: &Node) -> Value {
    match &node.content {
        Content::Nothing => Value::Object(serde_json::Map::new()),
        Content::Scalar(text) if node.is_bare() => match text.as_str() {
            "true" => true.into(),
            "false" => false.into(),
            // What a number would not keep, such as the zeros in front of an AWS account, is meant as text.
            _ => match text.parse::<i64>() {
                Ok(number) if number.to_string() == *text => number.into(),
                _ => text.clone().into(),
            },
        },
        Content::Scalar(text) => text.clone().into(),
        Content::List(items) => items.iter().map(value).collect(),
        Content::Map(entries) => entries
            .iter()
            .map(|(key, inner)| (key.text.clone(), value(inner)))
            .collect::<serde_json::Map<_, _>>()
            .into(),
    }
}

fn manager(text: &str) -> Result<ManagerId, Misfit> {
    text.parse().map_err(|_| {
        let help = "write 1 to 63 letters, digits, `.`, `_`, `/`, `:` or `-`, such as prod";
        Misfit::new(format!("`{text}` is not a valid manager name"), help)
    })
}

/// A word that fits into the type of a condition (`Published.<name>`) and in a label of a metric.
fn name(text: &str) -> Result<String, Misfit> {
    let fits = |octet: u8| octet.is_ascii_alphanumeric() || octet == b'-';
    if text.is_empty() || text.len() > 63 || !text.bytes().all(fits) {
        return Err(Misfit::new(format!("`{text}` is not a valid name"), "write 1 to 63 letters, digits and hyphens"));
    }
    Ok(text.to_owned())
}
