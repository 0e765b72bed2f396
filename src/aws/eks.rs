//! Bearer tokens for the API servers of EKS.
//!
//! A token is a presigned `GetCallerIdentity` request. The cluster sends it to STS, which answers with the identity of
//! the signer. Signing needs no network; only finding credentials may.

use std::time::{Duration, SystemTime};

use aws_config::{BehaviorVersion, Region, sts::AssumeRoleProvider};
use aws_credential_types::{Credentials, provider::ProvideCredentials as _};
use aws_sigv4::{
    http_request::{SignableBody, SignableRequest, SignatureLocation, SigningSettings, sign},
    sign::v4::SigningParams,
};
use data_encoding::BASE64URL_NOPAD;
use mcdns_model::check::causes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986, as Signature Version 4 requires.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// How long EKS accepts a token, whatever `X-Amz-Expires` says.
const LIFETIME: Duration = Duration::from_mins(15);
/// The largest token that EKS accepts, in bytes.
const MAX_TOKEN: usize = 4096;

/// Whom a token is for, and whose identity it has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Request {
    /// The name of the cluster in EKS.
    pub cluster: String,
    /// The region of the STS endpoint.
    pub region: String,
    /// The ARN of a role to assume first.
    pub role: Option<String>,
}

/// A bearer token. It has no `Debug`, so that it cannot be logged by accident.
pub struct Token {
    /// The token.
    pub text: String,
    /// When it or its credentials expire.
    pub expires: SystemTime,
}

/// Makes a token with the credentials of the process, which are found in the usual order of AWS tools.
///
/// # Errors
///
/// There are no credentials, or the role cannot be assumed.
pub async fn token(request: &Request) -> Result<Token, String> {
    let loader = aws_config::defaults(BehaviorVersion::latest()).http_client(crate::http_client());
    let config = loader.region(Region::new(request.region.clone())).load().await;
    let credentials = if let Some(role) = &request.role {
        let provider = AssumeRoleProvider::builder(role).session_name("mcdns").configure(&config).build().await;
        provider.provide_credentials().await
    } else {
        config.credentials_provider().ok_or("no provider of credentials is configured")?.provide_credentials().await
    };
    presign(request, credentials.map_err(|error| causes(&error))?, SystemTime::now())
}

fn presign(request: &Request, credentials: Credentials, now: SystemTime) -> Result<Token, String> {
    let expires = credentials.expiry().map_or(now + LIFETIME, |expiry| expiry.min(now + LIFETIME));
    let mut settings = SigningSettings::default();
    settings.signature_location = SignatureLocation::QueryParams;
    settings.expires_in = Some(Duration::from_mins(1));
    let (identity, region) = (credentials.into(), &request.region);
    let parameters = SigningParams::builder().identity(&identity).region(region).name("sts").time(now);
    let parameters = parameters.settings(settings).build().map_err(|error| causes(&error))?.into();

    let suffix = if region.starts_with("cn-") { ".cn" } else { "" };
    let mut url = format!("https://sts.{region}.amazonaws.com{suffix}/?Action=GetCallerIdentity&Version=2011-06-15");
    let headers = [("x-k8s-aws-id", request.cluster.as_str())];
    let unsigned = SignableRequest::new("GET", url.as_str(), headers.into_iter(), SignableBody::empty());
    let signed = unsigned.and_then(|unsigned| sign(unsigned, &parameters)).map_err(|error| causes(&error))?;
    let mut query = signed.output().params().to_vec();
    query.sort_by_key(|(name, _)| *name == "X-Amz-Signature");
    for (name, value) in query {
        url.extend(["&", name, "="]);
        url.extend(utf8_percent_encode(&value, ESCAPED));
    }
    let text = format!("k8s-aws-v1.{}", BASE64URL_NOPAD.encode(url.as_bytes()));
    if text.len() > MAX_TOKEN {
        return Err(format!("the token exceeds {MAX_TOKEN} bytes, because the session token is too long"));
    }
    Ok(Token { text, expires })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The decoded token of `aws eks get-token --cluster-name prod --region eu-west-1`, version 1.46.3, at [`now`].
    const REFERENCE: &str = "https://sts.eu-west-1.amazonaws.com/?Action=GetCallerIdentity&Version=2011-06-15\
        &X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIDMADEUP%2F20261226%2Feu-west-1%2Fsts%2Faws4_request\
        &X-Amz-Date=20261226T025420Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host%3Bx-k8s-aws-id\
        &X-Amz-Security-Token=made%2Fup%2Bsession%3D\
        &X-Amz-Signature=095cdb24e922eec7cd52a4dadb305a2c12bb12a07ce15879969eb0ec7d02432f";

    fn now() -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1_798_253_660)
    }

    fn signed(session: &str, expiry: Option<SystemTime>) -> Result<Token, String> {
        let request = Request { cluster: "prod".to_owned(), region: "eu-west-1".to_owned(), role: None };
        let credentials = Credentials::new("AKIDMADEUP", "made-up-secret", Some(session.to_owned()), expiry, "test");
        presign(&request, credentials, now())
    }

    #[test]
    fn a_token_equals_that_of_the_aws_cli() {
        let token = signed("made/up+session=", None).unwrap();
        assert_eq!(token.text, format!("k8s-aws-v1.{}", BASE64URL_NOPAD.encode(REFERENCE.as_bytes())));
    }

    #[test]
    fn a_token_ends_with_its_credentials_or_after_fifteen_minutes() {
        for (credentials, token) in [(5, 5), (60, 15)] {
            let expires = signed("session", Some(now() + Duration::from_mins(credentials))).unwrap().expires;
            assert_eq!(expires, now() + Duration::from_mins(token));
        }
    }

    #[test]
    fn a_token_that_eks_would_refuse_is_an_error() {
        assert!(signed(&"x".repeat(MAX_TOKEN), None).is_err_and(|error| error.contains("4096")));
    }
}
