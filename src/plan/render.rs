//! Renders plans as text, JSON and Markdown.

use mcdns_model::{
    check::{Finding, OneLine},
    collections::{SortedMap, SortedSet},
};
use serde::Serialize;

use super::{Change, Group, Plan, RecordSet, group::describe, type_family};

/// Plans, with the failures and findings that may make them incomplete.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct PlanReport<'a> {
    /// The plans.
    pub plans: &'a [Plan],
    /// One line for each zone that could not be planned.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub failed: &'a [String],
    /// Findings about the input, which may keep records from reaching any publisher.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub findings: &'a [Finding],
}

impl PlanReport<'_> {
    /// The plans and findings as text. A command prints [`PlanReport::failed`] to its error output.
    pub fn to_text(self) -> String {
        let mut out = to_text(self.plans);
        for finding in self.findings {
            line(&mut out, &finding.to_string());
        }
        out
    }

    /// The report as Markdown.
    pub fn to_markdown(self) -> String {
        let mut out = to_markdown(self.plans);
        let findings = self.findings.iter().map(|finding| finding.one_line().as_str().to_owned());
        for (title, items) in [("Not planned", self.failed.to_vec()), ("Findings", findings.collect())] {
            if !items.is_empty() {
                line(&mut out, &format!("## {title}\n"));
                for item in &items {
                    line(&mut out, &format!("* {}", escaped(item)));
                }
                out.push('\n');
            }
        }
        out
    }
}

/// Plans as text for people: one line for each set, with signs as in a diff.
pub fn to_text(plans: &[Plan]) -> String {
    to_lines(plans).into_iter().map(|line| line.text + "\n").collect()
}

/// A line of [`to_text`].
#[derive(Debug)]
pub struct PlanLine {
    /// The text, without a line break.
    pub text: String,
    /// Whether it shows a set that the change adds.
    pub is_added: bool,
    /// Whether it shows a set that the change removes.
    pub is_removed: bool,
}

impl PlanLine {
    fn new(text: &str) -> Self {
        Self { text: OneLine(text).to_string(), is_added: false, is_removed: false }
    }
}

/// The lines of [`to_text`].
pub fn to_lines(plans: &[Plan]) -> Vec<PlanLine> {
    let mut out = Vec::new();
    for plan in plans {
        let (create, replace, delete) = plan.counts();
        let summary = format!("{create} to create, {replace} to replace, {delete} to delete");
        out.push(PlanLine::new(&format!("{} {}: {summary}", plan.publisher, plan.zone.fqdn())));
        for change in &plan.changes {
            text_change(&mut out, change, "  ");
        }
        for held in &plan.held {
            out.push(PlanLine::new(&format!("  held: {}", held.summary())));
            out.push(PlanLine::new(&format!("    to release: mcdns.io/release: {}", held.checksum)));
            for change in &held.changes {
                text_change(&mut out, change, "    ");
            }
        }
        for skipped in &plan.skipped {
            out.push(PlanLine::new(&format!("  skipped {}: {}", skipped.owner.fqdn(), skipped.why)));
        }
        if !plan.changes.is_empty() {
            out.push(PlanLine::new(&format!("  checksum {}", plan.checksum)));
        }
    }
    out
}

/// Plans as Markdown: a table for each zone, fit for a review.
pub fn to_markdown(plans: &[Plan]) -> String {
    let mut out = String::new();
    for plan in plans {
        line(&mut out, &format!("## {} {}\n", escaped(&plan.publisher), escaped(&plan.zone.fqdn())));
        if plan.changes.is_empty() {
            line(&mut out, "Nothing to change.");
        } else {
            markdown_table(&mut out, &plan.changes);
            line(&mut out, &format!("\nChecksum: `{}`", plan.checksum));
        }
        for held in &plan.held {
            line(&mut out, &format!("\n### Held: {}\n\nRelease: `{}`\n", escaped(&held.summary()), held.checksum));
            markdown_table(&mut out, &held.changes);
        }
        if !plan.skipped.is_empty() {
            line(&mut out, "\n| skipped | why |\n|---|---|");
        }
        for skipped in &plan.skipped {
            line(&mut out, &format!("| {} | {} |", code(&skipped.owner.fqdn()), escaped(&skipped.why.to_string())));
        }
        out.push('\n');
    }
    out
}

/// Like [`describe`], with the properties that a reviewer needs. `other_side` has the sets before the change if `set`
/// is new, and those after it if `set` is old.
fn with_properties(set: &RecordSet, other_side: &[RecordSet]) -> String {
    let mut shown = SortedMap::new();
    if set.identifier.is_some() {
        shown.extend(set.routing_properties());
    }
    match counterpart(set, other_side) {
        Some(other) => {
            shown.extend(set.properties.iter().filter(|(name, value)| other.properties.get(*name) != Some(value)));
        }
        // Providers add disabled options to every set, so properties with the value `false` are not shown.
        None => shown.extend(set.routing_properties().filter(|(_, value)| *value != "false")),
    }
    let shown: Vec<String> = shown.iter().map(|(name, value)| format!("{name}={value}")).collect();
    if shown.is_empty() { describe(set) } else { format!("{} ({})", describe(set), shown.join(", ")) }
}

/// The set that replaces `set` or is replaced by it: one of the same type, or else of the same family.
fn counterpart<'a>(set: &RecordSet, other_side: &'a [RecordSet]) -> Option<&'a RecordSet> {
    let family = type_family(set.record_type);
    other_side
        .iter()
        .filter(|other| other.identifier == set.identifier && type_family(other.record_type) == family)
        .min_by_key(|other| other.record_type != set.record_type)
}

/// Describes a difference: `A 192.0.2.1 → 192.0.2.2`, `TTL of A 60 → 30`, `CNAME gone`.
pub(super) fn difference(before: &Group, after: &Group) -> String {
    let key = |set: &RecordSet| (set.record_type, set.identifier.clone());
    let keys: SortedSet<_> = before.sets().iter().chain(after.sets()).map(key).collect();
    let mut parts = Vec::new();
    for (record_type, identifier) in keys {
        let name = match &identifier {
            Some(identifier) => format!("{record_type} [{identifier}]"),
            None => record_type.to_string(),
        };
        match (before.set(record_type, identifier.as_deref()), after.set(record_type, identifier.as_deref())) {
            (Some(a), Some(b)) if a == b => {}
            (Some(a), Some(b)) if a.content != b.content => {
                parts.push(format!("{name} {} → {}", short(a), short(b)));
            }
            (Some(a), Some(b)) => parts.extend(changed_attributes(&name, a, b)),
            (Some(_), None) => parts.push(format!("{name} gone")),
            (None, Some(b)) => parts.push(format!("{name} {} new", short(b))),
            (None, None) => {}
        }
    }
    parts.join(", ")
}

/// Describes each change of the TTL or of a property of the set `name`.
fn changed_attributes(name: &str, old: &RecordSet, new: &RecordSet) -> Vec<String> {
    const UNSET: &str = "unset";
    let mut parts = Vec::new();
    if old.ttl != new.ttl {
        let [old, new] = [old, new].map(|set| set.ttl.map_or(UNSET.to_owned(), |ttl| ttl.to_string()));
        parts.push(format!("TTL of {name} {old} → {new}"));
    }
    let properties: SortedSet<_> = old.properties.keys().chain(new.properties.keys()).collect();
    for property in properties.into_iter().filter(|one| old.properties.get(*one) != new.properties.get(*one)) {
        let [old, new] = [old, new].map(|set| set.properties.get(property).map_or(UNSET, String::as_str));
        parts.push(format!("{property} of {name} {old} → {new}"));
    }
    parts
}

/// The first values of a set, and the number of omitted values.
fn short(set: &RecordSet) -> String {
    /// Keeps the line readable.
    const SHOWN: usize = 3;
    let values = set.values();
    match values.len().checked_sub(SHOWN).filter(|&more| more > 0) {
        Some(more) => format!("{} and {more} more", values[..SHOWN].join(" ")),
        None => values.join(" "),
    }
}

fn text_change(out: &mut Vec<PlanLine>, change: &Change, indent: &str) {
    out.push(PlanLine::new(&format!("{indent}{} {}  # {}", change.verb(), change.owner().fqdn(), change.reason())));
    let before = change.before().map_or_default(|before| before.group.sets());
    let after = change.after().map_or_default(Group::sets);
    for set in before.iter().filter(|set| !after.contains(set)) {
        let line = PlanLine::new(&format!("{indent}  - {}", with_properties(set, after)));
        out.push(PlanLine { is_removed: true, ..line });
    }
    for set in after {
        let is_added = !before.contains(set);
        let sign = if is_added { '+' } else { ' ' };
        let line = PlanLine::new(&format!("{indent}  {sign} {}", with_properties(set, before)));
        out.push(PlanLine { is_added, ..line });
    }
}

fn markdown_table(out: &mut String, changes: &[Change]) {
    line(out, "| change | name | before | after | why |\n|---|---|---|---|---|");
    for change in changes {
        let cell = |sets: &[RecordSet], other_side: &[RecordSet]| {
            let sets: Vec<String> = sets.iter().map(|set| code(&with_properties(set, other_side))).collect();
            sets.join("<br>")
        };
        let old = change.before().map_or_default(|before| before.group.sets());
        let new = change.after().map_or_default(Group::sets);
        let before = cell(old, new);
        let after = cell(new, old);
        let name = code(&change.owner().fqdn());
        line(out, &format!("| {} | {name} | {before} | {after} | {} |", change.verb(), escaped(change.reason())));
    }
}

/// Markdown that shows the text literally, on one line, also in a table.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in OneLine(text).to_string().chars() {
        match character {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '~' | '$' => out.extend(['\\', character]),
            _ => out.push(character),
        }
    }
    out
}

/// A code span, or [`escaped`] text if the content could end the span or its cell, or looks like HTML.
fn code(text: &str) -> String {
    if text.contains(['`', '|', '<']) { escaped(text) } else { format!("`{}`", OneLine(text)) }
}

fn line(out: &mut String, text: &str) {
    out.push_str(text);
    out.push('\n');
}
