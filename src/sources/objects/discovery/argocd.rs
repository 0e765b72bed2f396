//! Parses the cluster Secrets of Argo CD into member clusters. The key `config`, which holds the credentials, is not
//! read here.

use data_encoding::BASE64;
use mcdns_model::{
    ClusterFact, Condition, ConditionStatus, LabelOperator, LabelRequirement, LabelSelector, Resource, ResourceKind,
    check::shorten,
    discovery::{CLUSTER_NAME_LABEL, DiscoveryOptions},
};
use serde_json::Value;

use crate::objects::{
    Location, ResourceType,
    field::FieldError,
    kinds::discovery_row,
    kubefed,
    parser::{Input, Parsed},
};

pub(super) static RESOURCE_TYPES: &[ResourceType] = &[ResourceType {
    location: Location::Host,
    ..discovery_row(ResourceKind::ArgoCluster, "argocd-cluster", "secrets", &["v1"], cluster, selection)
}];

/// The longest DNS label.
const MAX_NAME: usize = 63;

fn selection(options: &DiscoveryOptions) -> Option<LabelSelector> {
    let (key, values) = ("argocd.argoproj.io/secret-type".to_owned(), vec!["cluster".to_owned()]);
    let requirements = vec![LabelRequirement { key, operator: LabelOperator::In, values }];
    options.inventories.argocd_namespace.is_some().then_some(LabelSelector { requirements })
}

/// Returns the text at a key of a Secret, unless that is missing, empty or not text.
pub(crate) fn secret_text(secret: &Value, key: &str) -> Option<String> {
    let decoded = || String::from_utf8(BASE64.decode(secret["data"][key].as_str()?.as_bytes()).ok()?).ok();
    let text = secret["stringData"][key].as_str().map(str::to_owned).or_else(decoded)?;
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

fn cluster(input: &mut Input<'_>) -> Parsed {
    // Parse into untyped JSON, because serde's type errors would quote secret values.
    let secret: Value = serde_json::from_str(input.body.0).unwrap_or_default();
    if secret_text(&secret, "server").is_none() {
        return Err(FieldError::missing("data.server").help("add the URL of the cluster's API server"));
    }
    let written = input.label(CLUSTER_NAME_LABEL).map(str::to_owned).or_else(|| secret_text(&secret, "name"));
    let written = written.unwrap_or_else(|| input.name.to_owned());
    let name = to_label(&written).ok_or_else(|| {
        FieldError::invalid(
            "data.name",
            format!("`{}` has no letter or digit to name a cluster with", shorten(&written)),
        )
        .help(format!("name the cluster with the label {CLUSTER_NAME_LABEL}"))
    })?;
    let mut fact = ClusterFact {
        // The Secret has no health status, so assume that the cluster is ready. If mcdns contacts the member clusters,
        // its own probes replace this condition.
        ready: Some(Condition { status: ConditionStatus::True, since: None, reason: None }),
        region: input.label("topology.kubernetes.io/region").map(Into::into),
        availability_zones: input.label("topology.kubernetes.io/zone").map(Into::into).into_iter().collect(),
        ..kubefed::cluster_metadata(input)
    };
    fact.labels.insert(CLUSTER_NAME_LABEL.to_owned(), name);
    Ok(Some(Resource::Cluster(fact.into())))
}

/// Converts a cluster name to a DNS label. For an AWS ARN, only the part after the last `/` is used.
fn to_label(name: &str) -> Option<String> {
    let name = if name.starts_with("arn:") { name.rsplit('/').next()? } else { name.trim_start_matches("https://") };
    let mut label = name.to_ascii_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    label.truncate(MAX_NAME);
    Some(label.trim_matches('-').to_owned()).filter(|label| !label.is_empty())
}
