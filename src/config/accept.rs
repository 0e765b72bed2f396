//! The setting `findings.accept`: warnings that the operator has acknowledged, which are downgraded to information.

use mcdns_model::{
    check::{Finding, FindingCode, Reason, Severity, nearest},
    command, help,
};

use super::{Settings, layers::Layers, schema};

/// An entry of `findings.accept`.
#[derive(Debug, Clone)]
pub struct AcceptedWarning {
    reason: Reason,
    subject: String,
}

impl AcceptedWarning {
    /// Whether this entry accepts a finding. Errors are never accepted.
    pub fn matches(&self, finding: &Finding) -> bool {
        let subject =
            finding.object.as_deref().or(finding.place.as_ref().map(|place| &*place.file)).unwrap_or_default();
        finding.severity == Severity::Warning
            && [finding.reason, finding.code.into()].contains(&self.reason)
            && self.has_subject(subject)
    }

    /// The subject `Service shop/web` may also be written `Service/shop/web` or `shop/web`, as commands accept it.
    fn has_subject(&self, subject: &str) -> bool {
        let matches =
            |text: &str| self.subject.strip_suffix('*').map_or(self.subject == text, |start| text.starts_with(start));
        let matches_otherwise = |(kind, name): (&str, &str)| matches(name) || matches(&format!("{kind}/{name}"));
        matches(subject) || self.subject.contains('/') && subject.split_once(' ').is_some_and(matches_otherwise)
    }
}

impl Settings {
    /// `findings.accept`.
    pub fn accepted_warnings(&self) -> &[AcceptedWarning] {
        &self.accepted_warnings
    }
}

pub(super) fn read(
    layers: &mut Layers<'_>,
    section: &schema::Findings,
    warnings: &mut Vec<Finding>,
) -> Vec<AcceptedWarning> {
    let mut accepted = Vec::new();
    for entry in section.accept.iter() {
        if !layers.has(&entry.code) {
            layers.refuse(&entry.code, "is missing", "write the code or the reason of a warning: code: no-standby");
        }
        let Some(code) = layers.parse_with(&entry.code, |text| Ok(text.to_owned())) else { continue };
        // A release can remove a finding, and its entry must not keep the server from starting.
        let Some(reason) = Reason::parse(&code) else {
            let warning = unknown_code(&code).field(layers.path(&entry.code));
            warnings.push(layers.origin(&entry.code).place(warning));
            continue;
        };
        layers.row(&entry.code, reason.as_str().to_owned());
        let subject = layers.file_value(&entry.subject).unwrap_or_else(|| "*".to_owned());
        // Only a trailing `*` is a pattern. `(*.` is allowed too, because a finding's subject may have a wildcard host
        // name in parentheses.
        if subject.trim_end_matches('*').replace("(*.", "").contains('*') {
            layers.refuse(&entry.subject, "has a * before its end", "write a prefix, such as `Service blog/*`");
        }
        accepted.push(AcceptedWarning { reason, subject });
    }
    accepted
}

fn unknown_code(code: &str) -> Finding {
    let help = if let Some(known) = nearest(code, Reason::listed().map(Reason::as_str)) {
        help!("did you mean `{known}`?")
    } else {
        help!("remove the entry; {} shows the code and the reason of each finding", command!("mcdns findings -o json"))
    };
    let message = "is neither the code nor the reason of a finding, so the entry has no effect";
    let finding = Finding::new(FindingCode::RefusedSetting, message).help(help);
    Finding { severity: Severity::Warning, ..finding }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_may_omit_its_kind_or_join_it_with_a_slash() {
        let accepts = |pattern: &str| {
            AcceptedWarning { reason: Reason::PoolDown, subject: pattern.to_owned() }.has_subject("Service shop/web")
        };
        for pattern in ["*", "Service shop/web", "Service shop/*", "shop/*", "shop/web", "Service/shop/web"] {
            assert!(accepts(pattern), "{pattern}");
        }
        for pattern in ["shop/we", "Ingress/shop/web", "blog/*", "web", "s*"] {
            assert!(!accepts(pattern), "{pattern}");
        }
    }
}
