//! For each discovery source, the smallest set of Kubernetes objects that produces a DNS name.

use mcdns_model::discovery::SourceKind;
use support::api_server::Resource;

/// The manifests for one source. The tests replace the placeholders `NAME` and `ADDRESS` in them.
pub(super) struct Fixture {
    pub(super) source: SourceKind,
    /// The DNS suffix after `NAME`.
    pub(super) suffix: &'static str,
    /// The resource of the main object `shop/NAME`, into which faults are injected. Deleting that object removes the
    /// name.
    pub(super) resource: Resource,
    /// Whether the main object is in the host.
    pub(super) is_in_host: bool,
    /// A top-level field of the main object that the source parses.
    pub(super) parsed_field: &'static str,
    /// Further CRDs that the objects need.
    pub(super) other_resources: &'static [Resource],
    pub(super) in_host: &'static [&'static str],
    /// The objects in the member `ohio`.
    pub(super) in_member: &'static [&'static str],
}

const fn resource(api_version: &'static str, kind: &'static str, plural: &'static str) -> Resource {
    Resource { api_version, kind, plural }
}

const SERVICE: &str = "{apiVersion: v1, kind: Service,
    metadata: {name: NAME, namespace: shop, labels: {mcdns.io/publish: 'true'}},
    spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: ADDRESS}]}}}";
const SLICE: &str = "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
    metadata: {name: NAME-1, namespace: shop, labels: {kubernetes.io/service-name: NAME, mcdns.io/publish: 'true'}},
    endpoints: [{addresses: [10.0.0.1]}]}";

pub(super) const LABELS: Fixture = Fixture {
    source: SourceKind::Labels,
    suffix: "shop.galactic.svc.example.com",
    resource: resource("v1", "Service", "services"),
    is_in_host: false,
    parsed_field: "status",
    other_resources: &[],
    in_host: &[],
    in_member: &[SERVICE, SLICE],
};

pub(super) const ANNOTATIONS: Fixture = Fixture {
    source: SourceKind::Annotations,
    suffix: "example.com",
    resource: resource("networking.k8s.io/v1", "Ingress", "ingresses"),
    in_member: &["{apiVersion: networking.k8s.io/v1, kind: Ingress,
        metadata: {name: NAME, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: NAME.example.com}},
        status: {loadBalancer: {ingress: [{ip: ADDRESS}]}}}"],
    ..LABELS
};

pub(super) const ANNOTATED_SERVICE: Fixture = Fixture {
    resource: LABELS.resource,
    in_member: &[
        SLICE,
        "{apiVersion: v1, kind: Service,
          metadata: {name: NAME, namespace: shop, annotations: {external-dns.kubernetes.io/hostname: NAME.example.com}},
          spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: ADDRESS}]}}}",
    ],
    ..ANNOTATIONS
};

pub(super) const GATEWAY_ROUTES: Fixture = Fixture {
    source: SourceKind::GatewayRoutes,
    suffix: "example.com",
    resource: resource("gateway.networking.k8s.io/v1", "HTTPRoute", "httproutes"),
    other_resources: &[resource("gateway.networking.k8s.io/v1", "Gateway", "gateways")],
    in_member: &[
        SLICE,
        "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge, namespace: shop},
          spec: {gatewayClassName: any, listeners: [{name: http, port: 80, protocol: HTTP}]},
          status: {addresses: [{value: ADDRESS}], conditions: [{type: Programmed, status: 'True'}]}}",
        "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: NAME, namespace: shop},
          spec: {hostnames: [NAME.example.com], parentRefs: [{name: edge}], rules: [{backendRefs: [{name: NAME}]}]},
          status: {parents: [{parentRef: {name: edge}, conditions: [{type: Accepted, status: 'True'}]}]}}",
    ],
    ..LABELS
};

pub(super) const ISTIO: Fixture = Fixture {
    source: SourceKind::Istio,
    resource: resource("networking.istio.io/v1beta1", "VirtualService", "virtualservices"),
    parsed_field: "spec",
    other_resources: &[resource("networking.istio.io/v1beta1", "Gateway", "gateways")],
    in_member: &[
        SLICE,
        "{apiVersion: v1, kind: Service, metadata: {name: NAME, namespace: shop},
          spec: {type: LoadBalancer, selector: {istio: NAME}}, status: {loadBalancer: {ingress: [{ip: ADDRESS}]}}}",
        "{apiVersion: networking.istio.io/v1beta1, kind: Gateway, metadata: {name: NAME, namespace: shop},
          spec: {selector: {istio: NAME}, servers: [{hosts: ['*']}]}}",
        "{apiVersion: networking.istio.io/v1beta1, kind: VirtualService, metadata: {name: NAME, namespace: shop},
          spec: {hosts: [NAME.example.com], gateways: [NAME], http: [{route: [{destination: {host: NAME}}]}]}}",
    ],
    ..ANNOTATIONS
};

pub(super) const OPENSHIFT: Fixture = Fixture {
    source: SourceKind::OpenShiftRoutes,
    resource: resource("route.openshift.io/v1", "Route", "routes"),
    in_member: &[
        SLICE,
        "{apiVersion: route.openshift.io/v1, kind: Route, metadata: {name: NAME, namespace: shop},
          spec: {to: {name: NAME}}, status: {ingress: [{host: NAME.example.com, routerCanonicalHostname: ADDRESS,
            conditions: [{type: Admitted, status: 'True'}]}]}}",
    ],
    ..ANNOTATIONS
};

pub(super) const TRAEFIK: Fixture = Fixture {
    source: SourceKind::Traefik,
    resource: resource("traefik.io/v1alpha1", "IngressRoute", "ingressroutes"),
    parsed_field: "spec",
    in_member: &[
        SLICE,
        "{apiVersion: traefik.io/v1alpha1, kind: IngressRoute,
        metadata: {name: NAME, namespace: shop, annotations: {external-dns.kubernetes.io/target: ADDRESS}},
        spec: {routes: [{match: 'Host(`NAME.example.com`)', services: [{name: NAME}]}]}}",
    ],
    ..ANNOTATIONS
};

/// Uses ServiceExport `v1alpha1` rather than `v1beta1`, because that is the version that Karmada installs.
pub(super) const SERVICE_EXPORTS: Fixture = Fixture {
    source: SourceKind::ServiceExports,
    resource: resource("multicluster.x-k8s.io/v1alpha1", "ServiceExport", "serviceexports"),
    in_member: &[
        SERVICE,
        SLICE,
        "{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceExport, metadata: {name: NAME, namespace: shop}}",
    ],
    ..LABELS
};

pub(super) const CLUSTER_SET: Fixture = Fixture {
    source: SourceKind::ClusterSet,
    suffix: "shop.svc.clusterset.local",
    resource: resource("multicluster.x-k8s.io/v1beta1", "ServiceImport", "serviceimports"),
    parsed_field: "spec",
    in_member: &["{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceImport,
        metadata: {name: NAME, namespace: shop}, spec: {type: ClusterSetIP, ips: [ADDRESS]}}"],
    ..LABELS
};

pub(super) const FLOMESH: Fixture = Fixture {
    source: SourceKind::Flomesh,
    resource: resource("flomesh.io/v1alpha1", "ServiceExport", "serviceexports"),
    other_resources: &[resource("flomesh.io/v1alpha1", "Cluster", "clusters")],
    in_host: &["{apiVersion: flomesh.io/v1alpha1, kind: Cluster, metadata: {name: ohio},
        spec: {gatewayHost: ADDRESS}, status: {conditions: [{type: Managed, status: 'True'}]}}"],
    in_member: &[
        SLICE,
        "{apiVersion: flomesh.io/v1alpha1, kind: ServiceExport, metadata: {name: NAME, namespace: shop},
          spec: {rules: [{portNumber: 80, path: /}]}, status: {conditions: [{type: Valid, status: 'True'}]}}",
    ],
    ..LABELS
};

/// The host is the Karmada API server.
pub(super) const KARMADA: Fixture = Fixture {
    source: SourceKind::Karmada,
    resource: resource("work.karmada.io/v1alpha2", "ResourceBinding", "resourcebindings"),
    is_in_host: true,
    other_resources: &[resource("cluster.karmada.io/v1alpha1", "Cluster", "clusters")],
    in_host: &[
        "{apiVersion: cluster.karmada.io/v1alpha1, kind: Cluster, metadata: {name: lima},
          spec: {syncMode: Pull}, status: {conditions: [{type: Ready, status: 'True'}]}}",
        "{apiVersion: work.karmada.io/v1alpha2, kind: ResourceBinding, metadata: {name: NAME, namespace: shop},
          spec: {resource: {apiVersion: v1, kind: Service, namespace: shop, name: NAME}, clusters: [{name: lima}]},
          status: {aggregatedStatus: [{clusterName: lima, applied: true, status: {loadBalancer: {ingress: [{ip: ADDRESS}]}}}]}}",
    ],
    in_member: &[],
    ..LABELS
};

/// The Pods behind `shop/web`, none of them ready: as a member has them, and as Karmada reports them.
pub(super) const UNREADY_SLICE: &str = "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
    metadata: {name: web-1, namespace: shop, labels: {kubernetes.io/service-name: web}},
    endpoints: [{addresses: [10.0.0.1], conditions: {ready: false}}, {addresses: [10.0.0.2], conditions: {ready: false}}]}";
pub(super) const UNREADY_BINDING: &str = "{apiVersion: work.karmada.io/v1alpha2, kind: ResourceBinding,
    metadata: {name: web-pods, namespace: shop},
    spec: {resource: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: web}, clusters: [{name: lima}]},
    status: {aggregatedStatus: [{clusterName: lima, applied: true, status: {replicas: 2}}]}}";
