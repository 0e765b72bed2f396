//! Diagnostics and their subjects, in the form that earlier versions of the library published. They are kept for
//! compatibility, and convert to and from the types in `check` that the program uses.

use std::{fmt, ops::Deref, sync::Arc};

use super::{ExtensionKind, Kind, ObjectKey, convert, split_name};
use crate::{
    NamespacedName, RecordKey,
    check::{self, Finding},
};
use mcdns_dns::OwnerName;

/// The object that a value was derived from, or the subject of a diagnostic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ObjectRef {
    /// One object of a supported kind.
    Object(ObjectKey),
    /// All objects of the named resource in the host cluster, such as `Secret`.
    HostResource(Arc<str>),
    /// An object with a misspelt kind.
    UnknownKind {
        /// The kind as written.
        kind: Arc<str>,
        /// The object's namespace and name.
        name: NamespacedName,
    },
}

/// A finding and the object it concerns. Diagnostics sort like their findings.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Diagnostic {
    /// What users see.
    pub finding: Finding,
    /// The object concerned, if it can be identified.
    pub subject: Option<ObjectRef>,
}

/// The findings about one file. Those past the limit are counted in one last finding.
#[derive(Debug, Default)]
pub struct LimitedFindings(check::LimitedFindings);

impl ObjectRef {
    /// Refers to a Domain in the host cluster.
    pub fn domain(namespace: &str, name: &str) -> Self {
        ObjectKey::host(Kind::Domain, namespace, name).into()
    }

    /// Returns the key, if this refers to one object of a supported kind.
    pub fn key(&self) -> Option<&ObjectKey> {
        if let Self::Object(key) = self { Some(key) } else { None }
    }

    /// Returns the namespace and name, if this refers to one object.
    pub fn name(&self) -> Option<(&str, &str)> {
        match self {
            Self::Object(key) => {
                let workload = key.record().and_then(|_| split_name(&key.name));
                Some((&key.namespace, workload.map_or(key.plain_name().0, |(name, ..)| name)))
            }
            Self::UnknownKind { name, .. } => Some((&name.namespace, &name.name)),
            Self::HostResource(_) => None,
        }
    }
}

impl From<ObjectKey> for ObjectRef {
    fn from(key: ObjectKey) -> Self {
        Self::Object(key)
    }
}

impl From<&ObjectKey> for ObjectRef {
    fn from(key: &ObjectKey) -> Self {
        Self::Object(key.clone())
    }
}

impl From<&RecordKey> for ObjectRef {
    fn from(key: &RecordKey) -> Self {
        Self::Object(key.object_key())
    }
}

impl From<&ObjectKey> for crate::ObjectRef {
    fn from(key: &ObjectKey) -> Self {
        let workload = key.record().filter(|record| record.workload().is_some());
        workload.map_or_else(|| Self::Object(key.into()), Self::Record)
    }
}

impl From<&ObjectRef> for crate::ObjectRef {
    fn from(subject: &ObjectRef) -> Self {
        match subject.clone() {
            ObjectRef::Object(key) => (&key).into(),
            ObjectRef::HostResource(resource) => Self::HostResource(resource),
            ObjectRef::UnknownKind { kind, name } => Self::UnknownKind { kind, name },
        }
    }
}

impl From<&crate::ObjectRef> for ObjectRef {
    fn from(subject: &crate::ObjectRef) -> Self {
        match subject.clone() {
            crate::ObjectRef::Object(key) => Self::Object((&key).into()),
            crate::ObjectRef::Record(record) => Self::Object(RecordKey::from(&record).object_key()),
            crate::ObjectRef::HostResource(resource) | crate::ObjectRef::KarmadaResource(resource) => {
                Self::HostResource(resource)
            }
            crate::ObjectRef::UnknownKind { kind, name } => Self::UnknownKind { kind, name },
        }
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        crate::ObjectRef::from(self).fmt(f)
    }
}

impl Finding {
    /// Attaches a subject and sets [`Finding::object`] to its display text.
    pub fn with_subject(self, subject: impl Into<ObjectRef>) -> Diagnostic {
        let subject = subject.into();
        Diagnostic { finding: self.about(&subject), subject: Some(subject) }
    }
}

impl Diagnostic {
    /// Returns the subject's key, if it is one object of a supported kind.
    pub fn key(&self) -> Option<&ObjectKey> {
        self.subject.as_ref()?.key()
    }

    /// Returns the record that this diagnostic rejects as a whole, if any.
    pub fn refused_record(&self) -> Option<RecordKey> {
        check::Diagnostic::from(self).refused_record().as_ref().map(Into::into)
    }

    /// Returns the Domain that this diagnostic rejects as a whole, if any.
    pub fn refused_domain(&self) -> Option<NamespacedName> {
        check::Diagnostic::from(self).refused_domain()
    }

    /// Returns the policy or drain that this diagnostic rejects as a whole, if any.
    pub fn refused_extension(&self) -> Option<(ExtensionKind, NamespacedName)> {
        let diagnostic = check::Diagnostic::from(self);
        let key = diagnostic.refused_key()?;
        Some((ExtensionKind::of_successor(key.kind)?, key.namespaced_name()))
    }
}

impl From<Finding> for Diagnostic {
    fn from(finding: Finding) -> Self {
        Self { finding, subject: None }
    }
}

impl From<Diagnostic> for Finding {
    fn from(diagnostic: Diagnostic) -> Self {
        diagnostic.finding
    }
}

impl From<&Diagnostic> for check::Diagnostic {
    fn from(diagnostic: &Diagnostic) -> Self {
        Self { subject: diagnostic.subject.as_ref().map(Into::into), ..diagnostic.finding.clone().into() }
    }
}

impl From<&check::Diagnostic> for Diagnostic {
    fn from(diagnostic: &check::Diagnostic) -> Self {
        Self { finding: diagnostic.finding.clone(), subject: diagnostic.subject.as_ref().map(Into::into) }
    }
}

impl Deref for Diagnostic {
    type Target = Finding;

    fn deref(&self) -> &Finding {
        &self.finding
    }
}

impl LimitedFindings {
    /// Adds a finding.
    pub fn push(&mut self, finding: impl Into<Diagnostic>) {
        self.0.push(&finding.into());
    }

    /// Returns the findings in the order in which they were added.
    pub fn finish<T: From<Diagnostic>>(self) -> Vec<T> {
        self.0.finish::<check::Diagnostic>().iter().map(|one| Diagnostic::from(one).into()).collect()
    }
}

/// Lists unreadable input that may explain why `name` is missing or has an unexpected answer.
pub fn hints<'d>(
    name: &OwnerName,
    is_missing: bool,
    diagnostics: impl IntoIterator<Item = &'d Diagnostic>,
) -> Vec<String> {
    check::hints(name, is_missing, &convert::<_, check::Diagnostic, Vec<_>>(diagnostics))
}
