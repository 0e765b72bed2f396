//! The public items of `mcdns_api`.

use jiff::Timestamp;
use mcdns_api::{ClusterCondition, ClusterDns, ClusterReference, ClusterServiceStatus, ClusterSpec, ClusterStatus, Condition, DnsEndpoint, DnsEndpointSpec, Domain, DomainStatus, EndpointItem, FederatedIngress, FederatedService, FederatedServiceStatus, FederatedSpec, IngressDnsRecord, IngressDnsRecordSpec, IngressDnsRecordStatus, Kept, KubeFedCluster, LabelSelector, LabelSelectorRequirement, List, LoadBalancerIngress, LoadBalancerStatus, MemberToken, Metadata, OwnerReference, Placement, ServiceDnsRecord, ServiceDnsRecordSpec, ServiceDnsRecordStatus, Standing, StandingChange, StandingCondition, StandingKey, StandingKind};
use mcdns_api::dns::{DomainRules, NamespaceRule};
use mcdns_api::federation::{Federated, SecretReference, ServiceStatus};
use mcdns_api::meta::ListMetadata;
use mcdns_api::token::{IssuedToken, Validity};
use mcdns_api::traffic::{AddressHealth, Drain, DrainSpec, DrainStatus, ExternalTarget, Failover, HealthCheck, PoolsStatus, Proximity, RecordHealth, RecordPool, RecoveringTier, TargetRef, Tier, TierRange, TrafficPolicySpec, TrafficPolicyStatus, Weights};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde::de::DeserializeOwned;
use serde_json::Value;
use smol_str::SmolStr;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;
use crate::is;

fn construct_cluster_condition(last_probe_time: Option<String>, last_transition_time: Option<String>, message: String, reason: String, status: String, kind: String) -> ClusterCondition { ClusterCondition { last_probe_time, last_transition_time, message, reason, status, kind } }
implements!(ClusterCondition: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_cluster_dns(cluster: String, load_balancer: LoadBalancerStatus, region: String, availability_zones: Vec<String>) -> ClusterDns { ClusterDns { cluster, load_balancer, region, availability_zones } }
implements!(ClusterDns: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_cluster_reference(name: String) -> ClusterReference { ClusterReference { name } }
implements!(ClusterReference: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_cluster_service_status(cluster_name: String, status: ServiceStatus) -> ClusterServiceStatus { ClusterServiceStatus { cluster_name, status } }
implements!(ClusterServiceStatus: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_cluster_spec(api_endpoint: String, ca_bundle: String, disabled_tls_validations: Vec<String>, secret_ref: SecretReference) -> ClusterSpec { ClusterSpec { api_endpoint, ca_bundle, disabled_tls_validations, secret_ref } }
implements!(ClusterSpec: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_cluster_status(conditions: Vec<ClusterCondition>, region: Option<String>, availability_zones: Vec<String>) -> ClusterStatus { ClusterStatus { conditions, region, availability_zones } }
implements!(ClusterStatus: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_condition(last_transition_time: Option<String>, message: String, observed_generation: Option<i64>, reason: String, status: String, kind: String) -> Condition { Condition { last_transition_time, message, observed_generation, reason, status, kind } }
implements!(Condition: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_dns_endpoint(api_version: Cow<'static, str>, kind: Cow<'static, str>, metadata: Metadata, spec: DnsEndpointSpec) -> DnsEndpoint { DnsEndpoint { api_version, kind, metadata, spec } }
const _: fn(Metadata, Vec<EndpointItem>) -> DnsEndpoint = DnsEndpoint::new;
implements!(DnsEndpoint: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_dns_endpoint_spec(endpoints: Vec<EndpointItem>) -> DnsEndpointSpec { DnsEndpointSpec { endpoints } }
implements!(DnsEndpointSpec: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_domain(allowed_namespaces: Option<Vec<String>>, api_version: Cow<'static, str>, domain: String, kind: Cow<'static, str>, metadata: Metadata, name_server: String, status: Option<DomainStatus>) -> Domain { Domain { allowed_namespaces, api_version, domain, kind, metadata, name_server, status } }
implements!(Domain: Clone + Debug + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_domain_status(conditions: Vec<Condition>) -> DomainStatus { DomainStatus { conditions } }
implements!(DomainStatus: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_endpoint_item(dns_name: String, labels: BTreeMap<String, String>, record_ttl: i64, record_type: String, targets: Vec<String>) -> EndpointItem { EndpointItem { dns_name, labels, record_ttl, record_type, targets } }
implements!(EndpointItem: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

const _: &str = mcdns_api::FIELD_MANAGER;
fn same_federated_ingress(x: &FederatedIngress) { is::<Federated>(x); }
fn same_federated_service(x: &FederatedService) { is::<Federated>(x); }

fn construct_federated_service_status(api_version: Cow<'static, str>, cluster_status: Vec<ClusterServiceStatus>, kind: Cow<'static, str>, metadata: Metadata) -> FederatedServiceStatus { FederatedServiceStatus { api_version, cluster_status, kind, metadata } }
implements!(FederatedServiceStatus: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_federated_spec(overrides: Vec<Value>, placement: Option<Placement>, template: Option<Value>) -> FederatedSpec { FederatedSpec { overrides, placement, template } }
implements!(FederatedSpec: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_ingress_dns_record(api_version: Cow<'static, str>, kind: Cow<'static, str>, metadata: Metadata, spec: IngressDnsRecordSpec, status: Option<IngressDnsRecordStatus>) -> IngressDnsRecord { IngressDnsRecord { api_version, kind, metadata, spec, status } }
const _: fn(Metadata, IngressDnsRecordSpec) -> IngressDnsRecord = IngressDnsRecord::new;
implements!(IngressDnsRecord: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_ingress_dns_record_spec(hosts: Vec<String>, record_ttl: i64) -> IngressDnsRecordSpec { IngressDnsRecordSpec { hosts, record_ttl } }
implements!(IngressDnsRecordSpec: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_ingress_dns_record_status(conditions: Vec<Condition>, dns: Vec<ClusterDns>) -> IngressDnsRecordStatus { IngressDnsRecordStatus { conditions, dns } }
implements!(IngressDnsRecordStatus: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_kept(conditions: Vec<StandingCondition>, region: Option<String>, availability_zones: Vec<String>, published: Option<String>) -> Kept { Kept { conditions, region, availability_zones, published } }
implements!(Kept: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_kube_fed_cluster(api_version: Cow<'static, str>, kind: Cow<'static, str>, metadata: Metadata, spec: ClusterSpec, status: Option<ClusterStatus>) -> KubeFedCluster { KubeFedCluster { api_version, kind, metadata, spec, status } }
implements!(KubeFedCluster: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_label_selector(match_expressions: Vec<LabelSelectorRequirement>, match_labels: BTreeMap<String, String>) -> LabelSelector { LabelSelector { match_expressions, match_labels } }
implements!(LabelSelector: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_label_selector_requirement(key: String, operator: String, values: Vec<String>) -> LabelSelectorRequirement { LabelSelectorRequirement { key, operator, values } }
implements!(LabelSelectorRequirement: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_list<T>(api_version: Cow<'static, str>, items: Vec<T>, kind: Cow<'static, str>, metadata: ListMetadata) -> List<T> { List { api_version, items, kind, metadata } }
fn call_list_new<T>(a0: Vec<T>) -> List<T> { <List<T>>::new(a0) }
fn traits_list<'r, T>(x: &'r List<T>) -> &'r (impl Send) where T: Send { x }
fn traits_list_2<'r, T>(x: &'r List<T>) -> &'r (impl Sync) where T: Sync { x }
fn traits_list_3<'r, T: Debug>(x: &'r List<T>) -> &'r (impl Debug) { x }
fn traits_list_4<'r, T: Clone>(x: &'r List<T>) -> &'r (impl Clone) { x }
fn traits_list_5<'r, T: PartialEq>(x: &'r List<T>) -> &'r (impl PartialEq) { x }
fn traits_list_6<'r, T: Eq>(x: &'r List<T>) -> &'r (impl Eq) { x }
fn traits_list_7<'r, T>(x: &'r List<T>) -> &'r (impl Serialize) where T: Serialize { x }
fn traits_list_8<'r, 'de, T>(x: &'r List<T>) -> &'r (impl Deserialize<'de>) where T: Deserialize<'de> { x }

fn construct_load_balancer_ingress(hostname: String, ip: String) -> LoadBalancerIngress { LoadBalancerIngress { hostname, ip } }
implements!(LoadBalancerIngress: Clone + Debug + Default + DeserializeOwned + Eq + Hash + JsonSchema + Ord + PartialEq + PartialOrd + Send + Serialize + Sync);

fn construct_load_balancer_status(ingress: Vec<LoadBalancerIngress>) -> LoadBalancerStatus { LoadBalancerStatus { ingress } }
implements!(LoadBalancerStatus: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn fields_member_token(x: &MemberToken) { is::<String>(&x.account_namespace); is::<String>(&x.account_name); is::<Timestamp>(&x.expires); }
const _: fn(&Value) -> Result<Option<MemberToken>, &'static str> = MemberToken::of_secret;
const _: fn(&MemberToken) -> Timestamp = MemberToken::due;
const _: fn(&MemberToken) -> Timestamp = MemberToken::overdue;
const _: fn(&MemberToken, Timestamp) -> bool = MemberToken::has_run_out;
const _: fn(&MemberToken) -> Value = MemberToken::request;
const _: fn(&MemberToken, &Value) -> Result<IssuedToken, &'static str> = MemberToken::next;
implements!(MemberToken: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_metadata(annotations: BTreeMap<String, String>, creation_timestamp: Option<String>, generation: Option<i64>, labels: BTreeMap<String, String>, name: String, namespace: String, owner_references: Vec<OwnerReference>, resource_version: Option<String>, uid: Option<String>) -> Metadata { Metadata { annotations, creation_timestamp, generation, labels, name, namespace, owner_references, resource_version, uid } }
fn call_metadata_named(a0: impl Into<String>, a1: impl Into<String>) -> Metadata { Metadata::named(a0, a1) }
implements!(Metadata: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_owner_reference(api_version: String, block_owner_deletion: Option<bool>, controller: Option<bool>, kind: String, name: String, uid: String) -> OwnerReference { OwnerReference { api_version, block_owner_deletion, controller, kind, name, uid } }
implements!(OwnerReference: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_placement(cluster_selector: Option<LabelSelector>, clusters: Option<Vec<ClusterReference>>) -> Placement { Placement { cluster_selector, clusters } }
implements!(Placement: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_service_dns_record(api_version: Cow<'static, str>, kind: Cow<'static, str>, metadata: Metadata, spec: ServiceDnsRecordSpec, status: Option<ServiceDnsRecordStatus>) -> ServiceDnsRecord { ServiceDnsRecord { api_version, kind, metadata, spec, status } }
const _: fn(Metadata, ServiceDnsRecordSpec) -> ServiceDnsRecord = ServiceDnsRecord::new;
implements!(ServiceDnsRecord: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_service_dns_record_spec(allow_service_without_endpoints: bool, dns_prefix: String, domain_ref: String, external_name: String, record_ttl: i64) -> ServiceDnsRecordSpec { ServiceDnsRecordSpec { allow_service_without_endpoints, dns_prefix, domain_ref, external_name, record_ttl } }
implements!(ServiceDnsRecordSpec: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_service_dns_record_status(conditions: Vec<Condition>, dns: Vec<ClusterDns>, domain: String) -> ServiceDnsRecordStatus { ServiceDnsRecordStatus { conditions, dns, domain } }
implements!(ServiceDnsRecordStatus: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_standing(uid: String, resource_version: SmolStr, owners: Vec<OwnerReference>, is_going: bool, digest: u64, manager: Option<SmolStr>, kept: Kept) -> Standing { Standing { uid, resource_version, owners, is_going, digest, manager, kept } }
const _: fn(StandingKind, &Value) -> Standing = Standing::of;
const _: fn(&Standing) -> bool = Standing::is_ours_without_owner;
implements!(Standing: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_standing_change(key: StandingKey, standing: Option<Standing>) -> StandingChange { StandingChange { key, standing } }
implements!(StandingChange: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_standing_condition(kind: SmolStr, status: SmolStr, reason: SmolStr, since: Option<SmolStr>) -> StandingCondition { StandingCondition { kind, status, reason, since } }
implements!(StandingCondition: Clone + Debug + Eq + PartialEq + Send + Sync);

fn construct_standing_key(kind: StandingKind, namespace: String, name: String) -> StandingKey { StandingKey { kind, namespace, name } }
implements!(StandingKey: Clone + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

fn match_standing_kind(this: &StandingKind) { match this { StandingKind::ServiceRecordStatus | StandingKind::IngressRecordStatus | StandingKind::Endpoint | StandingKind::ExternalDnsEndpoint | StandingKind::ClusterStatus | StandingKind::DomainAnnotations | StandingKind::DomainStatus => {} } }
const _: [StandingKind; 7] = StandingKind::ALL;
const _: fn(StandingKind) -> bool = StandingKind::is_record_status;
const _: fn(StandingKind) -> bool = StandingKind::is_endpoint;
implements!(StandingKind: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync);

use mcdns_api::crd as _;
use mcdns_api::dns as _;
use mcdns_api::federation as _;
const _: fn(&str) -> bool = mcdns_api::has_valid_port;
use mcdns_api::meta as _;
use mcdns_api::standing as _;
use mcdns_api::token as _;
use mcdns_api::traffic as _;
const _: u32 = mcdns_api::crd::VERSION;
const _: &str = mcdns_api::crd::VERSION_ANNOTATION;
const _: fn() -> Vec<Value> = mcdns_api::crd::crds;
const _: fn(&Value) -> bool = mcdns_api::crd::may_replace;
const _: &str = mcdns_api::dns::API_VERSION;
fn same_cluster_dns(x: &mcdns_api::dns::ClusterDns) { is::<ClusterDns>(x); }
fn same_dns_endpoint(x: &mcdns_api::dns::DnsEndpoint) { is::<DnsEndpoint>(x); }
fn same_dns_endpoint_spec(x: &mcdns_api::dns::DnsEndpointSpec) { is::<DnsEndpointSpec>(x); }
fn same_domain(x: &mcdns_api::dns::Domain) { is::<Domain>(x); }

fn construct_domain_rules(namespace_rules: Option<Vec<NamespaceRule>>, reserve_service_names: bool) -> DomainRules { DomainRules { namespace_rules, reserve_service_names } }
implements!(DomainRules: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn same_domain_status(x: &mcdns_api::dns::DomainStatus) { is::<DomainStatus>(x); }
fn same_endpoint_item(x: &mcdns_api::dns::EndpointItem) { is::<EndpointItem>(x); }
fn same_ingress_dns_record(x: &mcdns_api::dns::IngressDnsRecord) { is::<IngressDnsRecord>(x); }
fn same_ingress_dns_record_spec(x: &mcdns_api::dns::IngressDnsRecordSpec) { is::<IngressDnsRecordSpec>(x); }
fn same_ingress_dns_record_status(x: &mcdns_api::dns::IngressDnsRecordStatus) { is::<IngressDnsRecordStatus>(x); }

fn construct_namespace_rule(names: Vec<String>, namespace: String) -> NamespaceRule { NamespaceRule { names, namespace } }
implements!(NamespaceRule: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn same_service_dns_record(x: &mcdns_api::dns::ServiceDnsRecord) { is::<ServiceDnsRecord>(x); }
fn same_service_dns_record_spec(x: &mcdns_api::dns::ServiceDnsRecordSpec) { is::<ServiceDnsRecordSpec>(x); }
fn same_service_dns_record_status(x: &mcdns_api::dns::ServiceDnsRecordStatus) { is::<ServiceDnsRecordStatus>(x); }
fn same_cluster_condition(x: &mcdns_api::federation::ClusterCondition) { is::<ClusterCondition>(x); }
fn same_cluster_reference(x: &mcdns_api::federation::ClusterReference) { is::<ClusterReference>(x); }
fn same_cluster_service_status(x: &mcdns_api::federation::ClusterServiceStatus) { is::<ClusterServiceStatus>(x); }
fn same_cluster_spec(x: &mcdns_api::federation::ClusterSpec) { is::<ClusterSpec>(x); }
fn same_cluster_status(x: &mcdns_api::federation::ClusterStatus) { is::<ClusterStatus>(x); }

fn construct_federated(api_version: Cow<'static, str>, kind: Cow<'static, str>, metadata: Metadata, spec: FederatedSpec) -> Federated { Federated { api_version, kind, metadata, spec } }
implements!(Federated: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn same_federated_ingress_2(x: &mcdns_api::federation::FederatedIngress) { is::<Federated>(x); }
fn same_federated_service_2(x: &mcdns_api::federation::FederatedService) { is::<Federated>(x); }
fn same_federated_service_status(x: &mcdns_api::federation::FederatedServiceStatus) { is::<FederatedServiceStatus>(x); }
fn same_federated_spec(x: &mcdns_api::federation::FederatedSpec) { is::<FederatedSpec>(x); }
fn same_kube_fed_cluster(x: &mcdns_api::federation::KubeFedCluster) { is::<KubeFedCluster>(x); }
fn same_label_selector(x: &mcdns_api::federation::LabelSelector) { is::<LabelSelector>(x); }
fn same_label_selector_requirement(x: &mcdns_api::federation::LabelSelectorRequirement) { is::<LabelSelectorRequirement>(x); }
fn same_placement(x: &mcdns_api::federation::Placement) { is::<Placement>(x); }

fn construct_secret_reference(name: String) -> SecretReference { SecretReference { name } }
implements!(SecretReference: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_service_status(load_balancer: LoadBalancerStatus) -> ServiceStatus { ServiceStatus { load_balancer } }
implements!(ServiceStatus: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

const _: fn(&str) -> bool = mcdns_api::federation::has_valid_port;
fn same_condition(x: &mcdns_api::meta::Condition) { is::<Condition>(x); }
fn same_list<T>(x: &mcdns_api::meta::List<T>) { is::<List<T>>(x); }

fn construct_list_metadata(resource_version: String) -> ListMetadata { ListMetadata { resource_version } }
implements!(ListMetadata: Clone + Debug + Default + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn same_load_balancer_ingress(x: &mcdns_api::meta::LoadBalancerIngress) { is::<LoadBalancerIngress>(x); }
fn same_load_balancer_status(x: &mcdns_api::meta::LoadBalancerStatus) { is::<LoadBalancerStatus>(x); }
fn same_metadata(x: &mcdns_api::meta::Metadata) { is::<Metadata>(x); }
fn same_owner_reference(x: &mcdns_api::meta::OwnerReference) { is::<OwnerReference>(x); }
const _: &str = mcdns_api::standing::FIELD_MANAGER;
fn same_kept(x: &mcdns_api::standing::Kept) { is::<Kept>(x); }
const _: &str = mcdns_api::standing::PUBLISHED_ANNOTATION;
fn same_standing(x: &mcdns_api::standing::Standing) { is::<Standing>(x); }
fn same_standing_change(x: &mcdns_api::standing::StandingChange) { is::<StandingChange>(x); }
fn same_standing_condition(x: &mcdns_api::standing::StandingCondition) { is::<StandingCondition>(x); }
fn same_standing_key(x: &mcdns_api::standing::StandingKey) { is::<StandingKey>(x); }
fn same_standing_kind(x: &mcdns_api::standing::StandingKind) { is::<StandingKind>(x); }
const _: fn(&Value) -> u64 = mcdns_api::standing::digest;
const _: fn(StandingKind, &Value) -> Value = mcdns_api::standing::part;
const _: &str = mcdns_api::token::EXPIRES_ANNOTATION;

fn fields_issued_token(x: &IssuedToken) { is::<Timestamp>(&x.expires); }
const _: fn(&IssuedToken, &mut Value) = IssuedToken::put_into;
implements!(IssuedToken: Send + Sync);

fn same_member_token(x: &mcdns_api::token::MemberToken) { is::<MemberToken>(x); }
const _: &str = mcdns_api::token::NEVER_EXPIRES;
const _: &str = mcdns_api::token::SERVICE_ACCOUNT_ANNOTATION;

fn construct_validity(expires: Timestamp, lifetime: i64) -> Validity { Validity { expires, lifetime } }
const _: fn(&Value) -> Option<Validity> = Validity::of_secret;
implements!(Validity: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

const _: &str = mcdns_api::traffic::API_VERSION;

fn construct_address_health(address: String, verdict: String) -> AddressHealth { AddressHealth { address, verdict } }
implements!(AddressHealth: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_address_health<'r, 'de>(x: &'r AddressHealth) -> &'r (impl Deserialize<'de>) where AddressHealth: Default { x }

fn construct_drain(api_version: Cow<'static, str>, kind: Cow<'static, str>, metadata: Metadata, spec: DrainSpec, status: Option<DrainStatus>) -> Drain { Drain { api_version, kind, metadata, spec, status } }
const _: fn(Metadata, DrainSpec) -> Drain = Drain::new;
implements!(Drain: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync);

fn construct_drain_spec(cluster: String, namespaces: Vec<String>, over: Option<String>, records: Vec<String>, to: Option<String>, ttl: Option<i64>) -> DrainSpec { DrainSpec { cluster, namespaces, over, records, to, ttl } }
implements!(DrainSpec: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_drain_spec<'r, 'de>(x: &'r DrainSpec) -> &'r (impl Deserialize<'de>) where DrainSpec: Default { x }

fn construct_drain_status(answer_expiry_time: Option<String>, blocked_names: Vec<String>, cluster: Option<String>, conditions: Vec<Condition>, move_end_time: Option<String>, move_start_time: Option<String>, observed_generation: Option<i64>, percent: Option<i64>, phase: Option<String>, start_time: Option<String>, ttl_expiry_time: Option<String>) -> DrainStatus { DrainStatus { answer_expiry_time, blocked_names, cluster, conditions, move_end_time, move_start_time, observed_generation, percent, phase, start_time, ttl_expiry_time } }
implements!(DrainStatus: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_drain_status<'r, 'de>(x: &'r DrainStatus) -> &'r (impl Deserialize<'de>) where DrainStatus: Default { x }

fn construct_external_target(addresses: Vec<String>, availability_zone: Option<String>, name: String, region: Option<String>, weight: Option<i64>) -> ExternalTarget { ExternalTarget { addresses, availability_zone, name, region, weight } }
implements!(ExternalTarget: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_external_target<'r, 'de>(x: &'r ExternalTarget) -> &'r (impl Deserialize<'de>) where ExternalTarget: Default { x }

fn construct_failover(failback_delay: Option<String>, min_healthy_percent: Option<i64>, tiers: Vec<Tier>) -> Failover { Failover { failback_delay, min_healthy_percent, tiers } }
implements!(Failover: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_failover<'r, 'de>(x: &'r Failover) -> &'r (impl Deserialize<'de>) where Failover: Default { x }

fn construct_health_check(ca: Option<String>, expected_statuses: Option<Value>, failure_threshold: Option<i64>, host: Option<String>, insecure_skip_verify: Option<bool>, interval: Option<String>, max_stale: Option<String>, path: Option<String>, port: Option<i64>, protocol: Option<String>, service: Option<String>, success_threshold: Option<i64>, timeout: Option<String>, tls: Option<bool>) -> HealthCheck { HealthCheck { ca, expected_statuses, failure_threshold, host, insecure_skip_verify, interval, max_stale, path, port, protocol, service, success_threshold, timeout, tls } }
implements!(HealthCheck: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_health_check<'r, 'de>(x: &'r HealthCheck) -> &'r (impl Deserialize<'de>) where HealthCheck: Default { x }

fn construct_pools_status(pools: Vec<RecordPool>) -> PoolsStatus { PoolsStatus { pools } }
implements!(PoolsStatus: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_pools_status<'r, 'de>(x: &'r PoolsStatus) -> &'r (impl Deserialize<'de>) where PoolsStatus: Default { x }

fn construct_proximity() -> Proximity { Proximity {  } }
implements!(Proximity: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_record_health(active_pools: Vec<String>, active_tiers: Option<TierRange>, addresses: Vec<AddressHealth>, failed_tiers: Vec<i64>, host: Option<String>, kind: String, name: String, recovering_tiers: Vec<RecoveringTier>) -> RecordHealth { RecordHealth { active_pools, active_tiers, addresses, failed_tiers, host, kind, name, recovering_tiers } }
implements!(RecordHealth: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_record_health<'r, 'de>(x: &'r RecordHealth) -> &'r (impl Deserialize<'de>) where RecordHealth: Default { x }

fn construct_record_pool(cluster: String, load_balancer: LoadBalancerStatus, ready_endpoints: Option<i64>, ready_endpoints_by_host: BTreeMap<String, i64>) -> RecordPool { RecordPool { cluster, load_balancer, ready_endpoints, ready_endpoints_by_host } }
implements!(RecordPool: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_record_pool<'r, 'de>(x: &'r RecordPool) -> &'r (impl Deserialize<'de>) where RecordPool: Default { x }

fn construct_recovering_tier(tier: i64, until: String) -> RecoveringTier { RecoveringTier { tier, until } }
implements!(RecoveringTier: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_recovering_tier<'r, 'de>(x: &'r RecoveringTier) -> &'r (impl Deserialize<'de>) where RecoveringTier: Default { x }

fn construct_target_ref(kind: String, name: String) -> TargetRef { TargetRef { kind, name } }
implements!(TargetRef: Clone + Debug + Default + DeserializeOwned + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);

fn construct_tier(cluster_selector: Option<LabelSelector>, clusters: Vec<String>, regions: Vec<String>) -> Tier { Tier { cluster_selector, clusters, regions } }
implements!(Tier: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_tier<'r, 'de>(x: &'r Tier) -> &'r (impl Deserialize<'de>) where Tier: Default { x }

fn construct_tier_range(first: i64, last: i64) -> TierRange { TierRange { first, last } }
implements!(TierRange: Clone + Copy + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_tier_range<'r, 'de>(x: &'r TierRange) -> &'r (impl Deserialize<'de>) where TierRange: Default { x }

fn construct_traffic_policy_spec(affinity: Option<String>, external_targets: Vec<ExternalTarget>, failover: Option<Failover>, health_check: Option<HealthCheck>, max_addresses: Option<i64>, proximity: Option<Proximity>, target_refs: Vec<TargetRef>, weights: Option<Weights>) -> TrafficPolicySpec { TrafficPolicySpec { affinity, external_targets, failover, health_check, max_addresses, proximity, target_refs, weights } }
implements!(TrafficPolicySpec: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_traffic_policy_spec<'r, 'de>(x: &'r TrafficPolicySpec) -> &'r (impl Deserialize<'de>) where TrafficPolicySpec: Default { x }

fn construct_traffic_policy_status(conditions: Vec<Condition>, observed_generation: Option<i64>, records: Vec<RecordHealth>) -> TrafficPolicyStatus { TrafficPolicyStatus { conditions, observed_generation, records } }
implements!(TrafficPolicyStatus: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_traffic_policy_status<'r, 'de>(x: &'r TrafficPolicyStatus) -> &'r (impl Deserialize<'de>) where TrafficPolicyStatus: Default { x }

fn construct_weights(clusters: BTreeMap<String, i64>, from: Option<String>) -> Weights { Weights { clusters, from } }
implements!(Weights: Clone + Debug + Default + Eq + JsonSchema + PartialEq + Send + Serialize + Sync);
fn traits_weights<'r, 'de>(x: &'r Weights) -> &'r (impl Deserialize<'de>) where Weights: Default { x }

const _: fn(i64) -> String = mcdns_api::traffic::format_time;
const _: fn(&str) -> Option<i64> = mcdns_api::traffic::parse_time;
