//! The inputs of the failover test. A *layout* is a set of manifests that combines one way to declare a DNS name with
//! one way to reference a backend.
//!
//! The Services `web` and `green` have the Pods of the application. `retired` is always ready, but gets no requests.

use serde_json::{Value, json};

use super::{FIRST, SECOND, fixtures::Fixture};

/// The objects of an application, apart from its Pods.
#[derive(Debug, Clone)]
pub(super) struct Layout {
    pub(super) in_host: Vec<String>,
    pub(super) in_members: Vec<String>,
    pub(super) names: Vec<&'static str>,
    /// If the names cannot fail over, a substring of the finding that says why. Empty if they must fail over.
    pub(super) why_kept: &'static str,
}

/// The text for `HOSTS` in an object, an annotation, and the resulting names.
type HostCase = (&'static str, &'static str, &'static [&'static str]);
/// The text for `BACKEND` in an object, an annotation, and [`Layout::why_kept`].
type BackendCase = (&'static str, &'static str, &'static str);

const WWW: &str = "www.example.com";
const ORIGIN: &str = "origin.example.com";
const WILDCARD: &str = "*.example.com";
const LEVELS: &[&str] = &["web.shop.galactic.svc.example.com"];
const HOSTNAME: &str = "external-dns.kubernetes.io/hostname: origin.example.com,";
const ALLOW_IDLE: &str = "mcdns.io/allow-without-endpoints: 'true',";
const ALLOW_IDLE_REASON: &str = "allow-without-endpoints is set";

pub(super) const OUTSIDE: &str = "{apiVersion: v1, kind: Service, metadata: {name: outside, namespace: shop},
    spec: {type: ExternalName, externalName: web.shop.svc.cluster.local}}";

const SERVICE: &str = "{apiVersion: v1, kind: Service, METADATA, spec: {type: LoadBalancer, BACKEND HOSTS},
    status: {loadBalancer: {ingress: [{ip: ADDRESS}]}}}";
const SERVICE_BACKENDS: &[BackendCase] =
    &[("selector: {app: web},", "", ""), ("selector: {app: web},", ALLOW_IDLE, ALLOW_IDLE_REASON)];

const INGRESS: &str = "{apiVersion: networking.k8s.io/v1, kind: Ingress, METADATA, spec: {HOSTS},
    status: {loadBalancer: {ingress: [{ip: ADDRESS}]}}}";
const RULE_HOSTS: &[HostCase] = &[
    ("rules: [{host: www.example.com, PATHS}]", "", &[WWW]),
    ("rules: [{host: '*.example.com', PATHS}]", "", &[WILDCARD]),
    ("rules: [{host: www.example.com, PATHS}, {host: origin.example.com}]", "", &[WWW, ORIGIN]),
    ("rules: [{host: www.example.com}], defaultBackend: BACKEND", "", &[WWW]),
];
const TLS_HOSTS: &[HostCase] = &[
    ("rules: [{host: www.example.com, PATHS}], tls: [{hosts: [origin.example.com]}]", "", &[WWW, ORIGIN]),
    ("rules: [{host: '*.example.com', PATHS}], tls: [{hosts: [www.example.com]}]", "", &[WILDCARD, WWW]),
];
const ANNOTATION_HOSTS: &[HostCase] = &[
    ("rules: [{host: www.example.com, PATHS}], tls: [{hosts: ['*.example.com']}]", HOSTNAME, &[WWW, ORIGIN, WILDCARD]),
    ("rules: [{PATHS}]", HOSTNAME, &[ORIGIN]),
    ("defaultBackend: BACKEND", HOSTNAME, &[ORIGIN]),
    (
        "rules: [{host: www.example.com, PATHS}], defaultBackend: {service: {name: none, port: {name: use-annotation}}}",
        r#"external-dns.kubernetes.io/hostname: origin.example.com,
           alb.ingress.kubernetes.io/actions.none: '{"type": "fixed-response"}',"#,
        &[WWW, ORIGIN],
    ),
];
const ACTION: &str = "{service: {name: split, port: {name: use-annotation}}}";
const INGRESS_BACKENDS: &[BackendCase] = &[
    ("{service: {name: web, port: {number: 80}}}", "", ""),
    (
        ACTION,
        r#"alb.ingress.kubernetes.io/actions.split: '{"type": "forward", "forwardConfig": {"targetGroups": [
           {"serviceName": "web", "weight": 70}, {"serviceName": "green", "weight": 30},
           {"serviceName": "retired", "weight": 0}, {"targetGroupARN": "arn:aws:group", "weight": 0}]}}',"#,
        "",
    ),
    (
        "{serviceName: split, servicePort: use-annotation}",
        r#"alb.ingress.kubernetes.io/actions.split: '{"Type": "forward",
           "ForwardConfig": {"TargetGroups": [{"ServiceName": "web"}]}}',"#,
        "",
    ),
    (
        ACTION,
        r#"alb.ingress.kubernetes.io/actions.split: '{"type": "forward", "forwardConfig": {"targetGroups": [
           {"serviceName": "web", "weight": 1}, {"targetGroupARN": "arn:aws:group", "weight": 1}]}}',"#,
        "",
    ),
    (
        ACTION,
        r#"alb.ingress.kubernetes.io/actions.split: '{"type": "forward", "forwardConfig": {"targetGroups": [
           {"serviceName": "web", "weight": 0}, {"targetGroupARN": "arn:aws:group", "weight": 1}]}}',"#,
        "a target group",
    ),
    ("{resource: {kind: Upstream, name: web}}", "", "a resource"),
    ("{service: {name: web}}", ALLOW_IDLE, ALLOW_IDLE_REASON),
];
/// Ingress backends whose nature shows only in the member's Services and EndpointSlices, not in the Ingress itself.
const MEMBER_BACKENDS: &[BackendCase] = &[
    ("{service: {name: outside}}", "", "ExternalName"),
    ("{service: {name: placeholder}}", "", "no backend has an EndpointSlice"),
];

fn combine(objects: &[&str], host_cases: &[HostCase], backend_cases: &[BackendCase]) -> Vec<Layout> {
    let layout = |&(hosts, host_annotation, names): &HostCase,
                  &(backend, backend_annotation, why_kept): &BackendCase| {
        let metadata = format!(
            "metadata: {{name: web, namespace: shop, annotations: {{{host_annotation} {backend_annotation}}},
              labels: {{mcdns.io/publish: 'true', kubefed.io/managed: 'true'}}}}"
        );
        let hosts = hosts.replace("PATHS", "http: {paths: [{path: /, backend: BACKEND}]}");
        let fill =
            |text: &&str| text.replace("HOSTS", &hosts).replace("BACKEND", backend).replace("METADATA", &metadata);
        Layout { in_host: Vec::new(), in_members: objects.iter().map(fill).collect(), names: names.into(), why_kept }
    };
    host_cases.iter().flat_map(|hosts| backend_cases.iter().map(move |backend| layout(hosts, backend))).collect()
}

pub(super) fn services() -> Vec<Layout> {
    combine(&[SERVICE], &[("", "", LEVELS), ("externalIPs: [ADDRESS]", "", LEVELS)], SERVICE_BACKENDS)
}

pub(super) fn annotated_services() -> Vec<Layout> {
    let target = "external-dns.kubernetes.io/target: ADDRESS,";
    let host_cases: &[HostCase] = &[
        ("", HOSTNAME, &[ORIGIN]),
        ("", "external-dns.kubernetes.io/hostname: '*.example.com',", &[WILDCARD]),
        ("clusterIP: ADDRESS", "external-dns.kubernetes.io/internal-hostname: www.example.com,", &[WWW]),
    ];
    let backend_cases = [SERVICE_BACKENDS, &[("selector: {app: web},", target, ""), ("", target, "selects no Pods")]];
    combine(&[SERVICE], host_cases, &backend_cases.concat())
}

pub(super) fn labelled_ingresses() -> Vec<Layout> {
    combine(&[INGRESS], &[RULE_HOSTS, TLS_HOSTS].concat(), &[INGRESS_BACKENDS, MEMBER_BACKENDS].concat())
}

pub(super) fn annotated_ingresses() -> Vec<Layout> {
    let host_cases = [RULE_HOSTS, TLS_HOSTS, ANNOTATION_HOSTS].concat();
    let beside_error_page = "rules: [{host: www.example.com, http: {paths: [{path: /shop, backend: BACKEND}]}}],
        defaultBackend: {service: {name: retired}}";
    [
        combine(&[INGRESS], &host_cases, &[INGRESS_BACKENDS, MEMBER_BACKENDS].concat()),
        combine(&[INGRESS], &[(beside_error_page, "", &[WWW])], &[("{service: {name: web}}", "", "")]),
        ambiguous_ingresses(),
    ]
    .concat()
}

/// Ingresses that do not show whether `web` gets the requests for a name. `retired` is an error page or a proxy here.
fn ambiguous_ingresses() -> Vec<Layout> {
    let default: &[HostCase] =
        &[("rules: [{host: www.example.com, PATHS}], defaultBackend: {service: {name: retired}}", HOSTNAME, &[ORIGIN])];
    let proxy = "{apiVersion: v1, kind: Service, metadata: {name: retired, namespace: shop},
        spec: {clusterIP: 10.96.0.1, ports: [{port: 80}]}}";
    let chain = |host: &str, address: &str, why| {
        let rule = json!({"host": host, "http": {"paths": [{"path": "/", "backend": {"service": {"name": "web"}}}]}});
        let inner = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
            "metadata": {"name": "web", "namespace": "shop"}, "spec": {"rules": [rule]},
            "status": {"loadBalancer": {"ingress": [{"ip": address}]}}});
        let outer = INGRESS.replace("METADATA", "metadata: {name: front, namespace: shop}");
        combine(&[&outer, proxy, &inner.to_string()], &RULE_HOSTS[..1], &[("{service: {name: retired}}", "", why)])
    };
    [
        combine(&[INGRESS], default, &[("{service: {name: web}}", "", "default backend")]),
        combine(&[INGRESS], &[("rules: [{host: www.example.com}]", "", &[WWW])], &[("", "", "names no backend")]),
        chain("", "10.96.0.1", "shop/retired is a proxy"),
        chain(WILDCARD, "10.96.0.1", "shop/retired is a proxy"),
        chain(WWW, "10.1.1.1", "shares the host"),
    ]
    .concat()
}

pub(super) fn record_objects() -> Vec<Layout> {
    let record = |kind: &str, spec: Value| {
        let record = json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": kind,
            "metadata": {"name": "web", "namespace": "shop"}, "spec": spec});
        vec![record.to_string()]
    };
    let services = [(false, ""), (true, "allowServiceWithoutEndpoints")].map(|(allows, why_kept)| Layout {
        in_host: record("ServiceDNSRecord", json!({"domainRef": "galactic", "allowServiceWithoutEndpoints": allows})),
        why_kept,
        ..services().remove(0)
    });
    let ingresses = combine(&[INGRESS], RULE_HOSTS, INGRESS_BACKENDS)
        .into_iter()
        .map(|one| Layout { in_host: record("IngressDNSRecord", json!({"hosts": one.names})), ..one });
    ingresses.chain(services).collect()
}

/// Layouts of an exported Service. The ServiceExport is taken from the end of `fixture.in_member`.
pub(super) fn exports(fixture: &Fixture) -> Vec<Layout> {
    let export = fixture.in_member.last().expect("an export").replace("NAME", "web");
    let in_host = fixture.in_host.iter().flat_map(|text| {
        [("ohio", FIRST), ("paris", SECOND)]
            .map(|(name, address)| text.replace("ohio", name).replace("ADDRESS", address))
    });
    let layouts = combine(&[SERVICE, &export], &[("", "", LEVELS)], SERVICE_BACKENDS);
    layouts.into_iter().map(|one| Layout { in_host: in_host.clone().collect(), ..one }).collect()
}

pub(super) fn gateway_routes() -> Vec<Layout> {
    let gateway = "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge, namespace: shop},
        spec: {listeners: [{name: http, port: 80, protocol: HTTP, hostname: '*.example.com'}]},
        status: {addresses: [{value: ADDRESS}], conditions: [{type: Programmed, status: 'True'}]}}";
    let route = "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, METADATA,
        spec: {hostnames: [HOSTS], parentRefs: [{name: edge}], rules: [{backendRefs: [BACKEND]}]},
        status: {parents: [{parentRef: {name: edge}, conditions: [{type: Accepted, status: 'True'}]}]}}";
    let import = ("{group: multicluster.x-k8s.io, kind: ServiceImport, name: web}", "", "another kind");
    let host_cases: &[HostCase] = &[(WWW, "", &[WWW]), (WWW, HOSTNAME, &[WWW, ORIGIN]), ("", "", &[WILDCARD])];
    combine(&[gateway, route], host_cases, &[ROUTE_BACKENDS, &[import, ONLY_EXTERNAL_NAME]].concat())
}

const ROUTE_BACKENDS: &[BackendCase] = &[
    ("{name: web}", "", ""),
    ("{name: web, weight: 7}, {name: green, weight: 3}, {name: retired, weight: 0}", "", ""),
    ("{name: web}, {name: outside}", "", ""),
    ("{name: web}", ALLOW_IDLE, ALLOW_IDLE_REASON),
];
const ONLY_EXTERNAL_NAME: BackendCase = ("{name: outside}", "", "ExternalName");

pub(super) fn virtual_services() -> Vec<Layout> {
    let gateway = "{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: edge, namespace: shop},
        spec: {selector: {app: proxy}, servers: [{port: {number: 80, protocol: HTTP}, hosts: ['*']}]}}";
    let delegate =
        "{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: inner, namespace: shop},
        spec: {http: [{route: [{destination: {host: web}}]}]}}";
    let route = "{apiVersion: networking.istio.io/v1, kind: VirtualService, METADATA, spec: {gateways: [edge], HOSTS}}";
    let host_cases: &[HostCase] = &[
        ("hosts: [www.example.com], http: [{BACKEND}]", HOSTNAME, &[WWW, ORIGIN]),
        ("hosts: ['*.example.com'], http: [{match: [{authority: {prefix: www.}}], BACKEND}]", "", &[WILDCARD]),
        (
            "hosts: [www.example.com],
             http: [{match: [{authority: {exact: www.example.com}}], BACKEND}, {directResponse: {status: 404}}]",
            HOSTNAME,
            &[WWW, ORIGIN],
        ),
    ];
    let backend_cases = [
        ("route: [{destination: {host: web.shop.svc.cluster.local}}]", "", ""),
        ("route: [{destination: {host: web}, weight: 100}, {destination: {host: retired}}]", "", ""),
        ("delegate: {name: inner}", "", ""),
        ("route: [{destination: {host: web.global}}]", "", "a host outside"),
        ("route: [{destination: {host: web}}]", ALLOW_IDLE, ALLOW_IDLE_REASON),
    ];
    combine(&[gateway, delegate, route], host_cases, &backend_cases)
}

pub(super) fn openshift_routes() -> Vec<Layout> {
    let route = "{apiVersion: route.openshift.io/v1, kind: Route, METADATA,
        spec: {to: {name: green}, alternateBackends: [BACKEND]},
        status: {ingress: [{host: www.example.com, routerCanonicalHostname: ADDRESS, wildcardPolicy: HOSTS,
          conditions: [{type: Admitted, status: 'True'}]}]}}";
    combine(&[route], &[("None", HOSTNAME, &[WWW, ORIGIN]), ("Subdomain", "", &[WWW, WILDCARD])], ROUTE_BACKENDS)
}

pub(super) fn ingress_routes() -> Vec<Layout> {
    let annotations =
        "external-dns.kubernetes.io/target: ADDRESS, external-dns.kubernetes.io/hostname: origin.example.com,";
    let route = "{apiVersion: traefik.io/v1alpha1, kind: IngressRoute, METADATA, spec: {routes: [{HOSTS}]}}";
    let child = "{apiVersion: traefik.io/v1alpha1, kind: IngressRoute, metadata: {name: child, namespace: shop},
        spec: {parentRefs: [{name: web}], routes: [{match: 'PathPrefix(`/`)', services: [BACKEND]}]}}";
    let host_cases: &[HostCase] = &[
        ("match: 'Host(`www.example.com`)', services: [BACKEND]", annotations, &[WWW, ORIGIN]),
        ("match: 'HostRegexp(`.+`)', services: [BACKEND]", annotations, &[ORIGIN]),
        ("match: 'Host(`www.example.com`)'", annotations, &[WWW, ORIGIN]),
    ];
    let split = ("{name: split, kind: TraefikService}", "", "TraefikService");
    combine(&[route, child], host_cases, &[ROUTE_BACKENDS, &[split, ONLY_EXTERNAL_NAME]].concat())
}

/// Layouts whose objects exist only as resource templates in the Karmada API server.
pub(super) fn karmada_templates() -> Vec<Layout> {
    let unknown = ("{service: {name: rollout}}", "", "Deployment or StatefulSet");
    let ingresses = combine(&[INGRESS], RULE_HOSTS, &[INGRESS_BACKENDS, &[unknown]].concat());
    let all = [propagate("v1", "Service", services()), propagate("networking.k8s.io/v1", "Ingress", ingresses)];
    all.into_iter().flatten().map(|one| Layout { in_members: Vec::new(), ..one }).collect()
}

/// Layouts in which the members also have Karmada's copies of an Ingress, whose TLS hosts and annotations add names.
pub(super) fn karmada_copies() -> Vec<Layout> {
    let ingresses = combine(&[INGRESS], &[TLS_HOSTS, ANNOTATION_HOSTS].concat(), INGRESS_BACKENDS);
    propagate("networking.k8s.io/v1", "Ingress", ingresses)
}

fn propagate(api_version: &str, kind: &str, layouts: Vec<Layout>) -> Vec<Layout> {
    let statuses = [FIRST, SECOND].map(|address| json!({"loadBalancer": {"ingress": [{"ip": address}]}}));
    let binding = binding(api_version, kind, "web", &statuses);
    layouts.into_iter().map(|one| Layout { in_host: vec![one.in_members[0].clone(), binding.clone()], ..one }).collect()
}

/// A binding with the statuses in `ohio` and `paris`.
pub(super) fn binding(api_version: &str, kind: &str, name: &str, [ohio, paris]: &[Value; 2]) -> String {
    json!({"apiVersion": "work.karmada.io/v1alpha2", "kind": "ResourceBinding",
        "metadata": {"name": format!("{name}-{}", kind.to_lowercase()), "namespace": "shop"},
        "spec": {"resource": {"apiVersion": api_version, "kind": kind, "name": name},
            "clusters": [{"name": "ohio"}, {"name": "paris"}]},
        "status": {"aggregatedStatus": [{"clusterName": "ohio", "applied": true, "status": ohio},
            {"clusterName": "paris", "applied": true, "status": paris}]}})
    .to_string()
}
