//! Logs in to Nacos over HTTP, which exchanges a user name and a password for an access token.

use std::{fs::File, path::Path, time::Duration};

use http::{Request, StatusCode, header};
use http_body_util::{BodyExt, Limited};
use hyper::body::Bytes;
use hyper_util::rt::TokioIo;
use mcdns_config::NacosServer;
use mcdns_model::{bounded, check::said, redact::HIDDEN};
use percent_encoding::{NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::Deserialize;
use serde_json::Value;
use tokio::{
    net::TcpStream,
    time::{Instant, timeout},
};

use super::{Error, TIMEOUT};

/// The login endpoints, tried in order. Nacos 3.2 has only the first, and Nacos 2 only the second.
const PATHS: [&str; 2] = ["/nacos/v3/auth/user/login", "/nacos/v1/auth/login"];
/// The size limit of a response in bytes.
const MAX_RESPONSE: usize = 64 << 10;
/// Tokens are renewed at half of their lifetime, but at least this often.
const RENEWAL: Duration = Duration::from_hours(1);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Grant {
    access_token: String,
    token_ttl: u64,
}

/// Returns a token and when to renew it. The file is read each time, so that the password can be rotated.
pub(super) async fn login(server: &NacosServer, user: &str, password_file: &Path) -> Result<(String, Instant), Error> {
    let password = File::open(password_file)
        .and_then(|file| bounded::text(file, bounded::SECRET_LIMIT))
        .map_err(|error| Error::Login(format!("cannot read {}: {error}", password_file.display())))?;
    let password = password.trim_end_matches(['\r', '\n']);
    let form = format!("username={}&password={}", escape(user), escape(password));
    let mut reason = String::new();
    for path in PATHS {
        let response = timeout(TIMEOUT, post(server, path, form.clone())).await;
        let response = response.map_err(|elapsed| Error::Login(Error::from(elapsed).to_string()))?;
        let (status, body) = response.map_err(|error| Error::Login(error.to_string()))?;
        if let Ok(Grant { access_token, token_ttl }) = serde_json::from_slice(&body) {
            return Ok((access_token, Instant::now() + Duration::from_secs(token_ttl / 2).min(RENEWAL)));
        }
        if reason.is_empty() || !matches!(status, StatusCode::NOT_FOUND | StatusCode::GONE) {
            reason = refusal(status, &body, password);
        }
        if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            break;
        }
    }
    Err(Error::Login(reason))
}

/// Builds the error message for a response without a token. The body is included only for an error status, because a
/// successful response may contain a token in an unknown format.
fn refusal(status: StatusCode, body: &[u8], password: &str) -> String {
    let mut text = match serde_json::from_slice::<Value>(body) {
        Ok(json) => ["message", "data"].iter().filter_map(|key| json[key].as_str()).collect::<Vec<_>>().join(": "),
        Err(_) => String::from_utf8_lossy(body).trim().to_owned(),
    };
    if status.is_success() || text.is_empty() || text.starts_with('<') {
        return format!("the server answered {status} without a token");
    }
    if !password.is_empty() {
        text = text.replace(&escape(password).to_string(), HIDDEN).replace(password, HIDDEN);
    }
    format!("the server answered {status}: {}", said(&text))
}

async fn post(
    server: &NacosServer,
    path: &str,
    form: String,
) -> Result<(StatusCode, Bytes), Box<dyn std::error::Error + Send + Sync>> {
    let authority = server.to_string();
    let stream = TokioIo::new(TcpStream::connect(&authority).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
    let request = Request::post(path).header(header::HOST, authority);
    let request = request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded").body(form)?;
    let exchange = async {
        let (head, body) = sender.send_request(request).await?.into_parts();
        Ok((head.status, Limited::new(body, MAX_RESPONSE).collect().await?.to_bytes()))
    };
    tokio::select! {
        result = exchange => result,
        Err(error) = connection => Err(error.into()),
    }
}

/// Percent-encodes a value of a form.
fn escape(text: &str) -> PercentEncode<'_> {
    utf8_percent_encode(text, NON_ALPHANUMERIC)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_has_the_reason_of_the_server_and_no_credential() {
        for (status, body, ending) in [
            (500, "caused: User mcdns not found;\n", "Error: caused: User mcdns not found;"),
            (403, r#"{"timestamp": 1, "message": "unknown user!"}"#, "Forbidden: unknown user!"),
            (400, "p&ss or p%26ss", &format!(": {HIDDEN} or {HIDDEN}")),
            (200, r#"{"data": "Bearer abc"}"#, "OK without a token"),
            (502, "<html>", "Gateway without a token"),
        ] {
            let text = refusal(StatusCode::from_u16(status).unwrap(), body.as_bytes(), "p&ss");
            assert!(text.ends_with(ending), "{text}");
        }
    }
}
