//! `sources.kubernetes`: which host cluster is watched, and how the health of members is checked.

use std::{path::PathBuf, time::Duration};

use super::{
    Flags,
    layers::{Layers, Setting},
    parse::{self, Misfit},
    word_of,
};

/// A server that is merely busy would lose a shorter lease.
const SHORTEST_LEASE: Duration = Duration::from_secs(3);
/// The maximum of `sources.kubernetes.lease.duration`.
pub const LONGEST_LEASE: Duration = Duration::from_mins(2);

/// Who maintains the status of KubeFedClusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthMode {
    /// Another program, as long as it has written the status within three periods; otherwise mcdns.
    Auto,
    /// mcdns maintains it.
    Own,
    /// Another program maintains it.
    Observe,
}

/// `sources.kubernetes`, except what a federation directory needs too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubernetesSettings {
    /// Whether anything was said about `sources.kubernetes`, if only `{}`.
    pub is_mentioned: bool,
    /// `enabled`: whether Kubernetes is observed. If unset, this depends on the other sources.
    pub enabled: Setting<Option<bool>>,
    /// `kubeconfig`: how the host is reached; none: as one of its pods, or as `kubectl` would reach it.
    pub kubeconfig: Setting<Option<PathBuf>>,
    /// `context`: context of the kubeconfig; none: its current one.
    pub context: Setting<Option<String>>,
    /// `hostOnly`: members are not contacted and nothing is written; targets come from the status of records.
    pub host_only: Setting<bool>,
    /// `health.mode`: who maintains the status of KubeFedClusters.
    pub mode: Setting<HealthMode>,
    /// `health.period`: time between two probes of a member.
    pub period: Setting<Duration>,
    /// `health.timeout`: longest time one probe may take.
    pub timeout: Setting<Duration>,
    /// `health.failureThreshold`: number of bad results in a row that make a member unready.
    pub failure_threshold: Setting<u32>,
    /// `health.successThreshold`: number of good results in a row that make it ready again.
    pub success_threshold: Setting<u32>,
    /// `lease.name`: name of the Lease in the system namespace that says which replica writes.
    pub lease_name: Setting<String>,
    /// `lease.identity`: name of this replica in the Lease, followed by a random number; none: the host name.
    pub lease_identity: Setting<Option<String>>,
    /// `lease.duration`: time without a renewal after which another replica takes over.
    pub lease_duration: Setting<Duration>,
}

/// The words of `health.mode`.
const MODES: [(&str, HealthMode); 3] =
    [("auto", HealthMode::Auto), ("own", HealthMode::Own), ("observe", HealthMode::Observe)];

/// Reads what [`KubernetesSettings`] holds.
pub(super) fn read(layers: &mut Layers<'_>, flags: &Flags) -> KubernetesSettings {
    let optional = |text: &str| parse::not_empty(text).map(Some);
    let show_optional = |text: &Option<String>| text.clone().unwrap_or_default();
    let show_time = |time: &Duration| parse::show_duration(*time);
    let enabled = layers.value(
        "sources.kubernetes.enabled",
        None,
        None,
        |text| parse::switch(text).map(Some),
        |enabled| enabled.map(|enabled| enabled.to_string()).unwrap_or_default(),
    );
    let kubeconfig =
        layers.location("sources.kubernetes.kubeconfig", flags.kubeconfig.clone().map(|path| ("--kubeconfig", path)));
    let context = layers.value(
        "sources.kubernetes.context",
        flags.context.clone().map(|context| ("--context", Some(context))),
        None,
        optional,
        show_optional,
    );
    let host_only = layers.value(
        "sources.kubernetes.hostOnly",
        flags.host_only.then_some(("--host-only", true)),
        false,
        parse::switch,
        ToString::to_string,
    );
    let mode = layers.value(
        "sources.kubernetes.health.mode",
        None,
        HealthMode::Auto,
        |text| parse::word(text, &MODES),
        |mode| word_of(*mode, &MODES),
    );
    // Periods and thresholds are KubeFed's (`clusterHealthCheck` of its KubeFedConfig).
    let mut time = |key: &str, seconds: u64| {
        let path = format!("sources.kubernetes.health.{key}");
        layers.value(&path, None, Duration::from_secs(seconds), some_time, show_time)
    };
    let (period, timeout) = (time("period", 10), time("timeout", 3));
    let mut threshold = |key: &str, default: u32| {
        let path = format!("sources.kubernetes.health.{key}");
        layers.value(&path, None, default, |text| parse::small(parse::positive(text)?), ToString::to_string)
    };
    let (failure_threshold, success_threshold) = (threshold("failureThreshold", 3), threshold("successThreshold", 1));
    let lease_name =
        layers.value("sources.kubernetes.lease.name", None, "mcdns".to_owned(), parse::not_empty, Clone::clone);
    let lease_identity = layers.value("sources.kubernetes.lease.identity", None, None, optional, show_optional);
    let lease_duration =
        layers.value("sources.kubernetes.lease.duration", None, Duration::from_secs(15), lease_duration, show_time);
    KubernetesSettings {
        is_mentioned: layers.mentions("sources.kubernetes"),
        enabled,
        kubeconfig,
        context,
        host_only,
        mode,
        period,
        timeout,
        failure_threshold,
        success_threshold,
        lease_name,
        lease_identity,
        lease_duration,
    }
}

fn some_time(text: &str) -> Result<Duration, Misfit> {
    let time = parse::duration(text)?;
    if time.is_zero() {
        return Err(Misfit::new("must be longer than 0", "write a duration such as 10s"));
    }
    Ok(time)
}

fn lease_duration(text: &str) -> Result<Duration, Misfit> {
    let time = parse::duration(text)?;
    if time < SHORTEST_LEASE {
        let message = format!("`{text}` is too short: a replica that is merely busy would lose the lease");
        return Err(Misfit::new(message, "write 3s or more; the default is 15s"));
    }
    if time > LONGEST_LEASE {
        let message = format!("`{text}` is too long: nobody would write for all that time after the holder is gone");
        return Err(Misfit::new(message, "write 2m or less; the default is 15s"));
    }
    Ok(time)
}
