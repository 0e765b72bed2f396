//! Objects that cannot be understood. The engine does not know them, or only their last valid state; the status of
//! records says why, and so does `mcdns explain`.

use mcdns_core::{
    check::{Finding, FindingCode, Severity},
    dns::OwnerName,
    model::{NamespacedName, RecordKey, RecordKind},
};

/// Most hints about what could not be read.
const MOST_HINTS: usize = 10;

/// The object that a finding refuses as a whole; `None` for any other finding.
fn refused_object(finding: &Finding) -> Option<&str> {
    let of_the_object = matches!(finding.code, FindingCode::WrongObject | FindingCode::UnknownVersion);
    // A warning is about a field that was left out alone.
    finding.object.as_deref().filter(|_| of_the_object && finding.severity == Severity::Error)
}

/// The record that a finding refuses as a whole; `None` for any other finding.
pub(super) fn refused(finding: &Finding) -> Option<RecordKey> {
    let (kind, name) = refused_object(finding)?.split_once(' ')?;
    let kind = match kind {
        "ServiceDNSRecord" => RecordKind::Service,
        "IngressDNSRecord" => RecordKind::Ingress,
        _ => return None,
    };
    let (namespace, name) = name.split_once('/')?;
    Some(RecordKey { kind, name: NamespacedName::new(namespace, name) })
}

/// The Domain that a finding refuses as a whole; `None` for any other finding.
pub(super) fn refused_domain(finding: &Finding) -> Option<NamespacedName> {
    let (namespace, name) = refused_object(finding)?.strip_prefix("Domain ")?.split_once('/')?;
    Some(NamespacedName::new(namespace, name))
}

/// What is wrong, with the field and the next step.
pub(super) fn told(finding: &Finding) -> String {
    let field = finding.field.as_ref().map_or_else(String::new, |field| format!("{field}: "));
    let help = finding.help.as_ref().map_or_else(String::new, |help| format!("; {help}"));
    format!("{field}{}{help}", finding.message)
}

/// What could not be read and may be why `name` is missing or differs: the objects that are called like it; if there are
/// none and it `is_missing`, everything in the host that may have given it.
pub(super) fn hints<'f>(
    name: &OwnerName,
    is_missing: bool,
    findings: impl IntoIterator<Item = &'f Finding>,
) -> Vec<String> {
    let label = |index| name.labels().nth(index).map(String::from_utf8_lossy).unwrap_or_default();
    let called = format!("{}/{}", label(1), label(0));
    let (mut same, mut others) = (Vec::new(), Vec::new());
    for finding in findings {
        let of_a_file = matches!(finding.code, FindingCode::Syntax | FindingCode::Unreadable);
        match refused_object(finding) {
            Some(object) if object.split(' ').nth(1) == Some(&called) => same.push(hint(finding)),
            // No object of a member gives a name.
            Some(object) if object.contains(" in ") => {}
            Some(_) => others.push(hint(finding)),
            None if of_a_file && finding.severity == Severity::Error => others.push(hint(finding)),
            None => {}
        }
    }
    let mut hints = if same.is_empty() && is_missing { others } else { same };
    hints.truncate(MOST_HINTS);
    hints
}

/// A finding on one line.
fn hint(finding: &Finding) -> String {
    finding.to_string().replacen("\n  help: ", "; ", 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_refused_by_an_error_about_it_alone() {
        let key = RecordKey { kind: RecordKind::Service, name: NamespacedName::new("shop", "web") };
        let finding = |code, object: &str| Finding::new(code, "must be a string").about(object);
        let wrong = finding(FindingCode::WrongObject, "ServiceDNSRecord shop/web");
        assert_eq!(refused(&wrong), Some(key.clone()));
        assert_eq!(key.to_string(), "ServiceDNSRecord shop/web", "findings name records as keys are displayed");
        assert_eq!(refused(&Finding { severity: Severity::Warning, ..wrong }), None);
        assert_eq!(refused(&finding(FindingCode::LocalityMissing, "ServiceDNSRecord shop/web")), None);
        assert_eq!(refused(&finding(FindingCode::WrongObject, "Service shop/web in c1")), None);
    }

    #[test]
    fn what_cannot_be_read_is_a_hint_where_it_may_be_the_cause() {
        let file = "host/shop.yaml".into();
        let wrong = |object: &str| Finding::new(FindingCode::WrongObject, "is missing").at(&file, 8, 0).about(object);
        let findings = [
            Finding::new(FindingCode::Syntax, "expected value").at(&file, 3, 1),
            wrong("ServiceDNSRecord shop/web").field("spec.domainRef").help("add `domainRef: galactic`"),
            Finding { severity: Severity::Warning, ..wrong("ServiceDNSRecord shop/web") },
            wrong("Service shop/cart in ohio-1"),
            wrong("Domain fed/galactic"),
            Finding::new(FindingCode::LocalityMissing, "has no region").about("KubeFedCluster fed/ohio-1"),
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
