//! Tests that a Domain's rules about which namespace may use which DNS name apply to discovered names.

use builders::files::Files;
use mcdns_engine::{DeletionGuard, Staged};
use mcdns_model::discovery::SourceKind;

const OWN: &str = "a.shop.example.com";
const FOREIGN: &str = "www.example.com";
const RESERVED: &str = "web.bank.galactic.svc.us.example.com";
const RULES: &str = "namespaceRules: [{namespace: '*', names: ['*.{namespace}.example.com']}]";

/// Creates an Ingress in the namespace `shop` with the three host names above. The deletion guard is off.
fn files() -> Files {
    let mut files = Files::new(&[SourceKind::Labels]);
    files.engine.stage(Staged::DeletionGuard(DeletionGuard { min_objects: 0, ..DeletionGuard::default() }));
    let ingress = format!(
        "{{apiVersion: networking.k8s.io/v1, kind: Ingress,
          metadata: {{name: web, namespace: shop, labels: {{mcdns.io/publish: 'true'}}}},
          spec: {{rules: [{{host: {OWN}}}, {{host: {FOREIGN}}}, {{host: {RESERVED}}}]}},
          status: {{loadBalancer: {{ingress: [{{ip: 192.0.2.1}}]}}}}}}"
    );
    files.put("members/ohio/web.yaml", &ingress);
    files
}

/// Writes the Domain with more fields, and returns the names that are served.
fn served(files: &mut Files, fields: &str) -> Vec<&'static str> {
    let domain = format!(
        "apiVersion: multiclusterdns.kubefed.io/v1alpha1\nkind: Domain\ndomain: example.com\nnameServer: 192.0.2.53\n\
         {fields}\nmetadata: {{name: galactic, namespace: kube-federation-system}}"
    );
    files.put("host/domain.yaml", &domain);
    [OWN, FOREIGN, RESERVED].into_iter().filter(|name| !files.addresses(name).is_empty()).collect()
}

#[test]
fn discovered_names_pass_every_restriction() {
    let mut files = files();
    for (fields, names, finding) in [
        ("allowedNamespaces: [bank]", &[][..], "add shop to allowedNamespaces"),
        ("reserveServiceNames: true", &[OWN, FOREIGN], "reserves service names for their own namespaces"),
        (RULES, &[OWN], "claim www.example.com, which none of its namespaceRules allows"),
        ("namespaceRules: [{namespace: shop, names: [www]}]", &[], "`www` is not in the zone example.com"),
    ] {
        assert_eq!(served(&mut files, fields), names, "{fields}");
        assert!(files.findings().contains(finding), "{}", files.findings());
    }
    assert_eq!(served(&mut files, "reserveServiceNames: false"), [OWN, FOREIGN, RESERVED]);
    assert_eq!(files.findings(), "");
}

#[test]
fn a_mistake_keeps_the_last_valid_rules_and_never_opens_the_zone() {
    for (fields, alone, finding) in [
        (
            "namespaceRules: [{namespace: shop, names: ['*w.example.com', www.example.com]}]",
            &[FOREIGN][..],
            "namespaceRules[0].names[0]: `*w.example.com` is not a name pattern",
        ),
        ("namespaceRules: [{namespace: Shop, names: [www.example.com]}]", &[], "namespaceRules[0].namespace"),
        ("namespaceRules: [{namespace: shop, name: [www.example.com]}]", &[], "namespaceRules[0]"),
        ("namespaceRules: {shop: [www.example.com]}", &[], "namespaceRules: must be"),
        ("namespaceRule: []", &[], "did you mean `namespaceRules`?"),
        ("reserveServiceNames: 'no'", &[OWN, FOREIGN], "reserveServiceNames: must be"),
    ] {
        let mut files = files();
        assert_eq!(served(&mut files, fields), alone, "{fields}");
        assert!(files.findings().contains("only the valid rules admit names"), "{}", files.findings());
        served(&mut files, RULES);
        for fields in ["namespaceRules: 1", fields] {
            assert_eq!(served(&mut files, fields), [OWN], "{fields}");
        }
        let findings = files.findings();
        assert!(findings.contains(finding) && findings.contains("the last valid rules stay in force"), "{findings}");
        let conditions = files.engine.inspect().domain_statuses().into_values().next().expect("a Domain").1;
        assert_eq!((conditions[0].status, conditions[0].reason), (true, "RulesInvalid"));
    }
}

#[test]
fn a_held_domain_keeps_its_rules() {
    let mut files = files();
    files.engine.stage(Staged::DeletionGuard(DeletionGuard { min_objects: 1, ..DeletionGuard::default() }));
    served(&mut files, RULES);
    files.remove("host/domain.yaml");
    files.wait(60);
    assert_eq!(
        (files.engine.guard().holds().len(), files.addresses(OWN).len(), files.addresses(FOREIGN).len()),
        (1, 1, 0)
    );
    assert_eq!(served(&mut files, ""), [OWN, FOREIGN, RESERVED]);
}

#[test]
fn rules_that_an_old_crd_has_dropped_are_reported() {
    let mut files = files();
    let domain = r#"{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: Domain, domain: example.com,
        metadata: {name: galactic, namespace: kube-federation-system,
                   annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"namespaceRules": []}'}}}"#;
    files.put("host/domain.yaml", domain);
    assert!(files.findings().contains("namespaceRules: was applied, but"), "{}", files.findings());
}
