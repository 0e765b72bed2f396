//! Findings and explanations for DNSEndpoints.

use std::collections::BTreeSet;

use super::{Declaration, merge::Note, subject};
use crate::{
    check::{Diagnostic, Finding, FindingCode, Severity, mistakes, shorten},
    dns::OwnerName,
    model::{NamespacedName, Object},
    records::Engine,
};

/// The most lines that [`Engine::endpoint_hints`] returns.
const MAX_HINTS: usize = 10;

impl Engine {
    /// The findings of all DNSEndpoints.
    pub(in crate::records) fn foreign_findings(&self) -> impl Iterator<Item = Diagnostic> {
        let own = self.foreign.objects.values().flat_map(|object| &object.findings).map(|(_, finding)| finding.clone());
        own.chain(self.foreign.names().flat_map(|name| self.merge_findings(name)))
    }

    /// The DNSEndpoints that have records at `name`, as text for people.
    pub(in crate::records) fn endpoints_at(&self, name: &OwnerName) -> Option<String> {
        list_objects(&self.published().merge_foreign(name).accepted)
    }

    /// For `explain`: the DNSEndpoints that share `name` with something else, and why entries for it are not served.
    pub(in crate::records) fn endpoint_hints(&self, name: &OwnerName) -> Vec<String> {
        let published = self.published();
        let is_shared = published.is_reserved(name) || published.winner(name).is_some();
        let sharing = self.endpoints_at(name).filter(|_| is_shared);
        let own = self.foreign.objects.values().flat_map(|object| &object.findings);
        let own = own.filter(|(about, _)| about.as_ref() == Some(name)).map(|(_, finding)| finding.clone());
        let findings = own.chain(self.merge_findings(name));
        let findings = findings.map(|one| format!("{}: {}", one.object.as_deref().unwrap_or_default(), one.summary()));
        let sharing = sharing.map(|objects| format!("other types at {name} come from {objects}"));
        sharing.into_iter().chain(findings).take(MAX_HINTS).collect()
    }

    fn merge_findings(&self, name: &OwnerName) -> Vec<Diagnostic> {
        let notes = self.published().merge_foreign(name).notes.into_iter();
        let located = |(declared, note): (&Declaration, Note<'_>)| {
            let object = self.model.foreign.get(&declared.object)?;
            Some(locate(describe(name, declared, note), &declared.object, object, declared.index))
        };
        // An ownership record repeats the properties of the record that it marks.
        let is_repeated = |(declared, note): &(&Declaration, Note<'_>)| {
            matches!(note, Note::Standby(_) | Note::Ignored(_))
                && self.context().is_webhook_text(&declared.object, &declared.entry)
        };
        notes.filter(|one| !is_repeated(one)).filter_map(located).collect()
    }
}

/// Attaches a finding to one entry of a DNSEndpoint.
pub(super) fn locate(finding: Finding, key: &NamespacedName, object: &Object, index: usize) -> Diagnostic {
    finding.field(format!("spec.endpoints[{index}]")).at_origin(object.origin.as_ref()).with_subject(subject(key))
}

fn describe(name: &OwnerName, declared: &Declaration, note: Note<'_>) -> Finding {
    let set = match declared.entry.routing.set_identifier.as_str() {
        "" => format!("{name} {}", declared.entry.written_type),
        identifier => format!("{name} {} (set `{}`)", declared.entry.written_type, shorten(identifier)),
    };
    let finding = |code, severity, message: String| Finding { severity, ..Finding::new(code, message) };
    let for_publishers = "Route 53 and webhook publishers get the entry as it is written";
    match note {
        Note::Taken(holder) => Finding::new(FindingCode::NameTaken, format!("{set} conflicts with {holder}"))
            .help("static records come first, then records, then DNSEndpoints; A and AAAA have one owner, and a CNAME excludes other types"),
        Note::Overridden(first, why) if first.object == declared.object => {
            let message = format!("{set} is overridden by spec.endpoints[{}]: {why}", first.index);
            Finding::new(FindingCode::ForeignRrset, message).help("remove one of the two entries")
        }
        Note::Overridden(first, why) => {
            let message = format!("{set} is overridden by {}: {why}", subject(&first.object));
            Finding::new(FindingCode::NameTaken, message).help("the oldest DNSEndpoint wins; make both identical, or remove one")
        }
        Note::OtherTtl(first) => {
            let (own, used) = (declared.entry.rrset.ttl, first.entry.rrset.ttl);
            Finding::new(FindingCode::ZoneTtl, format!("{set} has TTL {own}, but is served with TTL {used}"))
                .help("give all entries with this name and type the same recordTTL")
        }
        Note::TooLarge(record_type, count) => {
            mistakes::too_large(name, record_type, count).finding(FindingCode::ForeignRrset, Severity::Error)
        }
        Note::Standby(why) => {
            let message = format!("the built-in server leaves out {set}, because its {why}");
            finding(FindingCode::ForeignRrset, Severity::Info, message).help(for_publishers)
        }
        Note::NotServed(why) => {
            let message = format!("the built-in server does not serve {set}: {why}");
            finding(FindingCode::ForeignRrset, Severity::Warning, message).help(for_publishers)
        }
        Note::Ignored(properties) => {
            let message = format!("the built-in server ignores {} of {set}", shorten(&properties.join(", ")));
            finding(FindingCode::ForeignRrset, Severity::Warning, message).help(for_publishers)
        }
    }
}

fn list_objects(entries: &[&Declaration]) -> Option<String> {
    /// Keeps the text short where many objects share a name.
    const MAX_LISTED: usize = 10;
    let objects: BTreeSet<&NamespacedName> = entries.iter().map(|declared| &declared.object).collect();
    let mut listed: Vec<String> = objects.iter().take(MAX_LISTED).map(|key| subject(key).to_string()).collect();
    listed.extend((objects.len() > MAX_LISTED).then(|| format!("and {} more", objects.len() - MAX_LISTED)));
    (!listed.is_empty()).then(|| listed.join(", "))
}
