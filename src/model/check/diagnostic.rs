//! Findings with a typed subject and reason. Code should inspect the subject and the reason, because the fields of a
//! [`Finding`] are display text.

use std::{fmt, ops::Deref, sync::Arc};

use serde::{Serialize, Serializer};

use mcdns_dns::OwnerName;

use super::{Finding, FindingCode, OneLine, Reason, Severity};
use crate::{NamespacedName, ObjectKey, ObjectRef, Origin, RecordId, ResourceKind, Scope};

/// Maximum number of lines that [`hints`] returns.
const MAX_HINTS: usize = 10;

/// A finding and the object it concerns. Diagnostics sort like their findings.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Diagnostic {
    /// What users see.
    pub finding: Finding,
    /// The object concerned, if it can be identified.
    pub subject: Option<ObjectRef>,
    /// Its precise cause.
    pub reason: Reason,
    /// The DNS name concerned, as written, if it is about one.
    pub dns_name: Option<Arc<str>>,
    /// The kind of objects concerned, if the subject is a cluster in which that kind is watched.
    pub watched: Option<Arc<str>>,
    /// The cluster or site whose outage would explain the problem.
    pub cause: Option<Cause>,
    /// Whether the problem leaves data of the server out of date. `/readyz` then shows its headline as a `stale` line.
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
    /// Returns the code as the reason of a condition or an Event: `wrong-object` becomes `WrongObject`.
    pub fn reason(&self) -> String {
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
        let field = self.field.as_ref().map_or_else(String::new, |field| format!("{field}: "));
        let help = self.help.as_ref().map_or_else(String::new, |help| format!("; {help}"));
        format!("{field}{}{help}", self.message)
    }
}

impl Diagnostic {
    /// A diagnostic with the code and the severity of its reason. Pass a [`FindingCode`] if there is no more precise
    /// reason.
    pub fn new(reason: impl Into<Reason>, message: impl Into<String>) -> Self {
        let reason = reason.into();
        Self { reason, ..Finding::new(reason.code(), message).into() }
    }

    /// A warning that some data of the server is out of date.
    pub fn stale(message: impl Into<String>) -> Self {
        let warning = Self::new(Reason::SourceStale, message).with_severity(Severity::Warning);
        warning.help("if this lasts, read the server's log").mark_stale()
    }

    /// Sets [`Diagnostic::is_stale`].
    #[must_use]
    pub fn mark_stale(self) -> Self {
        Self { is_stale: true, ..self }
    }

    /// Whether it says only that data is out of date, and names no cause. Such a diagnostic is a problem of the server,
    /// but not a finding about its input.
    pub fn reports_only_staleness(&self) -> bool {
        self.is_stale && self.reason == Reason::SourceStale && self.cause.is_none()
    }

    /// Attaches a subject, and sets [`Finding::object`] to its display text.
    #[must_use]
    pub fn with_subject(self, subject: impl Into<ObjectRef>) -> Self {
        let subject = subject.into();
        Self { finding: self.finding.about(&subject), subject: Some(subject), ..self }
    }

    /// Replaces the severity of its code.
    #[must_use]
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.finding.severity = severity;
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

    /// Sets the cause, so that the diagnostic is listed below an outage of that cluster or site while there is one.
    #[must_use]
    pub fn caused_by(self, cause: Cause) -> Self {
        Self { cause: Some(cause), ..self }
    }

    /// Appends to the message what stays in effect. The source calls this, because the parser that found the mistake
    /// does not know what is retained.
    pub fn note_retained(&mut self, retained: Retained) {
        self.finding.message += match retained {
            Retained::Object => "; the object stays as it was",
            Retained::MissingObjects => "; what the file does not hold any more stays until this is right",
            Retained::LastValidVersion => "; the last valid version stays in force",
        };
    }

    /// Sets the object as text, for a subject that no [`ObjectRef`] can identify.
    #[must_use]
    pub fn about(self, object: impl fmt::Display) -> Self {
        Self { finding: self.finding.about(object), ..self }
    }

    /// Adds a place in a file.
    #[must_use]
    pub fn at(self, file: &Arc<str>, line: u32, column: u32) -> Self {
        Self { finding: self.finding.at(file, line, column), ..self }
    }

    /// Adds the place of an object, if it is known.
    #[must_use]
    pub fn at_origin(self, origin: Option<&Origin>) -> Self {
        Self { finding: self.finding.at_origin(origin), ..self }
    }

    /// Adds the field that it is about.
    #[must_use]
    pub fn field(self, field: impl Into<String>) -> Self {
        Self { finding: self.finding.field(field), ..self }
    }

    /// Adds what to do about it.
    #[must_use]
    pub fn help(self, help: impl Into<String>) -> Self {
        Self { finding: self.finding.help(help), ..self }
    }

    /// Renders it on one line, with its help.
    fn one_line(&self) -> String {
        let help = self.help.as_ref().map_or_else(String::new, |help| format!("; {}", OneLine(help)));
        format!("{}{help}", Finding { help: None, ..self.finding.clone() })
    }

    /// Returns the subject's key, if it is one object of a supported kind.
    pub fn key(&self) -> Option<&ObjectKey> {
        self.subject.as_ref()?.key()
    }

    /// Returns the record that this diagnostic rejects as a whole, if any.
    pub fn refused_record(&self) -> Option<RecordId> {
        RecordId::of(self.refused_key()?)
    }

    /// Returns the Domain that this diagnostic rejects as a whole, if any.
    pub fn refused_domain(&self) -> Option<NamespacedName> {
        self.refused_key().filter(|key| key.kind == ResourceKind::Domain).map(ObjectKey::namespaced_name)
    }

    /// Returns the object that this diagnostic rejects as a whole, if any.
    pub fn refused_key(&self) -> Option<&ObjectKey> {
        if self.is_refusal() { self.key() } else { None }
    }

    /// Whether a whole object was rejected. A warning with the same code concerns a single ignored field.
    fn is_refusal(&self) -> bool {
        self.severity == Severity::Error && matches!(self.code, FindingCode::WrongObject | FindingCode::UnknownVersion)
    }
}

impl From<Finding> for Diagnostic {
    fn from(finding: Finding) -> Self {
        let reason = finding.code.into();
        Self { finding, subject: None, reason, dns_name: None, watched: None, cause: None, is_stale: false }
    }
}

impl From<Diagnostic> for Finding {
    fn from(diagnostic: Diagnostic) -> Self {
        diagnostic.finding
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.finding.fmt(f)
    }
}

/// The fields of its finding, followed by `reason`.
impl Serialize for Diagnostic {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct WithReason<'a> {
            #[serde(flatten)]
            finding: &'a Finding,
            reason: &'static str,
        }
        WithReason { finding: &self.finding, reason: self.reason.as_str() }.serialize(serializer)
    }
}

impl Deref for Diagnostic {
    type Target = Finding;

    fn deref(&self) -> &Finding {
        &self.finding
    }
}

/// Lists unreadable input that may explain why `name` is missing or has an unexpected answer.
///
/// These are the rejected objects whose name and namespace match the first two labels, such as `shop/web` for
/// `web.shop.example.com`. If there are none and the name `is_missing`, the result lists all rejected objects that
/// could define names, and all unreadable sources.
pub fn hints<'d>(
    name: &OwnerName,
    is_missing: bool,
    diagnostics: impl IntoIterator<Item = &'d Diagnostic>,
) -> Vec<String> {
    let label = |index| name.labels().nth(index).map(String::from_utf8_lossy).unwrap_or_default();
    let namespace = label(1);
    let name = label(0);
    let mut matching = Vec::new();
    let mut others = Vec::new();
    for diagnostic in diagnostics.into_iter().filter(|diagnostic| diagnostic.severity == Severity::Error) {
        if diagnostic.is_refusal() {
            let subject = diagnostic.subject.as_ref().and_then(ObjectRef::name);
            if !namespace.is_empty() && subject == Some((&*namespace, &*name)) {
                matching.push(diagnostic);
            } else if diagnostic.key().is_none_or(|key| {
                // Objects in member clusters define names only if they are read for discovery.
                key.scope == Scope::Host || key.kind.is_discovered()
            }) {
                others.push(diagnostic);
            }
        } else if matches!(diagnostic.code, FindingCode::Syntax | FindingCode::Unreadable) {
            others.push(diagnostic);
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
    fn only_an_error_about_the_object_refuses_it() {
        let key = RecordId::object(RecordKind::Service, NamespacedName::new("shop", "web"));
        let wrong = || Diagnostic::new(FindingCode::WrongObject, "must be a string");
        let record = wrong().with_subject(&key);
        assert_eq!((record.refused_record(), record.refused_domain()), (Some(key.clone()), None));
        assert_eq!(record.object.as_deref(), Some("ServiceDNSRecord shop/web"));
        let domain = wrong().with_subject(ObjectRef::domain("fed", "galactic"));
        assert_eq!(domain.refused_domain(), Some(NamespacedName::new("fed", "galactic")));
        for other in [
            domain,
            wrong().with_severity(Severity::Warning).with_subject(&key),
            Diagnostic::new(FindingCode::LocalityMissing, "").with_subject(&key),
            wrong().with_subject(ObjectKey::member(&"c1".into(), ResourceKind::Service, "shop", "web")),
            wrong().about(&key),
        ] {
            assert_eq!(other.refused_record(), None, "{other:?}");
        }
    }

    #[test]
    fn hints_list_unreadable_input_that_may_be_the_cause() {
        let file = "host/shop.yaml".into();
        let wrong = || Diagnostic::new(FindingCode::WrongObject, "is missing").at(&file, 8, 0);
        let key = ObjectKey::host(ResourceKind::ServiceRecord, "shop", "web");
        let findings = [
            Diagnostic::new(FindingCode::Syntax, "expected value").at(&file, 3, 1),
            wrong().with_subject(&key).field("spec.domainRef").help("add `domainRef: galactic`"),
            wrong().with_severity(Severity::Warning).with_subject(&key),
            wrong().with_subject(ObjectKey::member(&"ohio-1".into(), ResourceKind::Service, "shop", "cart")),
            wrong().with_subject(ObjectRef::domain("fed", "galactic")),
            Diagnostic::new(FindingCode::LocalityMissing, "").with_subject(ObjectKey::host(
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
        assert_eq!(hints(&web, true, &findings), [record]);
        assert_eq!(hints(&web, false, &findings), [record]);
        // It could be the dnsPrefix of the record.
        assert_eq!(hints(&name("www.example.com"), true, &findings), [syntax, record, domain]);
        let cart = name("cart.shop.galactic.svc.example.com");
        let service = "host/shop.yaml:8: error[wrong-object]: Service shop/cart in ohio-1: is missing";
        assert_eq!(hints(&cart, false, &findings), [service]);
        assert_eq!(hints(&name("example.com"), false, &findings), Vec::<String>::new());
    }
}
