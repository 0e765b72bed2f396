//! Findings: what is wrong, where, and what to do about it.
//!
//! Code should inspect the subject and the reason of a finding, because its other fields are display text.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize, Serializer};
use utoipa::ToSchema;

use mcdns_dns::OwnerName;

use super::{FindingCode, Help, OneLine, Reason, Severity};
use crate::{NamespacedName, ObjectKey, ObjectRef, Origin, RecordId, ResourceKind, Scope};

/// Maximum number of lines that [`hints`] returns.
const MAX_HINTS: usize = 10;

/// Where the cause is in a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
pub struct Place {
    /// Path as the user would write it.
    #[schema(value_type = String)]
    pub file: Arc<str>,
    /// Line, from 1; 0 for the whole file.
    pub line: u32,
    /// Column, from 1; 0 for the whole line.
    pub column: u32,
}

/// One thing to report to a person. Sorted by place, then object, code and message.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct Finding {
    /// Where the cause is, if it is in a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<Place>,
    /// Which object, as `Kind namespace/name [in cluster]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<String>,
    /// Field of the object, as a path (`spec.recordTTL`).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The code of its reason.
    pub code: FindingCode,
    /// How serious it is.
    pub severity: Severity,
    /// What is wrong, one sentence without a full stop.
    pub message: String,
    /// What to do about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub help: Option<Help>,
    /// The object concerned, if it can be identified.
    #[serde(skip)]
    pub subject: Option<ObjectRef>,
    /// Its precise cause.
    #[serde(serialize_with = "reason_text")]
    pub reason: Reason,
    /// The DNS name concerned, as written, if it is about one.
    #[serde(skip)]
    pub dns_name: Option<Arc<str>>,
    /// The kind of objects concerned, if the subject is a cluster in which that kind is watched.
    #[serde(skip)]
    pub watched: Option<Arc<str>>,
    /// The cluster or site whose outage would explain the problem.
    #[serde(skip)]
    pub cause: Option<Cause>,
    /// Whether the problem leaves data of the server out of date. `/readyz` then shows its headline as a `stale` line.
    #[serde(skip)]
    pub is_stale: bool,
}

/// Something whose outage causes further problems.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Cause {
    /// A member cluster.
    Cluster(crate::ClusterName),
    /// A linked site.
    Site(Arc<str>),
}

/// What stays in effect although input is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retained {
    /// The object, as it was last read from its file.
    Object,
    /// The objects that a file no longer has.
    MissingObjects,
    /// The last valid version of an object in a cluster.
    LastValidVersion,
}

impl Finding {
    /// A finding with the code and the severity of its reason. Pass a [`FindingCode`] if there is no more precise
    /// reason.
    pub fn new(reason: impl Into<Reason>, message: impl Into<String>) -> Self {
        let reason = reason.into();
        let code = reason.code();
        Self {
            place: None,
            object: None,
            field: None,
            code,
            severity: code.severity(),
            message: message.into(),
            help: None,
            subject: None,
            reason,
            dns_name: None,
            watched: None,
            cause: None,
            is_stale: false,
        }
    }

    /// A warning that some data of the server is out of date.
    pub fn stale(message: impl Into<String>) -> Self {
        let warning = Self::new(Reason::SourceStale, message).with_severity(Severity::Warning);
        warning.help("if this lasts, read the server's log").mark_stale()
    }

    /// Sets [`Finding::is_stale`].
    #[must_use]
    pub fn mark_stale(self) -> Self {
        Self { is_stale: true, ..self }
    }

    /// Whether it says only that data is out of date, and names no cause. Such a finding is a problem of the server,
    /// but not a finding about its input.
    pub fn reports_only_staleness(&self) -> bool {
        self.is_stale && self.reason == Reason::SourceStale && self.cause.is_none()
    }

    /// Attaches a subject, and sets [`Finding::object`] to its display text.
    #[must_use]
    pub fn with_subject(self, subject: impl Into<ObjectRef>) -> Self {
        let subject = subject.into();
        Self { object: Some(subject.to_string()), subject: Some(subject), ..self }
    }

    /// Replaces the severity of its code.
    #[must_use]
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Adds the DNS name that it is about.
    #[must_use]
    pub fn with_dns_name(self, name: impl fmt::Display) -> Self {
        Self { dns_name: Some(name.to_string().into()), ..self }
    }

    /// Adds the kind of objects that it is about.
    #[must_use]
    pub fn with_watched(self, kind: impl Into<Arc<str>>) -> Self {
        Self { watched: Some(kind.into()), ..self }
    }

    /// Sets the cause, so that the finding is listed below an outage of that cluster or site while there is one.
    #[must_use]
    pub fn caused_by(self, cause: Cause) -> Self {
        Self { cause: Some(cause), ..self }
    }

    /// Appends to the message what stays in effect. The source calls this, because the parser that found the mistake
    /// does not know what is retained.
    pub fn note_retained(&mut self, retained: Retained) {
        self.message += match retained {
            Retained::Object => "; the object stays as it was",
            Retained::MissingObjects => "; what the file does not hold any more stays until this is right",
            Retained::LastValidVersion => "; the last valid version stays in force",
        };
    }

    /// Adds a place in a file.
    #[must_use]
    pub fn at(mut self, file: &Arc<str>, line: u32, column: u32) -> Self {
        self.place = Some(Place { file: file.clone(), line, column });
        self
    }

    /// Adds the place of an object, if it is known.
    #[must_use]
    pub fn at_origin(self, origin: Option<&Origin>) -> Self {
        match origin {
            Some(origin) => self.at(&origin.file, origin.line, 0),
            None => self,
        }
    }

    /// Adds the object that it is about.
    #[must_use]
    pub fn about(mut self, object: impl fmt::Display) -> Self {
        self.object = Some(object.to_string());
        self
    }

    /// Adds the field that it is about.
    #[must_use]
    pub fn field(mut self, field: impl Into<String>) -> Self {
        self.field = Some(field.into());
        self
    }

    /// Adds what to do about it.
    #[must_use]
    pub fn help(mut self, help: impl Into<Help>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// Returns the code as the reason of a condition or an Event: `wrong-object` becomes `WrongObject`.
    pub fn condition_reason(&self) -> String {
        let parts = self.code.as_str().split('-').filter_map(|part| part.split_at_checked(1));
        parts.map(|(first, rest)| first.to_ascii_uppercase() + rest).collect()
    }

    /// Returns the file, object, field and message on one line.
    pub fn headline(&self) -> String {
        let file = self.place.as_ref().map(|place| &*place.file);
        let parts = [file, self.object.as_deref(), self.field.as_deref(), Some(&self.message)];
        parts.into_iter().flatten().collect::<Vec<_>>().join(": ")
    }

    /// Returns the field, message and help as the message of a condition or an Event.
    pub fn summary(&self) -> String {
        self.summary_with_commands().as_str().to_owned()
    }

    /// Like [`Finding::summary`], for a reader who may run its commands.
    pub fn summary_with_commands(&self) -> Help {
        let field = self.field.as_ref().map_or_else(String::new, |field| format!("{field}: "));
        let mut summary = Help::from(format!("{field}{}", self.message));
        if let Some(help) = &self.help {
            summary.push_clause(help);
        }
        summary
    }

    /// Whether a person reads the same in both, whatever their typed subjects and reasons.
    pub fn reads_like(&self, other: &Self) -> bool {
        let Self { place, object, field, code, severity, message, help, .. } = other;
        (&self.place, &self.object, &self.field, &self.code, &self.severity, &self.message, &self.help)
            == (place, object, field, code, severity, message, help)
    }

    /// Renders it on one line, with its help.
    pub fn one_line(&self) -> Help {
        let mut line = Help::from(Finding { help: None, ..self.clone() }.to_string());
        if let Some(help) = &self.help {
            line.push_clause(help);
        }
        line
    }

    /// Renders it like `Display`, but passes its severity and code through `paint`.
    pub fn render(&self, paint: impl FnOnce(String) -> String) -> String {
        let mut parts = Vec::new();
        if let Some(Place { file, line, column }) = &self.place {
            let numbers = [line, column].into_iter().filter(|number| **number > 0).map(ToString::to_string);
            parts.push([OneLine(file).to_string()].into_iter().chain(numbers).collect::<Vec<_>>().join(":"));
        }
        parts.push(paint(format!("{}[{}]", self.severity, self.code.as_str())));
        let texts = [self.object.as_deref(), self.field.as_deref(), Some(&self.message)];
        parts.extend(texts.into_iter().flatten().map(|text| OneLine(text).to_string()));
        parts.join(": ") + &self.help.as_ref().map_or_default(Help::line)
    }

    /// Returns the subject's key, if it is one object of a supported kind.
    pub fn key(&self) -> Option<&ObjectKey> {
        self.subject.as_ref()?.key()
    }

    /// Returns the record that this finding rejects as a whole, if any.
    pub fn refused_record(&self) -> Option<RecordId> {
        RecordId::of(self.refused_key()?)
    }

    /// Returns the Domain that this finding rejects as a whole, if any.
    pub fn refused_domain(&self) -> Option<NamespacedName> {
        self.refused_key().filter(|key| key.kind == ResourceKind::Domain).map(ObjectKey::namespaced_name)
    }

    /// Returns the object that this finding rejects as a whole, if any.
    pub fn refused_key(&self) -> Option<&ObjectKey> {
        if self.is_refusal() { self.key() } else { None }
    }

    /// Whether a whole object was rejected. A warning with the same code concerns a single ignored field.
    fn is_refusal(&self) -> bool {
        self.severity == Severity::Error && matches!(self.code, FindingCode::WrongObject | FindingCode::UnknownVersion)
    }
}

/// `file:line:column: severity[code]: object: field: message`, and the help on a line of its own.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(|tag| tag))
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn reason_text<S: Serializer>(reason: &Reason, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(reason.as_str())
}

/// Lists unreadable input that may explain why `name` is missing or has an unexpected answer.
///
/// These are the rejected objects whose name and namespace match the first two labels, such as `shop/web` for
/// `web.shop.example.com`. If there are none and the name `is_missing`, the result lists all rejected objects that
/// could define names, and all unreadable sources.
pub fn hints<'d>(name: &OwnerName, is_missing: bool, findings: impl IntoIterator<Item = &'d Finding>) -> Vec<Help> {
    let label = |index| name.labels().nth(index).map_or_default(String::from_utf8_lossy);
    let namespace = label(1);
    let name = label(0);
    let mut matching = Vec::new();
    let mut others = Vec::new();
    for finding in findings.into_iter().filter(|finding| finding.severity == Severity::Error) {
        if finding.is_refusal() {
            let subject = finding.subject.as_ref().and_then(ObjectRef::name);
            if !namespace.is_empty() && subject == Some((&*namespace, &*name)) {
                matching.push(finding);
            } else if finding.key().is_none_or(|key| {
                // Objects in member clusters define names only if they are read for discovery.
                key.scope == Scope::Host || key.kind.is_discovered()
            }) {
                others.push(finding);
            }
        } else if matches!(finding.code, FindingCode::Syntax | FindingCode::Unreadable) {
            others.push(finding);
        }
    }
    let causes = if matching.is_empty() && is_missing { others } else { matching };
    causes.iter().take(MAX_HINTS).map(|cause| cause.one_line()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RecordKind;

    #[test]
    fn a_finding_reads_like_a_compiler_message() {
        let finding = Finding::new(FindingCode::TtlOutOfRange, "-5 is out of range")
            .at(&"host/web.yaml".into(), 7, 0)
            .about("ServiceDNSRecord shop/web")
            .field("spec.recordTTL")
            .help("write 0 to 2147483647 seconds; 0 means 180");
        assert_eq!(
            finding.to_string(),
            "host/web.yaml:7: error[ttl-out-of-range]: ServiceDNSRecord shop/web: spec.recordTTL: -5 is out of range\n  \
             help: write 0 to 2147483647 seconds; 0 means 180"
        );
    }

    #[test]
    fn text_from_an_object_cannot_end_the_line_or_reach_the_terminal() {
        let finding = Finding::new(FindingCode::NameLeftOut, "`a\u{1b}[31mb\nerror: fake` is no host name ü");
        assert_eq!(finding.to_string(), r"error[name-left-out]: `a\u{1b}[31mb\nerror: fake` is no host name ü");
    }

    #[test]
    fn only_an_error_about_the_object_refuses_it() {
        let key = RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web"));
        let wrong = || Finding::new(FindingCode::WrongObject, "must be a string");
        let record = wrong().with_subject(&key);
        assert_eq!((record.refused_record(), record.refused_domain()), (Some(key.clone()), None));
        assert_eq!(record.object.as_deref(), Some("ServiceDNSRecord shop/web"));
        let domain = wrong().with_subject(ObjectRef::domain("fed", "galactic"));
        assert_eq!(domain.refused_domain(), Some(NamespacedName::new("fed", "galactic")));
        for other in [
            domain,
            wrong().with_severity(Severity::Warning).with_subject(&key),
            Finding::new(FindingCode::LocalityMissing, "").with_subject(&key),
            wrong().with_subject(ObjectKey::member(&"c1".into(), ResourceKind::Service, "shop", "web")),
            wrong().about(&key),
        ] {
            assert_eq!(other.refused_record(), None, "{other:?}");
        }
    }

    #[test]
    fn hints_list_unreadable_input_that_may_be_the_cause() {
        let file = "host/shop.yaml".into();
        let wrong = || Finding::new(FindingCode::WrongObject, "is missing").at(&file, 8, 0);
        let key = ObjectKey::host(ResourceKind::ServiceRecord, "shop", "web");
        let findings = [
            Finding::new(FindingCode::Syntax, "expected value").at(&file, 3, 1),
            wrong().with_subject(&key).field("spec.domainRef").help("add `domainRef: galactic`"),
            wrong().with_severity(Severity::Warning).with_subject(&key),
            wrong().with_subject(ObjectKey::member(&"ohio-1".into(), ResourceKind::Service, "shop", "cart")),
            wrong().with_subject(ObjectRef::domain("fed", "galactic")),
            Finding::new(FindingCode::LocalityMissing, "").with_subject(ObjectKey::host(
                ResourceKind::Cluster,
                "fed",
                "c1",
            )),
        ];
        let name = |text| OwnerName::parse(text).expect("a name");
        let record = "host/shop.yaml:8: error[wrong-object]: ServiceDNSRecord shop/web: spec.domainRef: is missing; add \
                      `domainRef: galactic`";
        let syntax = "host/shop.yaml:3:1: error[syntax]: expected value";
        let domain = "host/shop.yaml:8: error[wrong-object]: Domain fed/galactic: is missing";
        let web = name("web.shop.galactic.svc.example.com");
        assert_eq!(hints(&web, true, &findings), [record].map(Help::from));
        assert_eq!(hints(&web, false, &findings), [record].map(Help::from));
        // It could be the dnsPrefix of the record.
        assert_eq!(hints(&name("www.example.com"), true, &findings), [syntax, record, domain].map(Help::from));
        let cart = name("cart.shop.galactic.svc.example.com");
        let service = "host/shop.yaml:8: error[wrong-object]: Service shop/cart in ohio-1: is missing";
        assert_eq!(hints(&cart, false, &findings), [service].map(Help::from));
        assert_eq!(hints(&name("example.com"), false, &findings), Vec::<Help>::new());
    }
}
