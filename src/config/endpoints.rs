//! `dnsEndpoints`: in which API groups DNSEndpoints are written, and from which those of others are read.

use super::{
    layers::{Layers, Setting},
    parse::{self, Misfit},
};

/// The group that is always read, and written in where nothing is said.
pub(super) const OWN_GROUP: &str = "multiclusterdns.kubefed.io";

/// Groups that have a kind DNSEndpoint. Nothing could be written in any other, and what stands in a known one would seem
/// to be wanted no more.
const GROUPS: [(&str, &str); 2] = [(OWN_GROUP, OWN_GROUP), ("externaldns.k8s.io", "externaldns.k8s.io")];

/// `groups` and `read`.
pub(super) fn read(layers: &mut Layers<'_>) -> (Setting<Vec<String>>, Setting<Vec<String>>) {
    const WRITTEN: &str = "dnsEndpoints.groups";
    let faults = layers.findings.len();
    let groups = list(layers, WRITTEN, vec![OWN_GROUP.to_owned()]);
    if groups.value.is_empty() && layers.findings.len() == faults {
        let help = format!("name a group, such as {OWN_GROUP}, or take the setting out");
        layers.refuse(WRITTEN, &groups.origin, Misfit::new("is empty", help));
    }
    (groups, list(layers, "dnsEndpoints.read", Vec::new()))
}

fn list(layers: &mut Layers<'_>, path: &str, default: Vec<String>) -> Setting<Vec<String>> {
    let group = |text: &str| parse::word(text, &GROUPS).map(ToOwned::to_owned);
    layers.values(
        path,
        None,
        default,
        group,
        |layers, file, node, path| Some(layers.parse_node(file, node, path, group)?.value),
        Clone::clone,
    )
}
