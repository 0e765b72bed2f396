//! `sources.kubernetes`: which host cluster is watched, and how the health of members is checked.

use std::{path::PathBuf, time::Duration};

use mcdns_model::member::{HealthMode, HealthOptions};

use super::{
    Flags, Settings,
    field::Field,
    layers::{Layers, Setting, flag},
    parse::{self, ParseError},
    schema,
};

/// The minimum duration of the leader election Lease. With less, a leader that is merely busy would lose it.
const SHORTEST_LEASE: Duration = Duration::from_secs(3);
/// The maximum of `sources.kubernetes.lease.duration`.
pub const LONGEST_LEASE: Duration = Duration::from_mins(2);
/// The minimum of `writesPerSecond`. At a lower rate, the health of member clusters would be written too late for other
/// replicas to use it.
pub(super) const LOWEST_WRITE_RATE: u32 = 10;

/// `sources.kubernetes`, except the settings that also apply to a federation directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubernetesSettings {
    /// Whether the section is present, even as `{}`, or a flag or variable sets one of its keys.
    pub is_mentioned: bool,
    /// `enabled`: whether Kubernetes is observed. If unset, this depends on the other sources.
    pub enabled: Setting<Option<bool>>,
    /// `kubeconfig`: credentials for the host; by default the in-cluster configuration, or that of `kubectl`.
    pub kubeconfig: Setting<Option<PathBuf>>,
    /// `context`: the kubeconfig context; by default the current context.
    pub context: Setting<Option<String>>,
    /// `hostOnly`: the server reads only the host cluster and writes nothing. It takes addresses from the status of
    /// record objects there, instead of contacting member clusters.
    pub host_only: Setting<bool>,
    /// `health.mode`: who maintains the status of KubeFedClusters.
    pub mode: Setting<HealthMode>,
    /// `health.period`: time between two probes of a member.
    pub period: Setting<Duration>,
    /// `health.timeout`: longest time one probe may take.
    pub timeout: Setting<Duration>,
    /// `health.failureThreshold`: consecutive failed probes that make a member unready.
    pub failure_threshold: Setting<u32>,
    /// `health.successThreshold`: consecutive successful probes that make it ready again.
    pub success_threshold: Setting<u32>,
    /// `lease.name`: name of the leader election Lease in the system namespace.
    pub lease_name: Setting<String>,
    /// `lease.identity`: name of this replica in the Lease, followed by a random number; `None` means the host name.
    pub lease_identity: Setting<Option<String>>,
    /// `lease.duration`: time without a renewal after which another replica takes over.
    pub lease_duration: Setting<Duration>,
    /// `writesPerSecond`: the average rate of writes of statuses and DNSEndpoints.
    pub writes_per_second: Setting<u32>,
}

impl Settings {
    /// Returns the values of `sources.kubernetes.health`.
    pub fn health_options(&self) -> HealthOptions {
        let kubernetes = &self.kubernetes;
        HealthOptions {
            mode: kubernetes.mode.value,
            period: kubernetes.period.value,
            timeout: kubernetes.timeout.value,
            failure_threshold: kubernetes.failure_threshold.value,
            success_threshold: kubernetes.success_threshold.value,
            grace_seconds: i64::try_from(self.grace.value.as_secs()).unwrap_or(i64::MAX),
        }
    }
}

/// Reads `sources.kubernetes`.
pub(super) fn read(layers: &mut Layers<'_>, section: &Field<schema::Kubernetes>, flags: &Flags) -> KubernetesSettings {
    let (health, lease) = (&section.health, &section.lease);
    let defaults = HealthOptions::default();
    KubernetesSettings {
        enabled: layers.optional(&section.enabled, None),
        kubeconfig: layers.optional(&section.kubeconfig, flag("--kubeconfig", flags.kubeconfig.clone())),
        context: layers.optional(&section.context, flag("--context", flags.context.clone())),
        host_only: layers.value_or_flag(
            &section.host_only,
            false,
            flag("--host-only", flags.host_only.then_some(true)),
        ),
        mode: layers.value(&health.mode, defaults.mode),
        period: layers.value(&health.period, defaults.period),
        timeout: layers.value(&health.timeout, defaults.timeout),
        failure_threshold: layers.value(&health.failure_threshold, defaults.failure_threshold),
        success_threshold: layers.value(&health.success_threshold, defaults.success_threshold),
        lease_name: layers.value(&lease.name, "mcdns".to_owned()),
        lease_identity: layers.optional(&lease.identity, None),
        lease_duration: layers.value(&lease.duration, Duration::from_secs(15)),
        is_mentioned: layers.mentions(section),
        writes_per_second: layers.value(&section.writes_per_second, 50),
    }
}

pub(super) fn nonzero_duration(text: &str) -> Result<Duration, ParseError> {
    let time = parse::duration(text)?;
    if time.is_zero() {
        return Err(ParseError::new("must be longer than 0", "write a duration such as 10s"));
    }
    Ok(time)
}

pub(super) fn lease_duration(text: &str) -> Result<Duration, ParseError> {
    let time = parse::duration(text)?;
    if time < SHORTEST_LEASE {
        let message = format!("`{text}` is too short: a replica that is merely busy would lose the lease");
        return Err(ParseError::new(message, "write 3s or more; the default is 15s"));
    }
    if time > LONGEST_LEASE {
        let message = format!("`{text}` is too long: nobody would write for all that time after the holder is gone");
        return Err(ParseError::new(message, "write 2m or less; the default is 15s"));
    }
    Ok(time)
}

pub(super) fn write_rate(text: &str) -> Result<u32, ParseError> {
    let rate = parse::small(parse::positive(text)?)?;
    if rate < LOWEST_WRITE_RATE {
        let message = format!("`{text}` is too low to keep the health of members current");
        return Err(ParseError::new(message, "write 10 or more; the default is 50"));
    }
    Ok(rate)
}
