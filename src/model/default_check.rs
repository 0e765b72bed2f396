//! The *default check*: a server connects to the load balancers of its members, without any setting.
//!
//! A *target* is a member, an address and a port. Only a change counts, because firewalls and private networks are common:
//! a target has *stopped* if it has accepted connections, and no longer does. A proxy accepts them without a backend, so
//! only the answer to a request proves that a Pod lives.
//!
//! The engine chooses the targets and applies their states. The prober finds those states, with the timers of
//! `CheckPolicy::of_default_check`.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::ClusterName;

/// The value of [`CHECK_ANNOTATION`](crate::traffic::CHECK_ANNOTATION) that turns the default check off for a member.
pub const NO_CHECK: &str = "none";
/// The port of HTTP.
pub(crate) const HTTP: u16 = 80;
/// The port of HTTPS.
pub const HTTPS: u16 = 443;

/// The ports on which the addresses of a workload may be checked. A bare connection can harm other protocols: MySQL blocks
/// a host after too many. Sites send it to each other in this form.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WebPorts {
    /// Port 80.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub http: bool,
    /// Port 443.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub https: bool,
    /// Whether the load balancer is that of a Service, so that only a Pod can answer a request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_of_service: bool,
}

/// What the default check connects to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CheckTarget {
    /// The member that has the load balancer.
    pub member: ClusterName,
    /// The address and the port.
    pub socket: SocketAddr,
}

/// What the prober does with a target. The last variant that any workload asks for applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Watch {
    /// It only notes the address, which says nothing about another member that has it too.
    Skip,
    /// It opens connections.
    Connect,
    /// It also sends requests, because the member's API server cannot say whether Pods live.
    Ask,
}

/// What the prober has found out about a target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum TargetState {
    /// It has never accepted a connection.
    #[default]
    Unknown,
    /// It accepts connections.
    Accepting,
    /// It also answers requests.
    Answering,
    /// It has stopped, for this reason.
    Stopped(Arc<str>),
}

/// The targets of one member that have a state, each with whether it accepts connections. A server uses them for those that it
/// has not reached itself: after a restart, and in its own cluster.
pub type FoundTargets = Vec<(SocketAddr, bool)>;

/// What all targets of one member say together.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LoadBalancers {
    /// Nothing about whether the member lives.
    #[default]
    Undecided,
    /// At least one answers requests.
    Answering,
    /// At least one has stopped, and none accepts connections.
    Stopped,
}

impl WebPorts {
    /// The ports of a proxy. Its routes do not say which of them it offers, so an address fails only if both do.
    pub const OF_PROXY: Self = Self { http: true, https: true, is_of_service: false };

    /// Returns those among these TCP ports.
    pub fn among(ports: &[u32]) -> Self {
        Self { http: ports.contains(&HTTP.into()), https: ports.contains(&HTTPS.into()), is_of_service: false }
    }

    /// Returns the port of a Service with these TCP ports: 443 if it has that, and otherwise 80.
    pub fn of_service(ports: &[u32]) -> Self {
        let Self { http, https, .. } = Self::among(ports);
        Self { http: http && !https, https, is_of_service: http || https }
    }

    /// Whether there is no port.
    pub fn is_empty(&self) -> bool {
        !self.http && !self.https
    }

    /// Returns the sockets at an address. Examples use the documentation ranges, so those have none.
    pub fn at(self, address: IpAddr) -> impl Iterator<Item = SocketAddr> {
        let ports = [self.http.then_some(HTTP), self.https.then_some(HTTPS)].into_iter().flatten();
        ports.filter(move |_| !is_for_documentation(address)).map(move |port| SocketAddr::new(address, port))
    }
}

impl TargetState {
    /// Whether the target accepts connections.
    pub fn accepts(&self) -> bool {
        matches!(self, Self::Accepting | Self::Answering)
    }

    /// Whether the target has stopped.
    pub fn is_stopped(&self) -> bool {
        matches!(self, Self::Stopped(_))
    }
}

/// RFC 5737 and RFC 3849.
fn is_for_documentation(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_documentation(),
        IpAddr::V6(address) => address.segments().starts_with(&[0x2001, 0xdb8]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_web_ports_outside_the_documentation_ranges_are_checked() {
        let sockets = |ports: WebPorts, address: &str| {
            ports.at(address.parse().unwrap()).map(|socket| socket.port()).collect::<Vec<_>>()
        };
        assert_eq!(sockets(WebPorts::of_service(&[80, 443, 3306]), "10.0.0.1"), [443]);
        assert_eq!(sockets(WebPorts::of_service(&[80]), "fd00::1"), [80]);
        assert_eq!(sockets(WebPorts::OF_PROXY, "10.0.0.1"), [80, 443]);
        assert_eq!(WebPorts::of_service(&[3306, 8080]), WebPorts::default());
        for address in ["192.0.2.1", "198.51.100.1", "203.0.113.1", "2001:db8::1"] {
            assert_eq!(sockets(WebPorts::OF_PROXY, address).len(), 0, "{address}");
        }
    }
}
