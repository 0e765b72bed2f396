//! Derives short cluster names from the context names that cloud tools write.

use std::collections::BTreeSet;

use mcdns_model::ClusterName;

/// The maximum length of a name. It leaves room in a DNS label for a suffix such as `-2`.
const MAX_LENGTH: usize = 58;

/// Gives each context a distinct cluster name. Contexts with the same short name get their locations appended.
pub(super) fn assign(contexts: &[&str]) -> Vec<(ClusterName, String)> {
    let short_names: Vec<String> = contexts.iter().map(|context| label(name_and_location(context).0)).collect();
    let mut taken = BTreeSet::new();
    let mut members = Vec::new();
    for (context, short) in contexts.iter().zip(&short_names) {
        let is_ambiguous = short_names.iter().filter(|other| *other == short).count() > 1;
        let base = match name_and_location(context) {
            (name, Some(location)) if is_ambiguous => label(&format!("{name}-{location}")),
            _ => short.clone(),
        };
        let mut name = base.clone();
        for number in 2.. {
            if taken.insert(name.clone()) {
                break;
            }
            name = format!("{base}-{number}");
        }
        members.push((name.into(), (*context).to_owned()));
    }
    members
}

/// Returns the part of a context name that names the cluster, and the region or availability zone if there is one.
fn name_and_location(context: &str) -> (&str, Option<&str>) {
    let fields = |separator| context.split(separator).collect::<Vec<_>>();
    // EKS: arn:aws:eks:REGION:ACCOUNT:cluster/NAME
    if let ["arn", _, "eks", region, _, resource] = fields(':')[..] {
        return (resource.trim_start_matches("cluster/"), Some(region));
    }
    // GKE: gke_PROJECT_LOCATION_NAME
    if let ["gke", _, location, name] = fields('_')[..] {
        return (name, Some(location));
    }
    // OpenShift: NAMESPACE/HOST:PORT/USER
    if let [_, server, _] = fields('/')[..] {
        return (server.split(':').next().unwrap_or(server).trim_start_matches("api-"), None);
    }
    // kubeadm: USER@NAME. eksctl: USER@NAME.REGION.eksctl.io
    let cluster = context.rsplit('@').next().unwrap_or(context);
    match cluster.strip_suffix(".eksctl.io").and_then(|rest| rest.rsplit_once('.')) {
        Some((name, region)) => (name, Some(region)),
        None => (cluster, None),
    }
}

/// Returns the lower-case letters and digits of a text, with a hyphen for each run of other characters.
fn label(text: &str) -> String {
    let parts = text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|part| !part.is_empty());
    let mut label = parts.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    label.truncate(MAX_LENGTH);
    if label.is_empty() { "cluster".to_owned() } else { label.trim_end_matches('-').to_owned() }
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case(&["ohio-1", "kind-Dev_2", "東京"], "ohio-1 kind-dev-2 cluster")]
    #[case(&["arn:aws:eks:us-east-2:111122223333:cluster/Shop", "gke_shop-42_asia-northeast1_tokyo"], "shop tokyo")]
    #[case(&["me@example.com@ohio.us-east-2.eksctl.io", "shop/api-paris-example-com:6443/me"], "ohio paris-example-com")]
    #[case(&["arn:aws:eks:us-east-2:1:cluster/prod", "gke_a_europe-west1_prod"], "prod-us-east-2 prod-europe-west1")]
    #[case(&["a@prod", "b@prod", "prod-2"], "prod prod-2 prod-2-2")]
    fn contexts_get_short_distinct_names(#[case] contexts: &[&str], #[case] expected: &str) {
        let names: Vec<_> = assign(contexts).into_iter().map(|(name, _)| name).collect();
        assert_eq!(names.join(" "), expected);
    }
}
