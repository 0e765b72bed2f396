//! Validates `spec.healthCheck` of a TrafficPolicy.

use std::{net::Ipv4Addr, time::Duration};

use mcdns_config::parse::show_duration;
use mcdns_crds::policy::HealthCheckSpec;
use mcdns_model::{
    check::{Reason, shorten},
    traffic::{CheckPolicy, Protocol},
};
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, DnsName, pem::PemObject},
};
use serde_json::Value;

use super::{FieldError, check_length, duration, number, one_of};

const PROTOCOLS: [(&str, Protocol); 4] =
    [("TCP", Protocol::Tcp), ("HTTP", Protocol::Http), ("HTTPS", Protocol::Https), ("GRPC", Protocol::Grpc)];
const MIN_INTERVAL: Duration = Duration::from_millis(200);
const MIN_RETRY_INTERVAL: Duration = Duration::from_millis(100);
const MAX_INTERVAL: Duration = Duration::from_hours(1);
const MAX_THRESHOLD: u32 = 1_000;
/// Longest path and gRPC service name, in bytes.
const MAX_TEXT: usize = 1_024;
/// Largest CA bundle, in bytes.
const MAX_CA: usize = 64 << 10;

/// Validates a health check and fills in its defaults. Fields that the protocol does not use are dropped, so that
/// equivalent checks compare equal and share one probe.
pub(super) fn health_check(spec: &HealthCheckSpec, warnings: &mut Vec<FieldError>) -> Result<CheckPolicy, FieldError> {
    let missing = |name, help| FieldError::missing(field(name)).help(help);
    let protocol = spec.protocol.as_ref().ok_or_else(|| missing("protocol", "write TCP, HTTP, HTTPS or GRPC"))?;
    let protocol = one_of(&field("protocol"), protocol, &PROTOCOLS)?;
    let port = match (spec.port, protocol) {
        (Some(port), _) => number(&field("port"), port, 1..=u16::MAX)?,
        (None, Protocol::Http) => 80,
        (None, Protocol::Https) => 443,
        (None, _) => return Err(missing("port", "add the port to probe; only HTTP and HTTPS have a default")),
    };
    let mut check = CheckPolicy::new(protocol, port);
    set_timing(&mut check, spec)?;

    let mut is_used = |name: &str, applies: bool, when: &str| {
        if !applies {
            let help = format!("remove it; it applies only {when}");
            warnings.push(FieldError::new(Reason::IneffectiveField, field(name), "has no effect").help(help));
        }
        applies
    };
    let (is_http, is_grpc) = (matches!(protocol, Protocol::Http | Protocol::Https), protocol == Protocol::Grpc);
    if let Some(path) = spec.path.as_ref().filter(|_| is_used("path", is_http, "to HTTP and HTTPS")) {
        check_path(path)?;
        check.path.clone_from(path);
    }
    let statuses = spec.expected_statuses.as_ref();
    if let Some(statuses) = statuses.filter(|_| is_used("expectedStatuses", is_http, "to HTTP and HTTPS")) {
        check.expected_statuses = status_ranges(statuses)?;
    }
    if let Some(host) = spec.host.as_ref().filter(|_| is_used("host", is_http || is_grpc, "to HTTP, HTTPS and GRPC")) {
        check.host = Some(host_name(host)?);
    }
    if let Some(service) = spec.service.as_ref().filter(|_| is_used("service", is_grpc, "to GRPC")) {
        check_size("service", service, MAX_TEXT)?;
        check.service.clone_from(service);
    }
    if spec.tls == Some(true) && protocol != Protocol::Https {
        if !is_grpc {
            // This is an error rather than a warning, because ignoring `tls: true` would send probes in plain text.
            let error = FieldError::invalid(field("tls"), format!("does not apply to {protocol}"));
            return Err(error.help("remove it, or use the protocol HTTPS or GRPC"));
        }
        check.tls = true;
    }
    let has_tls = check.tls || protocol == Protocol::Https;
    let with_tls = "to HTTPS, and to GRPC with `tls: true`";
    check.insecure_skip_verify =
        spec.insecure_skip_verify == Some(true) && is_used("insecureSkipVerify", has_tls, with_tls);
    let verifies = !check.insecure_skip_verify;
    let ca = spec.ca.as_deref().filter(|_| is_used("ca", has_tls, with_tls));
    if let Some(ca) = ca.filter(|_| is_used("ca", verifies, "without insecureSkipVerify")) {
        check_ca(ca)?;
        check.ca = Some(ca.into());
    }
    check.retry_interval = retry_interval(spec, check.interval)?;
    Ok(check)
}

/// Validates `retryInterval`. Returns `None` if it is absent or equals its default, `interval`, so that equivalent
/// checks compare equal and share one probe.
fn retry_interval(spec: &HealthCheckSpec, interval: Duration) -> Result<Option<Duration>, FieldError> {
    let field = field("retryInterval");
    let retry = duration(&field, spec.retry_interval.as_deref(), MIN_RETRY_INTERVAL..=MAX_INTERVAL)?;
    if retry > Some(interval) {
        let message = format!("is longer than the interval of {}", show_duration(interval));
        return Err(FieldError::invalid(field, message).help("shorten it, or lengthen the interval"));
    }
    Ok(retry.filter(|retry| *retry < interval))
}

fn field(name: &str) -> String {
    format!("spec.healthCheck.{name}")
}

fn set_timing(check: &mut CheckPolicy, spec: &HealthCheckSpec) -> Result<(), FieldError> {
    let interval = duration(&field("interval"), spec.interval.as_deref(), MIN_INTERVAL..=MAX_INTERVAL)?;
    check.interval = interval.unwrap_or(check.interval);
    let timeout = duration(&field("timeout"), spec.timeout.as_deref(), Duration::from_millis(1)..=MAX_INTERVAL)?;
    check.timeout = timeout.unwrap_or(check.timeout.min(check.interval));
    if check.timeout > check.interval {
        let message = format!("is longer than the interval of {}", show_duration(check.interval));
        return Err(
            FieldError::invalid(field("timeout"), message).help("shorten the timeout, or lengthen the interval")
        );
    }
    for (name, written, threshold) in [
        ("failureThreshold", spec.failure_threshold, &mut check.failure_threshold),
        ("successThreshold", spec.success_threshold, &mut check.success_threshold),
    ] {
        if let Some(written) = written {
            *threshold = number(&field(name), written, 1..=MAX_THRESHOLD)?;
        }
    }
    Ok(())
}

fn check_size(name: &str, text: &str, limit: usize) -> Result<(), FieldError> {
    if text.len() <= limit {
        return Ok(());
    }
    let error = FieldError::invalid(field(name), format!("has {} bytes", text.len()));
    Err(error.help(format!("write at most {limit}")))
}

/// Accepts the origin form of a request target (RFC 9112 section 3.2.1).
fn check_path(path: &str) -> Result<(), FieldError> {
    check_size("path", path, MAX_TEXT)?;
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._~!$&'()*+,;=:@/?%[]".contains(letter);
    let error = |message: String, help: &str| Err(FieldError::invalid(field("path"), message).help(help));
    if !path.starts_with('/') {
        error("does not start with `/`".to_owned(), "write a path without scheme and host, such as /healthz")
    } else if let Some(letter) = path.chars().find(|letter| !is_allowed(*letter)) {
        error(format!("contains {letter:?}"), "percent-encode it, as in %20 for a space")
    } else {
        Ok(())
    }
}

/// Returns a name that is valid both as a Host header and as a TLS server name.
fn host_name(host: &str) -> Result<String, FieldError> {
    if DnsName::try_from(host).is_ok() || host.parse::<Ipv4Addr>().is_ok() {
        return Ok(host.trim_end_matches('.').to_ascii_lowercase());
    }
    let error = FieldError::invalid(field("host"), format!("{:?} is not a host name", shorten(host)));
    Err(error.help("write an ASCII name without scheme, port or wildcard, such as www.example.com"))
}

/// Parses `expectedStatuses` into sorted, inclusive ranges of HTTP status codes.
fn status_ranges(written: &Value) -> Result<Vec<(u16, u16)>, FieldError> {
    let field = field("expectedStatuses");
    let help = "write codes from 200 to 599 or ranges of them, such as [200, 300-399]";
    let entries = written.as_array().map_or(std::slice::from_ref(written), Vec::as_slice);
    let texts: Vec<String> =
        entries.iter().map(|one| one.as_str().map_or_else(|| one.to_string(), Into::into)).collect();
    let range = |text: &str| {
        let code = |text: &str| text.trim().parse().ok().filter(|code| (200..=599_u16).contains(code));
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        code(first).zip(code(last)).filter(|(first, last)| first <= last).ok_or_else(|| {
            FieldError::invalid(&*field, format!("`{}` is not a status code or a range", shorten(text))).help(help)
        })
    };
    let mut ranges = texts.iter().flat_map(|text| text.split(',')).map(range).collect::<Result<Vec<_>, _>>()?;
    check_length(&field, ranges.len())?;
    if ranges.is_empty() {
        return Err(FieldError::invalid(field, "is empty, so every probe would fail").help(help));
    }
    ranges.sort_unstable();
    ranges.dedup();
    Ok(ranges)
}

fn check_ca(ca: &str) -> Result<(), FieldError> {
    check_size("ca", ca, MAX_CA)?;
    let error = |message: &str, help: &str| Err(FieldError::invalid(field("ca"), message).help(help));
    if ca.contains("PRIVATE KEY-----") {
        return error("contains a private key", "remove the key, and replace it wherever it is used");
    }
    let help = "write PEM text that starts with -----BEGIN CERTIFICATE-----, in a YAML block (`ca: |`)";
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca.as_bytes()) {
        if !certificate.is_ok_and(|certificate| roots.add(certificate).is_ok()) {
            return error("contains an invalid certificate", help);
        }
    }
    if roots.is_empty() { error("contains no certificate", help) } else { Ok(()) }
}
