//! Converts the settings of a Route 53 health check that mcdns creates to and from one line of text, its *description*.
//!
//! A planned record set refers to its check by description, because a check that does not exist yet has no ID. Record
//! sets with equal descriptions share a check.

use std::{collections::BTreeSet, fmt::Write as _, net::IpAddr, time::Duration};

use aws_sdk_route53::types::{HealthCheckConfig, HealthCheckType};
use mcdns_dns::OwnerName;
use mcdns_model::traffic::{CheckPolicy, Protocol};

/// The two check intervals that Route 53 offers, in seconds. These and the limits below are from the API reference,
/// `HealthCheckConfig`.
const FAST: i32 = 10;
const STANDARD: i32 = 30;
const MAX_THRESHOLD: u32 = 10;
const MAX_PATH: usize = 255;

/// Networks that Route 53 does not check (RFC 5735, RFC 6598), by first address and prefix length.
const SPECIAL_V4: [([u8; 4], u32); 14] = [
    ([0, 0, 0, 0], 8),
    ([10, 0, 0, 0], 8),
    ([100, 64, 0, 0], 10),
    ([127, 0, 0, 0], 8),
    ([169, 254, 0, 0], 16),
    ([172, 16, 0, 0], 12),
    ([192, 0, 0, 0], 24),
    ([192, 0, 2, 0], 24),
    ([192, 88, 99, 0], 24),
    ([192, 168, 0, 0], 16),
    ([198, 18, 0, 0], 15),
    ([198, 51, 100, 0], 24),
    ([203, 0, 113, 0], 24),
    ([224, 0, 0, 0], 3),
];

/// Describes the check of an address, or says why Route 53 cannot run it.
pub(crate) fn of_address(check: &CheckPolicy, address: IpAddr) -> Result<String, String> {
    if !is_public(address) {
        return Err(format!("Route 53 checks only public addresses, and {address} is not one"));
    }
    let host = check.host.as_deref().filter(|_| check.protocol != Protocol::Tcp);
    let host =
        host.map(|host| OwnerName::parse_host(host, false).map_err(|_| "Route 53 needs a plain host name in host"));
    described(check, Some(address), host.transpose()?.as_ref())
}

/// Describes the check of a load balancer by its name, which stays valid when its addresses change.
pub(crate) fn of_host(check: &CheckPolicy, host: &OwnerName, addresses: &BTreeSet<IpAddr>) -> Result<String, String> {
    if check.host.is_some() && check.protocol != Protocol::Tcp {
        return Err("Route 53 cannot send another host to a load balancer that it checks by name".to_owned());
    }
    if !addresses.iter().any(IpAddr::is_ipv4) || !addresses.iter().copied().all(is_public) {
        return Err(format!("Route 53 checks only load balancers with public IPv4 addresses, and {host} is not one"));
    }
    described(check, None, Some(host))
}

fn described(check: &CheckPolicy, address: Option<IpAddr>, host: Option<&OwnerName>) -> Result<String, String> {
    let kind = match check.protocol {
        Protocol::Tcp => HealthCheckType::Tcp,
        Protocol::Http => HealthCheckType::Http,
        Protocol::Https => HealthCheckType::Https,
        Protocol::Grpc => return Err("Route 53 has no gRPC checks".to_owned()),
    };
    let path = (kind != HealthCheckType::Tcp).then(|| check.path.clone());
    let is_expected = |status: u16| check.expected_statuses.iter().any(|(from, to)| (*from..=*to).contains(&status));
    if path.is_some() && (100..600).any(|status| is_expected(status) != (200..400).contains(&status)) {
        return Err("Route 53 accepts the statuses 200 to 399, whatever expectedStatuses says".to_owned());
    }
    if path.as_ref().is_some_and(|path| path.len() > MAX_PATH) {
        return Err(format!("Route 53 accepts a path of at most {MAX_PATH} characters"));
    }
    if kind == HealthCheckType::Https && check.ca.is_some() {
        return Err("Route 53 does not verify certificates against a CA".to_owned());
    }
    let config = HealthCheckConfig::builder()
        .r#type(kind)
        .port(check.port.into())
        .request_interval(if check.interval < Duration::from_secs(30) { FAST } else { STANDARD })
        .failure_threshold(check.failure_threshold.clamp(1, MAX_THRESHOLD).cast_signed())
        .set_ip_address(address.map(|address| address.to_string()))
        .set_fully_qualified_domain_name(host.map(ToString::to_string))
        .set_resource_path(path);
    config.build().ok().as_ref().and_then(describe).ok_or_else(|| "the check is incomplete".to_owned())
}

/// The description of a check; `None` if somebody has disabled or inverted it.
pub(super) fn describe(config: &HealthCheckConfig) -> Option<String> {
    if config.disabled == Some(true) || config.inverted == Some(true) {
        return None;
    }
    let (port, interval, threshold) = (config.port?, config.request_interval?, config.failure_threshold?);
    let mut text = config.r#type.as_str().to_owned();
    let address = config.ip_address.as_ref().and_then(|text| text.parse::<IpAddr>().ok()).map(|one| one.to_string());
    // The path comes last, because it may contain anything.
    for (key, value) in [
        ("address", address),
        ("host", config.fully_qualified_domain_name.clone()),
        ("port", Some(port.to_string())),
        ("interval", Some(interval.to_string())),
        ("threshold", Some(threshold.to_string())),
        ("path", config.resource_path.clone()),
    ] {
        if let Some(value) = value.filter(|value| !value.is_empty()) {
            // Writing to a string does not fail.
            _ = write!(text, " {key}={value}");
        }
    }
    Some(text)
}

/// The inverse of [`describe`].
pub(super) fn parse(description: &str) -> Option<HealthCheckConfig> {
    let (head, path) = description.split_once(" path=").map_or((description, None), |(head, path)| (head, Some(path)));
    let kind = HealthCheckType::from(head.split(' ').next()?);
    let value = |key: &str| head.split(' ').find_map(|word| word.strip_prefix(key)?.strip_prefix('='));
    let config = HealthCheckConfig::builder()
        .set_enable_sni((kind == HealthCheckType::Https).then(|| value("host").is_some()))
        .r#type(kind)
        .port(value("port")?.parse().ok()?)
        .request_interval(value("interval")?.parse().ok()?)
        .failure_threshold(value("threshold")?.parse().ok()?)
        .set_ip_address(value("address").map(str::to_owned))
        .set_fully_qualified_domain_name(value("host").map(str::to_owned))
        .set_resource_path(path.map(str::to_owned));
    config.build().ok()
}

fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => SPECIAL_V4
            .iter()
            .all(|(network, length)| (address.to_bits() ^ u32::from_be_bytes(*network)) >> (32 - length) != 0),
        // Global unicast, without the special-use blocks of RFC 5156 and RFC 9637.
        IpAddr::V6(address) => !matches!(
            address.segments(),
            [..=0x1fff | 0x4000.. | 0x2002 | 0x3ffe | 0x3fff, ..] | [0x2001, ..=0x1ff | 0xdb8, ..]
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_global_addresses_are_public() {
        let public = |text: &str| is_public(text.parse().expect("an address"));
        let special = "10.1.2.3 100.127.0.1 127.0.0.1 169.254.169.254 172.31.0.1 192.0.2.1 198.19.0.1 255.255.255.255 \
                       ::1 fd00::1 fe80::1 2001:db8::1 64:ff9b::a00:1 ff02::1";
        assert_eq!(special.split_whitespace().find(|text| public(text)), None);
        assert_eq!("52.0.0.1 100.128.0.1 172.32.0.1 2600:1f14::1".split(' ').find(|text| !public(text)), None);
    }

    #[test]
    fn a_description_survives_a_round_trip() {
        let check = CheckPolicy {
            path: "/up?a= port=1 path=x".to_owned(),
            host: Some("Shop.example.com".to_owned()),
            interval: Duration::from_mins(1),
            failure_threshold: 50,
            ..CheckPolicy::new(Protocol::Https, 8443)
        };
        let text = of_address(&check, IpAddr::from([52, 0, 0, 1])).expect("a description");
        assert_eq!(
            text,
            "HTTPS address=52.0.0.1 host=shop.example.com port=8443 interval=30 threshold=10 path=/up?a= port=1 path=x"
        );
        let config = parse(&text).expect("a check");
        assert_eq!((config.port, config.enable_sni, describe(&config)), (Some(8443), Some(true), Some(text)));
    }
}
