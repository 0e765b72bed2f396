//! The token in the Secret of a member: its service account, and when it must be renewed.
//!
//! `mcdns join` creates a Secret in the host with a token from the member's `TokenRequest` API, and annotations for its
//! service account and expiry. mcdns does not renew Secrets without these annotations.

use data_encoding::{BASE64, BASE64URL_NOPAD};
use jiff::Timestamp;
use serde_json::{Value, json};

/// Annotation of a Secret: `<namespace>/<name>` of the service account in the member whose token it holds.
pub const SERVICE_ACCOUNT_ANNOTATION: &str = "mcdns.io/service-account";
/// Annotation of a Secret: when its token expires, RFC 3339.
pub const EXPIRES_ANNOTATION: &str = "mcdns.io/expires";
/// Value of [`EXPIRES_ANNOTATION`] for a token that does not expire. It is a time, so that earlier releases can read it.
pub const NEVER_EXPIRES: &str = "9999-01-01T00:00:00Z";

/// Shortest lifetime that the `TokenRequest` API accepts, in seconds.
const SHORTEST_LIFE: i64 = 600;
/// Requested lifetime in seconds if that of the old token is unknown: a day, which managed clusters allow too.
const USUAL_LIFE: i64 = 86_400;
/// Longest token that is accepted, in bytes. Kubernetes tokens have about a kilobyte.
const TOKEN_LIMIT: usize = 64 << 10;

/// What is known of the token in a Secret; not the token itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberToken {
    /// Namespace of the service account.
    pub account_namespace: String,
    /// Name of the service account.
    pub account_name: String,
    /// When the token was issued, if it has an `iat` claim.
    issued: Option<Timestamp>,
    /// When the token expires, according to its `exp` claim or the annotation, whichever is earlier.
    pub expires: Timestamp,
    /// When the token expires according to its `exp` claim.
    says_expires: Option<Timestamp>,
}

/// How long a token is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    /// When it expires.
    pub expires: Timestamp,
    /// Its whole lifetime in seconds; a day if the token does not say.
    pub lifetime: i64,
}

impl Validity {
    /// Reads any Secret with a token, also one that mcdns does not renew. `None` if the token is not known to expire.
    pub fn of_secret(secret: &Value) -> Option<Self> {
        let (issued, says_expires) = times_of(secret);
        let expires = expiry(secret, issued, says_expires).filter(|end| NEVER_EXPIRES.parse().ok() != Some(*end))?;
        Some(Self { expires, lifetime: lifetime(issued, expires) })
    }
}

/// A token that a member has issued.
pub struct IssuedToken {
    token: String,
    /// When it expires.
    pub expires: Timestamp,
}

impl MemberToken {
    /// Reads a Secret; `None` if it was not made by `mcdns join`.
    ///
    /// # Errors
    ///
    /// Returns the name of the annotation that is invalid.
    pub fn of_secret(secret: &Value) -> Result<Option<Self>, &'static str> {
        let annotations = &secret["metadata"]["annotations"];
        let Some(account) = annotations[SERVICE_ACCOUNT_ANNOTATION].as_str() else { return Ok(None) };
        if !secret["data"].is_object() {
            return Ok(None);
        }
        let parts = account.split_once('/').filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty());
        let (account_namespace, account_name) = parts.ok_or(SERVICE_ACCOUNT_ANNOTATION)?;
        let (issued, says_expires) = times_of(secret);
        let expires = expiry(secret, issued, says_expires).ok_or(EXPIRES_ANNOTATION)?;
        Ok(Some(Self {
            account_namespace: account_namespace.to_owned(),
            account_name: account_name.to_owned(),
            issued,
            expires,
            says_expires,
        }))
    }

    /// Lifetime in seconds, as far as it is known.
    fn life(&self) -> i64 {
        lifetime(self.issued, self.expires)
    }

    /// When the leader should replace the token: after a tenth of its lifetime. The rest of the lifetime is how long
    /// the member may be unreachable without having to join again.
    pub fn due(&self) -> Timestamp {
        self.before_end(self.life() * 9 / 10)
    }

    /// When it should have been replaced: after a fifth of its lifetime.
    pub fn overdue(&self) -> Timestamp {
        self.before_end(self.life() * 4 / 5)
    }

    /// Whether it is certain that the member refuses it.
    pub fn has_run_out(&self, now: Timestamp) -> bool {
        self.says_expires.is_some_and(|end| end <= now)
    }

    fn before_end(&self, seconds: i64) -> Timestamp {
        Timestamp::from_second(self.expires.as_second().saturating_sub(seconds)).unwrap_or(Timestamp::MIN)
    }

    /// The `TokenRequest` for a new token with the same lifetime. It is sent to the `token` subresource of the service
    /// account.
    pub fn request(&self) -> Value {
        json!({
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenRequest",
            "spec": {"expirationSeconds": self.life().max(SHORTEST_LIFE)},
        })
    }

    /// The token in the member's answer to [`MemberToken::request`].
    ///
    /// # Errors
    ///
    /// Returns the reason if the answer has no usable token.
    pub fn next(&self, answer: &Value) -> Result<IssuedToken, &'static str> {
        let token = answer["status"]["token"].as_str().unwrap_or_default();
        if token.is_empty() || token.len() > TOKEN_LIMIT || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("it is empty, too long, or not a token");
        }
        let expires = answer["status"]["expirationTimestamp"].as_str().and_then(|text| text.parse().ok());
        let expires = expires.ok_or("it has no expiry time")?;
        if expires <= self.expires {
            return Err("it expires no later than the old one");
        }
        Ok(IssuedToken { token: token.to_owned(), expires })
    }
}

impl IssuedToken {
    /// Puts it into a Secret, or into a patch of one.
    pub fn put_into(&self, secret: &mut Value) {
        // Truncated to whole seconds, because rounding up would state a later expiry than the real one.
        let expires = Timestamp::from_second(self.expires.as_second()).unwrap_or(self.expires);
        secret["metadata"]["annotations"][EXPIRES_ANNOTATION] = format!("{expires:.0}").into();
        secret["data"]["token"] = BASE64.encode(self.token.as_bytes()).into();
    }
}

/// When the token in a Secret was issued and when it expires, according to its claims.
fn times_of(secret: &Value) -> (Option<Timestamp>, Option<Timestamp>) {
    let claims = secret["data"]["token"].as_str().and_then(|text| BASE64.decode(text.as_bytes()).ok());
    let claims = claims.as_deref().and_then(claims_of).unwrap_or(Value::Null);
    let claim = |name: &str| claims[name].as_i64().and_then(|seconds| Timestamp::from_second(seconds).ok());
    (claim("iat"), claim("exp"))
}

/// The earlier of the token's own expiry and that in the annotation.
fn expiry(secret: &Value, issued: Option<Timestamp>, says_expires: Option<Timestamp>) -> Option<Timestamp> {
    let written = secret["metadata"]["annotations"][EXPIRES_ANNOTATION].as_str().and_then(|text| text.parse().ok());
    // If the annotated expiry precedes the issue time, it describes an earlier token that was replaced manually.
    let written = written.filter(|written| says_expires.is_none() || issued.is_none_or(|issued| *written > issued));
    says_expires.into_iter().chain(written).min()
}

fn lifetime(issued: Option<Timestamp>, expires: Timestamp) -> i64 {
    issued.map_or(USUAL_LIFE, |issued| expires.as_second().saturating_sub(issued.as_second()))
}

/// The claims of a JSON web token (RFC 7519), without verifying its signature.
pub fn claims_of(token: &[u8]) -> Option<Value> {
    let payload = token.split(|byte| *byte == b'.').nth(1)?;
    serde_json::from_slice(&BASE64URL_NOPAD.decode(payload).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(annotations: &Value, claims: Option<&Value>) -> Value {
        let token = claims.map(|claims| {
            let payload = BASE64URL_NOPAD.encode(claims.to_string().as_bytes());
            BASE64.encode(format!("head.{payload}.signature").as_bytes())
        });
        json!({"metadata": {"annotations": annotations}, "data": {"token": token}})
    }

    fn annotations(expires: &str) -> Value {
        json!({SERVICE_ACCOUNT_ANNOTATION: "fed/c1-host", EXPIRES_ANNOTATION: expires})
    }

    fn token(secret: &Value) -> MemberToken {
        MemberToken::of_secret(secret).expect("annotations").expect("a token of ours")
    }

    fn second(second: i64) -> Timestamp {
        Timestamp::from_second(second).expect("a time")
    }

    #[test]
    fn a_token_is_due_after_a_tenth_of_its_life() {
        let token = token(&secret(&annotations("1970-01-02T00:00:00Z"), Some(&json!({"iat": 0, "exp": 86_400}))));
        assert_eq!((token.due(), token.overdue()), (second(8_640), second(17_280)));
        assert_eq!(token.request()["spec"]["expirationSeconds"], 86_400);
    }

    #[test]
    fn a_token_that_does_not_expire_is_never_due_and_has_no_validity() {
        let permanent = secret(&annotations(NEVER_EXPIRES), Some(&json!({"sub": "c1-host"})));
        assert!(token(&permanent).due() > "9998-01-01T00:00:00Z".parse().expect("a time"));
        assert_eq!(Validity::of_secret(&permanent), None);
        assert_eq!(Validity::of_secret(&secret(&json!({}), Some(&json!({"sub": "c1-host"})))), None);
    }

    #[test]
    fn an_expiring_token_has_a_validity_whoever_wrote_it() {
        for annotations in [json!({}), annotations(NEVER_EXPIRES)] {
            let validity = Validity::of_secret(&secret(&annotations, Some(&json!({"iat": 60, "exp": 3_660}))));
            assert_eq!(validity, Some(Validity { expires: second(3_660), lifetime: 3_600 }));
        }
    }

    #[test]
    fn the_earlier_of_both_ends_counts() {
        let claims = json!({"iat": 0, "exp": 86_400});
        let early = token(&secret(&annotations("1970-01-01T10:00:00Z"), Some(&claims)));
        assert_eq!(early.expires, second(36_000));
        let late = token(&secret(&annotations("1970-01-05T00:00:00Z"), Some(&claims)));
        assert_eq!(late.expires, second(86_400));
        assert_eq!((late.has_run_out(second(86_399)), late.has_run_out(second(86_400))), (false, true));
    }

    #[test]
    fn an_annotation_from_before_the_token_is_about_another_one() {
        let replaced = token(&secret(&annotations("1970-01-01T00:01:00Z"), Some(&json!({"iat": 60, "exp": 86_460}))));
        assert_eq!((replaced.expires, replaced.life()), (second(86_460), 86_400));
    }

    #[test]
    fn a_token_that_says_nothing_is_judged_by_the_annotation() {
        let opaque = token(&secret(&annotations("1970-01-03T00:00:00Z"), None));
        assert_eq!(opaque.due(), second(2 * 86_400 - 86_400 * 9 / 10));
        assert_eq!(MemberToken::of_secret(&secret(&annotations("tomorrow"), None)), Err(EXPIRES_ANNOTATION));
    }

    #[test]
    fn a_secret_that_is_not_marked_is_not_ours() {
        assert_eq!(MemberToken::of_secret(&secret(&json!({}), None)), Ok(None));
        let empty = json!({"metadata": {"annotations": annotations("1970-01-02T00:00:00Z")}, "data": "none"});
        assert_eq!(MemberToken::of_secret(&empty), Ok(None));
        for account in ["", "c1-host", "/c1", "fed/"] {
            let marked = json!({SERVICE_ACCOUNT_ANNOTATION: account});
            assert_eq!(MemberToken::of_secret(&secret(&marked, None)), Err(SERVICE_ACCOUNT_ANNOTATION), "{account:?}");
        }
    }

    #[test]
    fn the_next_token_replaces_the_old_one_where_it_lasts_longer() {
        let mut secret = secret(&annotations("1970-01-02T00:00:00Z"), None);
        let old = token(&secret);
        let answer = |token: &str, expires: &str| json!({"status": {"token": token, "expirationTimestamp": expires}});
        for refused in [
            answer("new", "1970-01-02T00:00:00Z"),
            answer("new", "soon"),
            answer("", "1970-01-03T00:00:00Z"),
            answer("two words", "1970-01-03T00:00:00Z"),
            Value::Null,
        ] {
            assert!(old.next(&refused).is_err(), "{refused}");
        }
        old.next(&answer("new", "1970-01-03T00:00:00Z")).expect("a token").put_into(&mut secret);
        assert_eq!((token(&secret).expires, &secret["data"]["token"]), (second(2 * 86_400), &"bmV3".into()));
    }
}
