//! Tests the selection of endpoints, regions and credentials.
//!
//! The SDK reads the process environment, so each case runs in a child process. No case opens a socket.

use std::{
    process::Command,
    sync::{Arc, Mutex},
};

use aws_sdk_route53::config::http::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::http::{HttpConnector, HttpConnectorFuture, SharedHttpConnector, http_client_fn};
use serde_json::{Value, json};

use super::*;
use crate::error::ApiError;

const CASE: &str = "MCDNS_TEST_CASE";
const KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", "AKIAEXAMPLE"), ("AWS_SECRET_ACCESS_KEY", "secret")];
const AGENT: &str = "http://127.0.0.1:6/v1/credentials";
const ROLE: &str = "arn:aws:iam::123456789012:role/dns";
const WEB_IDENTITY: [(&str, &str); 2] = [("AWS_ROLE_ARN", ROLE), ("AWS_WEB_IDENTITY_TOKEN_FILE", "token")];

/// Records requests instead of sending them. STS gives the queued errors, then credentials.
#[derive(Debug, Clone, Default)]
struct Recorder {
    /// The server of each request, and the region of its signature.
    requests: Arc<Mutex<Vec<String>>>,
    sts_errors: Arc<Mutex<Vec<(u16, &'static str)>>>,
    /// The status that the Pod Identity agent answers with; `None` if it is down.
    agent_status: Option<u16>,
}

impl HttpConnector for Recorder {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        if request.uri() == AGENT {
            let response = |status: u16| HttpResponse::new(status.try_into().expect("a status"), "no".into());
            let down = ConnectorError::io("connection refused".into());
            return HttpConnectorFuture::ready(self.agent_status.map(response).ok_or(down));
        }
        let server: Vec<&str> = request.uri().split('/').take(3).collect();
        let region = request.headers().get("authorization").and_then(|header| header.split('/').nth(2));
        self.requests.lock().expect("a lock").push(format!("{} {}", server.join("/"), region.unwrap_or("unsigned")));
        let form = String::from_utf8_lossy(request.body().bytes().unwrap_or_default());
        let action = form.strip_prefix("Action=").and_then(|rest| rest.split('&').next());
        let (status, body) = match action.map(|action| (action, self.sts_errors.lock().expect("a lock").pop())) {
            None => (200, "<ListHostedZonesResponse><HostedZones/></ListHostedZonesResponse>".to_owned()),
            Some((_, Some((status, "")))) => (status, "<html>try later</html>".to_owned()),
            Some((_, Some((status, code)))) => {
                (status, format!("<ErrorResponse><Error><Code>{code}</Code></Error></ErrorResponse>"))
            }
            Some((action, None)) => (
                200,
                format!(
                    "<{action}Response><{action}Result><Credentials><AccessKeyId>ASIAEXAMPLE</AccessKeyId>\
                     <SecretAccessKey>secret</SecretAccessKey><SessionToken>token</SessionToken>\
                     <Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></{action}Result></{action}Response>"
                ),
            ),
        };
        HttpConnectorFuture::ready(Ok(HttpResponse::new(status.try_into().expect("a status"), body.into())))
    }
}

impl Recorder {
    /// Makes one call, and returns the kind of its error, if any.
    fn list_zones(&self, section: &Value) -> Option<&'static str> {
        let connector = SharedHttpConnector::new(self.clone());
        let http = http_client_fn(move |_, _| connector.clone());
        let access = Access::of(&Settings::read(section).expect("settings"));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        let call = async { connect(&access, &http).await.client.list_hosted_zones().send().await };
        let error = runtime.expect("a runtime").block_on(call).err()?;
        Some(ApiError::of(&error).into_publish_error(&mcdns_dns::OwnerName::root()).kind())
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().expect("a lock").clone()
    }
}

/// Runs case `index` of a test in a child process that has only these variables and this `~/.aws/config`.
fn isolated(test: &str, index: usize, variables: &[(&str, &str)], config: &str, case: impl FnOnce()) {
    match std::env::var(CASE) {
        Ok(chosen) if chosen == index.to_string() => return case(),
        Ok(_) => return,
        Err(_) => {}
    }
    let home = tempfile::tempdir().expect("a directory");
    std::fs::write(home.path().join("config"), config).expect("written");
    std::fs::write(home.path().join("token"), "a token").expect("written");
    let output = Command::new(std::env::current_exe().expect("the test program"))
        .args(["--exact", &format!("access::tests::{test}")])
        .current_dir(&home)
        .env_clear()
        .env("HOME", home.path())
        .envs([(CASE, &*index.to_string()), ("AWS_CONFIG_FILE", "config"), ("AWS_EC2_METADATA_DISABLED", "true")])
        .envs(variables.iter().copied())
        .output()
        .expect("it runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains("1 passed"), "case {index}: {text}");
}

#[test]
fn endpoints_and_regions_come_from_the_settings_then_from_the_environment() {
    type Case = (Value, &'static [(&'static str, &'static str)], &'static str, &'static [&'static str]);
    const ALL: (&str, &str) = ("AWS_ENDPOINT_URL", "http://127.0.0.1:1");
    const ROUTE_53: (&str, &str) = ("AWS_ENDPOINT_URL_ROUTE_53", "http://127.0.0.1:2");
    const STS: (&str, &str) = ("AWS_ENDPOINT_URL_STS", "http://127.0.0.1:3");
    let (own, profile) = ("http://127.0.0.1:4", "[default]\nendpoint_url = http://127.0.0.1:5\n");
    let cases: [Case; 12] = [
        (json!({}), &[], "", &["https://route53.amazonaws.com us-east-1"]),
        (json!({}), &[ALL], "", &["http://127.0.0.1:1 us-east-1"]),
        (json!({}), &[ALL, ROUTE_53], "", &["http://127.0.0.1:2 us-east-1"]),
        (json!({}), &[ALL, ("AWS_REGION", "cn-north-1")], "", &["http://127.0.0.1:1 cn-northwest-1"]),
        (json!({}), &[], profile, &["http://127.0.0.1:5 us-east-1"]),
        (json!({"endpoint": "http://me:secret@127.0.0.1:4"}), &[ROUTE_53], "", &["http://127.0.0.1:4 us-east-1"]),
        (json!({"assumeRole": ROLE}), &[ALL], "", &["http://127.0.0.1:1 us-east-1", "http://127.0.0.1:1 us-east-1"]),
        (
            json!({"assumeRole": ROLE}),
            &[ALL, STS],
            "",
            &["http://127.0.0.1:3 us-east-1", "http://127.0.0.1:1 us-east-1"],
        ),
        (
            json!({"assumeRole": ROLE, "stsEndpoint": own}),
            &[ALL, STS],
            "",
            &["http://127.0.0.1:4 us-east-1", "http://127.0.0.1:1 us-east-1"],
        ),
        (json!({"endpoint": own}), &[("AWS_REGION", "us-gov-west-1")], "", &["http://127.0.0.1:4 us-gov-west-1"]),
        (json!({"endpoint": own}), &[], "[default]\nregion = cn-northwest-1\n", &["http://127.0.0.1:4 cn-northwest-1"]),
        (
            json!({"endpoint": own, "assumeRole": ROLE}),
            &[("AWS_REGION", "eu-west-1"), STS],
            "",
            &["http://127.0.0.1:3 eu-west-1", "http://127.0.0.1:4 us-east-1"],
        ),
    ];
    for (index, (section, variables, config, expected)) in cases.into_iter().enumerate() {
        let test = "endpoints_and_regions_come_from_the_settings_then_from_the_environment";
        isolated(test, index, &[&KEYS, variables].concat(), config, || {
            let recorder = Recorder::default();
            assert_eq!(recorder.list_zones(&section), None);
            assert_eq!(recorder.requests(), expected);
        });
    }
}

#[test]
fn a_web_identity_without_a_region_uses_the_fallback_and_survives_one_sts_error() {
    isolated(
        "a_web_identity_without_a_region_uses_the_fallback_and_survives_one_sts_error",
        0,
        &WEB_IDENTITY,
        "",
        || {
            let recorder = Recorder::default();
            recorder.sts_errors.lock().expect("a lock").push((503, "ServiceUnavailable"));
            assert_eq!(recorder.list_zones(&json!({})), None);
            let sts = "https://sts.us-east-1.amazonaws.com unsigned";
            assert_eq!(recorder.requests(), [sts, sts, "https://route53.amazonaws.com us-east-1"]);
        },
    );
}

#[test]
fn an_sts_outage_is_unavailable_and_a_refusal_is_denied() {
    let sources = [(&WEB_IDENTITY, json!({})), (&KEYS, json!({"assumeRole": ROLE}))];
    for (index, (variables, section)) in sources.into_iter().enumerate() {
        isolated("an_sts_outage_is_unavailable_and_a_refusal_is_denied", index, variables, "", || {
            for (status, code, kind) in [
                (503, "ServiceUnavailable", "unavailable"),
                (502, "", "unavailable"),
                (400, "Throttling", "unavailable"),
                (403, "AccessDenied", "denied"),
                (400, "ExpiredTokenException", "denied"),
            ] {
                let recorder = Recorder::default();
                recorder.sts_errors.lock().expect("a lock").extend([(status, code); 20]);
                assert_eq!(recorder.list_zones(&section), Some(kind), "{status} {code}");
            }
        });
    }
}

#[test]
fn every_partition_has_one_signing_region_with_or_without_an_endpoint() {
    isolated("every_partition_has_one_signing_region_with_or_without_an_endpoint", 0, &KEYS, "", || {
        for (region, domain, signed) in [
            ("eu-west-1", "amazonaws.com", "us-east-1"),
            ("cn-north-1", "amazonaws.com.cn", "cn-northwest-1"),
            ("aws-cn-global", "amazonaws.com.cn", "cn-northwest-1"),
            ("us-gov-east-1", "us-gov.amazonaws.com", "us-gov-west-1"),
            ("eusc-de-east-1", "amazonaws.eu", "eusc-de-east-1"),
            ("us-iso-west-1", "c2s.ic.gov", "us-iso-east-1"),
            ("us-isob-west-1", "sc2s.sgov.gov", "us-isob-east-1"),
            ("eu-isoe-west-1", "cloud.adc-e.uk", "eu-isoe-west-1"),
            ("us-isof-east-1", "csp.hci.ic.gov", "us-isof-south-1"),
        ] {
            let (recorder, own) = (Recorder::default(), "http://127.0.0.1:4");
            recorder.list_zones(&json!({"region": region}));
            recorder.list_zones(&json!({"region": region, "endpoint": own}));
            assert_eq!(recorder.requests(), [format!("https://route53.{domain} {signed}"), format!("{own} {signed}")]);
        }
    });
}

#[test]
fn a_web_identity_uses_the_sts_endpoint() {
    let profile = format!("[default]\nrole_arn = {ROLE}\nweb_identity_token_file = token\n");
    for (index, (variables, config)) in [(&WEB_IDENTITY[..], ""), (&[], &profile)].into_iter().enumerate() {
        isolated("a_web_identity_uses_the_sts_endpoint", index, variables, config, || {
            let recorder = Recorder::default();
            let section = json!({"stsEndpoint": "http://127.0.0.1:3", "endpoint": "http://127.0.0.1:4"});
            assert_eq!(recorder.list_zones(&section), None);
            assert_eq!(recorder.requests(), ["http://127.0.0.1:3 unsigned", "http://127.0.0.1:4 us-east-1"]);
        });
    }
}

#[test]
fn a_pod_identity_outage_is_unavailable_and_a_refusal_is_denied() {
    let variables = [("AWS_CONTAINER_CREDENTIALS_FULL_URI", AGENT)];
    isolated("a_pod_identity_outage_is_unavailable_and_a_refusal_is_denied", 0, &variables, "", || {
        let kind = |agent_status| Recorder { agent_status, ..Recorder::default() }.list_zones(&json!({}));
        assert_eq!([None, Some(200), Some(408), Some(429), Some(500), Some(503)].map(kind), [Some("unavailable"); 6]);
        assert_eq!([Some(400), Some(403), Some(404)].map(kind), [Some("denied"); 3]);
    });
}
