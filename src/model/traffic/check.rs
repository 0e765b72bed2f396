//! Health checks of addresses, their results, and where probes may go.
//!
//! The *verdict* of an address says whether it passes its check. A *vantage point* is a group of replicas that probe
//! from one place and share one vote. If servers exchange their results, the majority of the vantage points decides
//! (the *quorum*).

use std::{
    collections::BTreeSet,
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    ops::RangeInclusive,
    sync::Arc,
    time::Duration,
};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::default_check::{HTTP, HTTPS};

/// Metadata services outside the link-local ranges: AWS, Google Cloud, Azure, Alibaba Cloud and Oracle Cloud.
const METADATA: [IpAddr; 6] = [
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x23)),
    IpAddr::V6(Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V4(Ipv4Addr::new(168, 63, 129, 16)),
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V4(Ipv4Addr::new(192, 0, 0, 192)),
];
/// The well-known NAT64 prefix (RFC 6052), behind which any IPv4 address can be reached.
const NAT64: [u16; 6] = [0x64, 0xff9b, 0, 0, 0, 0];

/// `spec.healthCheck`, with defaults filled in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CheckPolicy {
    /// The protocol of the probe.
    pub protocol: Protocol,
    /// The port of every address.
    pub port: u16,
    /// The request target of HTTP and HTTPS.
    pub path: String,
    /// The Host header, authority and SNI. For an ingress record it defaults to one of its hosts.
    pub host: Option<String>,
    /// The passing HTTP status codes, as inclusive ranges.
    pub expected_statuses: Vec<(u16, u16)>,
    /// The service name in a gRPC health request; empty asks about the whole server.
    pub service: String,
    /// Whether gRPC runs over TLS.
    pub tls: bool,
    /// PEM certificates to trust instead of the system's.
    pub ca: Option<Arc<str>>,
    /// Whether any certificate is accepted.
    pub insecure_skip_verify: bool,
    /// The time between the starts of two probes.
    pub interval: Duration,
    /// The time after which a probe has failed.
    pub timeout: Duration,
    /// Consecutive failures after which an address fails.
    pub failure_threshold: u32,
    /// Consecutive successes after which a failing address passes.
    pub success_threshold: u32,
    /// The time between two probes while a verdict is in doubt, if that is shorter than `interval`.
    pub retry_interval: Option<Duration>,
}

/// `spec.healthCheck.protocol`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Protocol {
    /// A connection is accepted.
    Tcp,
    /// A GET request has an expected status.
    Http,
    /// As HTTP, over TLS.
    Https,
    /// `grpc.health.v1.Health/Check` answers `SERVING`.
    Grpc,
}

/// One probe. Records with the same check of the same address share it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Probe {
    /// The address that is probed.
    pub address: IpAddr,
    /// The check that the probe performs.
    pub check: Arc<CheckPolicy>,
}

/// What is known about the health of an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub enum AddressVerdict {
    /// It passes its check.
    Passing,
    /// It fails its check.
    Failing,
    /// It is new, and receives no traffic before its first passing check.
    Pending,
    /// It has not been probed, or cannot be probed from here. This removes nothing.
    Unknown,
}

/// The outcome of a probe, after thresholds and the quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeResult {
    /// Never [`AddressVerdict::Pending`]: a probe has no result before it first passes or reaches its threshold.
    pub verdict: AddressVerdict,
    /// Why it does not pass, such as `connection refused`; never a response body.
    pub reason: String,
    /// The vantage points that took part, this one included.
    pub votes: Vec<Vote>,
}

/// The flags that accompany a batch of [`ProbeResult`]s. If a probe is in the batch but not in one of these sets, that
/// flag is cleared for the probe.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProbeFlags {
    /// The probes that pass again, but still count as failing because they have flapped (failed soon after a recovery).
    pub held_down: BTreeSet<Probe>,
    /// The HTTP probes that pass with a redirect to HTTPS on the same host.
    pub redirected: BTreeSet<Probe>,
    /// The probes whose latest attempts contradict their verdict, whether or not they are in the batch. Another batch
    /// follows when such a doubt ends.
    pub in_doubt: BTreeSet<Probe>,
}

/// The vote of one vantage point on a probe.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Vote {
    /// Its name.
    #[schema(value_type = String)]
    pub vantage_point: Arc<str>,
    /// Whether any of its replicas passes.
    pub healthy: bool,
}

/// The settings that limit which addresses and ports may be probed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProbeLimits {
    /// `allowLoopbackTargets`: loopback addresses may be published and probed.
    pub allow_loopback: bool,
    /// `probes.allowedNetworks`; empty allows all.
    pub networks: Vec<IpNet>,
    /// `probes.allowedPorts`; empty allows all.
    pub ports: Vec<RangeInclusive<u16>>,
}

impl CheckPolicy {
    /// A check with the default path, statuses, timing and thresholds.
    pub fn new(protocol: Protocol, port: u16) -> Self {
        Self {
            protocol,
            port,
            path: "/".to_owned(),
            host: None,
            expected_statuses: vec![(200, 399)],
            service: String::new(),
            tls: false,
            ca: None,
            insecure_skip_verify: false,
            interval: Duration::from_secs(2),
            timeout: Duration::from_secs(1),
            failure_threshold: 3,
            success_threshold: 2,
            retry_interval: None,
        }
    }

    /// Whether a pass shows that the cluster lives. On the web ports, a proxy accepts connections without a backend. Databases
    /// rely on a bare connection to other ports.
    pub fn proves_life(&self) -> bool {
        self.protocol != Protocol::Tcp || ![HTTP, HTTPS].contains(&self.port)
    }

    /// The timers and thresholds of the default check. Its retries span three seconds, which outlasts a short gap.
    /// They are so many that heavy packet loss does not fail them all.
    pub fn of_default_check() -> Self {
        Self {
            interval: Duration::from_secs(1),
            retry_interval: Some(Duration::from_millis(250)),
            failure_threshold: 13,
            ..Self::new(Protocol::Tcp, HTTPS)
        }
    }

    /// Returns the longest time that the check takes to detect a failed backend.
    pub fn detection_time(&self) -> Duration {
        let retry = self.retry_interval.unwrap_or(self.interval);
        // The first retry of a slow backend waits for the timeout.
        let first = retry.max(self.timeout).min(self.interval);
        let retries =
            self.failure_threshold.checked_sub(2).map(|more| retry.saturating_mul(more).saturating_add(first));
        self.interval.saturating_add(retries.unwrap_or_default()).saturating_add(self.timeout)
    }
}

impl AddressVerdict {
    /// Whether probes have passed or failed.
    pub fn is_decided(self) -> bool {
        matches!(self, Self::Passing | Self::Failing)
    }
}

impl Probe {
    /// The socket that is probed.
    pub fn socket_address(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.check.port)
    }
}

impl ProbeResult {
    /// A result without a reason or votes.
    pub fn new(verdict: AddressVerdict) -> Self {
        Self { verdict, reason: String::new(), votes: Vec::new() }
    }
}

impl ProbeLimits {
    /// Returns why a socket must not be probed, if so.
    pub fn refusal(&self, target: SocketAddr) -> Option<&'static str> {
        let address = target.ip().to_canonical();
        let reached = match address {
            IpAddr::V6(v6) if v6.segments().starts_with(&NAT64) => {
                let [.., a, b, c, d] = v6.octets();
                IpAddr::from([a, b, c, d])
            }
            _ => address,
        };
        let (is_link_local, is_no_host) = match reached {
            IpAddr::V4(v4) => (v4.is_link_local(), v4.is_broadcast() || v4.octets()[0] == 0),
            IpAddr::V6(v6) => (v6.is_unicast_link_local(), v6.is_unspecified()),
        };
        if is_link_local || METADATA.contains(&reached) {
            Some("link-local and cloud metadata addresses are never probed")
        } else if is_no_host || reached.is_multicast() {
            Some("it is not the address of a host")
        } else if reached.is_loopback() && !self.allow_loopback {
            Some("loopback addresses are probed only with allowLoopbackTargets")
        } else if !self.networks.is_empty() && !self.networks.iter().any(|network| network.contains(&address)) {
            Some("the address is outside probes.allowedNetworks")
        } else if !self.ports.is_empty() && !self.ports.iter().any(|ports| ports.contains(&target.port())) {
            Some("the port is outside probes.allowedPorts")
        } else {
            None
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "TCP",
            Self::Http => "HTTP",
            Self::Https => "HTTPS",
            Self::Grpc => "GRPC",
        })
    }
}
