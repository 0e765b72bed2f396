//! Tests that a Service keeps its names when the Domain is renamed, and when another namespace asks for them.

use builders::files::{Files, slice};
use mcdns_dns::OwnerName;
use mcdns_engine::Staged;
use mcdns_model::discovery::{DiscoveryOptions, SourceKind};

const GLOBAL: &str = "web.shop.galactic.svc.example.com";
const REGIONAL: &str = "web.shop.galactic.svc.us.example.com";
const SHOP: [&str; 1] = ["192.0.2.1"];
const BLOG: [&str; 1] = ["192.0.2.66"];

fn put_service(files: &mut Files) {
    let service = "{apiVersion: v1, kind: Service, spec: {type: LoadBalancer},
        metadata: {name: web, namespace: shop, labels: {mcdns.io/publish: 'true'}},
        status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}";
    files.put("members/ohio/web.yaml", &format!("{service}\n---\n{}", slice("web", true)));
}

/// Creates an Ingress in the namespace `blog` that is older than the Service.
fn put_ingress(files: &mut Files, host: &str) {
    let ingress = format!(
        "{{apiVersion: networking.k8s.io/v1, kind: Ingress,
          metadata: {{name: web, namespace: blog, labels: {{mcdns.io/publish: 'true'}},
                      creationTimestamp: '2020-01-01T00:00:00Z'}},
          spec: {{rules: [{{host: '{host}'}}]}}, status: {{loadBalancer: {{ingress: [{{ip: 192.0.2.66}}]}}}}}}"
    );
    files.put("members/ohio/blog.yaml", &ingress);
}

fn put_domain(files: &mut Files, file: &str, name: &str, fields: &str) {
    let domain = format!(
        "{{apiVersion: multiclusterdns.kubefed.io/v1alpha1, kind: Domain, nameServer: 192.0.2.53, {fields},
          metadata: {{name: {name}, namespace: kube-federation-system}}}}"
    );
    files.put(&format!("host/{file}.yaml"), &domain);
}

#[test]
fn the_old_names_of_a_service_end_with_the_old_domain() {
    let sources = [SourceKind::Labels].into();
    let mut files = Files::with(DiscoveryOptions { sources, domain: "prod".into(), ..DiscoveryOptions::default() });
    put_domain(&mut files, "prod", "prod", "domain: example.com");
    put_domain(&mut files, "other", "other", "domain: example.net");
    put_service(&mut files);
    let renamed = [GLOBAL, REGIONAL].map(|name| name.replace("galactic", "prod"));
    for name in [GLOBAL, REGIONAL, &renamed[0], &renamed[1]] {
        assert_eq!(files.addresses(name), SHOP, "{name}");
    }
    assert!(files.addresses("web.shop.other.svc.example.net").is_empty());
    for (regional, global) in [(REGIONAL, GLOBAL), (&renamed[1], &renamed[0])] {
        let routing = files.engine.inspect().routing(&OwnerName::parse(regional).unwrap()).unwrap();
        assert_eq!(routing.levels[0].name.to_string(), global);
    }

    files.remove("host/domain.yaml");
    files.wait(20);
    assert!(files.addresses(GLOBAL).is_empty() && files.addresses(REGIONAL).is_empty());
    assert_eq!(files.addresses(&renamed[0]), SHOP);
    assert_eq!(files.findings(), "");
}

#[test]
fn a_service_gets_its_names_from_a_namespace_that_came_first() {
    for name in [GLOBAL, REGIONAL] {
        let mut files = Files::new(&[SourceKind::Labels]);
        files.engine.stage(Staged::HolderRole(mcdns_engine::HolderRole::Leader));
        put_ingress(&mut files, name);
        assert_eq!(files.addresses(name), BLOG);
        put_service(&mut files);
        assert_eq!(files.addresses(name), SHOP);
        assert!(files.findings().contains("Ingress blog/web"), "{}", files.findings());
        files.restart(&[]);
        assert_eq!(files.addresses(name), SHOP);
        files.remove("members/ohio/web.yaml");
        assert_eq!(files.addresses(name), BLOG);
    }
}

#[test]
fn a_wildcard_and_an_assigned_name_stay_with_another_namespace() {
    let mut files = Files::new(&[SourceKind::Labels]);
    put_service(&mut files);
    put_ingress(&mut files, "*.example.com");
    assert_eq!(files.addresses("*.example.com"), BLOG);
    assert_eq!(files.addresses(GLOBAL), SHOP);

    let fields = format!("domain: example.com, namespaceRules: [{{namespace: blog, names: [{GLOBAL}]}}]");
    put_ingress(&mut files, GLOBAL);
    put_domain(&mut files, "domain", "galactic", &fields);
    assert_eq!(files.addresses(GLOBAL), BLOG);
    assert_eq!(files.addresses(REGIONAL), SHOP);
}
