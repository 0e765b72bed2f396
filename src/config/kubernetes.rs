//! `sources.kubernetes`: which host cluster is watched, and how the health of members is checked.

use std::{path::PathBuf, time::Duration};

use super::{
    Flags,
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

/// Who maintains the status of KubeFedClusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthMode {
    /// mcdns maintains it, unless another program such as KubeFed has written it within three health check periods.
    Auto,
    /// mcdns maintains it.
    Own,
    /// Another program maintains it.
    Observe,
}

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

impl KubernetesSettings {
    /// The longest time that probes take to make a failed member unready.
    pub fn until_unready(&self) -> Duration {
        self.period.value.saturating_mul(self.failure_threshold.value).saturating_add(self.timeout.value)
    }

    /// The timeout of the probes that decide the readiness of members; `None` if another program decides it.
    pub fn probe_timeout(&self) -> Option<Duration> {
        (self.mode.value != HealthMode::Observe).then_some(self.timeout.value)
    }
}

/// Reads `sources.kubernetes`.
pub(super) fn read(layers: &mut Layers<'_>, section: &Field<schema::Kubernetes>, flags: &Flags) -> KubernetesSettings {
    let (health, lease) = (&section.health, &section.lease);
    KubernetesSettings {
        enabled: layers.optional(&section.enabled, None),
        kubeconfig: layers.optional(&section.kubeconfig, flag("--kubeconfig", flags.kubeconfig.clone())),
        context: layers.optional(&section.context, flag("--context", flags.context.clone())),
        host_only: layers.value_or_flag(
            &section.host_only,
            false,
            flag("--host-only", flags.host_only.then_some(true)),
        ),
        mode: layers.value(&health.mode, HealthMode::Auto),
        // Periods and thresholds are KubeFed's (`clusterHealthCheck` of its KubeFedConfig).
        period: layers.value(&health.period, Duration::from_secs(10)),
        timeout: layers.value(&health.timeout, Duration::from_secs(3)),
        failure_threshold: layers.value(&health.failure_threshold, 3),
        success_threshold: layers.value(&health.success_threshold, 1),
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
