//! Parses and validates the instances of a Nacos service.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use mcdns_model::{
    check::{Finding, Reason, shorten},
    collections::StableSort as _,
    discovery::NacosInstance,
};
use serde::Deserialize;
use serde_json::Value;

/// The highest weight that Nacos allows.
const MAX_WEIGHT: f64 = 10_000.0;

/// `serviceInfo` of a response.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServiceInfo {
    /// Parsed individually, so that an invalid instance does not affect the others.
    hosts: Vec<Value>,
    #[serde(default)]
    reach_protection_threshold: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Instance {
    ip: String,
    weight: f64,
    healthy: bool,
    enabled: bool,
    cluster_name: Option<Arc<str>>,
    metadata: Option<BTreeMap<String, Value>>,
}

impl ServiceInfo {
    /// Returns the valid instances and the findings.
    pub(super) fn instances(&self) -> (Vec<NacosInstance>, Vec<Finding>) {
        let (mut instances, mut findings) = (Vec::new(), Vec::new());
        for host in &self.hosts {
            match instance(host) {
                Ok(instance) => instances.push(instance),
                Err(problem) => {
                    let message = format!("the instance {} is omitted: {problem}", shorten(&host["ip"].to_string()));
                    let help = "register it with an IP address and a weight from 0 to 10000";
                    findings.push(Finding::new(Reason::InvalidInstance, message).help(help));
                }
            }
        }
        if self.reach_protection_threshold && !instances.is_empty() {
            let message = "it has reached its protection threshold, so Nacos reports unhealthy instances as healthy";
            let help = "repair the instances; a TrafficPolicy with a healthCheck removes those that fail";
            findings.push(Finding::new(Reason::ProtectionThreshold, message).help(help));
        }
        findings.stable_sort();
        (instances, findings)
    }
}

fn instance(host: &Value) -> Result<NacosInstance, String> {
    let instance = Instance::deserialize(host).map_err(|error| shorten(&error.to_string()))?;
    let address: IpAddr = instance.ip.trim_matches(['[', ']']).parse().or(Err("it is not an IP address"))?;
    if !(0.0..=MAX_WEIGHT).contains(&instance.weight) {
        return Err(format!("its weight is {}", instance.weight));
    }
    let is_ready = instance.healthy && instance.enabled && instance.weight > 0.0;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range was checked")]
    let hundredths = (instance.weight * 100.0).round().max(1.0) as u32;
    let metadata = |key: &str| Some(instance.metadata.as_ref()?.get(key)?.as_str()?.into());
    Ok(NacosInstance {
        address: address.to_canonical(),
        weight: if is_ready { hundredths } else { 0 },
        region: metadata("region"),
        availability_zone: metadata("zone"),
        cluster: instance.cluster_name.filter(|name| &**name != "DEFAULT"),
    })
}

#[cfg(test)]
mod tests {
    use mcdns_model::check::FindingCode;
    use serde_json::json;

    use super::*;

    #[test]
    fn an_instance_is_ready_if_it_is_healthy_enabled_and_has_weight() {
        let host = |ip: &str, weight: Value, healthy: bool, enabled: bool| json!({"ip": ip, "weight": weight, "healthy": healthy, "enabled": enabled, "clusterName": "DEFAULT"});
        let hosts = json!([
            {"ip": "[2001:db8::1]", "weight": 0.3, "healthy": true, "enabled": true, "clusterName": "ohio",
             "metadata": {"region": "us", "zone": "us1", "other": null}},
            host("192.0.2.1", json!(0.001), true, true),
            host("192.0.2.2", json!(0), true, true),
            host("192.0.2.3", json!(1), false, true),
            host("192.0.2.4", json!(1), true, false),
            host("192.0.2.5", json!(-1), true, true),
            host("192.0.2.6", json!("1"), true, true),
            host("vm.example.com", json!(1), true, true),
        ]);
        let info = ServiceInfo::deserialize(json!({"hosts": hosts, "reachProtectionThreshold": true})).expect("valid");
        let (instances, findings) = info.instances();
        assert_eq!(instances.iter().map(|instance| instance.weight).collect::<Vec<_>>(), [30, 1, 0, 0, 0]);
        let [first, second] = [0, 1].map(|index| &instances[index]);
        let locations =
            [&first.cluster, &first.region, &first.availability_zone, &second.cluster].map(Option::as_deref);
        assert_eq!(locations, [Some("ohio"), Some("us"), Some("us1"), None]);
        let count = |code| findings.iter().filter(|finding| finding.code == code).count();
        assert_eq!((count(FindingCode::TargetLeftOut), count(FindingCode::AllDown)), (3, 1));
        assert!(ServiceInfo::deserialize(json!({"hosts": null})).is_err(), "no list is not an empty list");
    }
}
