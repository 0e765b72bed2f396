//! The client of a running server's admin port.

use std::{
    net::{SocketAddr, ToSocketAddrs},
    time::Duration,
};

use anyhow::{Context, Result, bail};
use http_body_util::BodyExt as _;
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};

/// How long the running program may take to answer from what it already knows.
const PATIENCE: Duration = Duration::from_secs(5);

/// The body of an answer with code 200; `help` is shown if nothing answers.
pub(super) fn ask(admin: SocketAddr, method: &str, path_and_query: &str, help: &str) -> Result<String> {
    ask_patiently(admin, method, path_and_query, help, PATIENCE)
}

/// Like [`ask`], with `patience` for answers that the running program must first get from others.
pub(super) fn ask_patiently(
    admin: SocketAddr,
    method: &str,
    path_and_query: &str,
    help: &str,
    patience: Duration,
) -> Result<String> {
    let no_program = || format!("cannot connect to the admin port {admin}\n  help: {help}");
    let mut connector = HttpConnector::new();
    connector.set_connect_timeout(Some(PATIENCE));
    let client = Client::builder(TokioExecutor::new()).build(connector);
    let request = http::Request::builder().method(method).uri(format!("http://{admin}{path_and_query}"));
    let exchange = async {
        let response = client.request(request.body(String::new())?).await?;
        anyhow::Ok((response.status().as_u16(), response.collect().await?.to_bytes()))
    };
    let exchange = async { tokio::time::timeout(patience, exchange).await? };
    let (status, body) = super::small_runtime()?
        .block_on(exchange)
        .map_err(|error| anyhow::anyhow!("{}", error.root_cause()))
        .with_context(no_program)?;
    let body = String::from_utf8_lossy(&body);
    if status == 422 {
        // The server has checked the arguments, and its message needs no introduction.
        bail!("{}", body.trim());
    }
    if status != 200 {
        bail!("the admin port answers {status}: {}", body.trim());
    }
    Ok(body.into_owned())
}

/// Resolves `ADDR:PORT` or `http://HOST:PORT`.
pub(super) fn address(url: &str) -> Result<SocketAddr> {
    let help = "write ADDR:PORT or http://HOST:PORT; for an encrypted connection, use kubectl port-forward";
    let rest = url.strip_prefix("http://").unwrap_or(url).trim_end_matches('/');
    if rest.contains('/') {
        bail!("`{url}` is not an admin address\n  help: {help}");
    }
    let mut found =
        rest.to_socket_addrs().with_context(|| format!("`{url}` is not an admin address\n  help: {help}"))?;
    found.next().with_context(|| format!("`{url}` does not resolve to an address"))
}

/// An octet in a query string or path (RFC 3986 section 2.1).
pub(super) fn escape(octet: u8) -> String {
    if octet.is_ascii_alphanumeric() || b"-._~".contains(&octet) {
        char::from(octet).to_string()
    } else {
        format!("%{octet:02X}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_admin_port_is_written_as_an_address_or_as_a_url() {
        for url in ["127.0.0.1:8080", "http://127.0.0.1:8080", "http://127.0.0.1:8080/"] {
            assert_eq!(address(url).expect(url).to_string(), "127.0.0.1:8080");
        }
        for url in ["https://127.0.0.1:8080", "http://127.0.0.1:8080/cordon", "127.0.0.1", ""] {
            assert!(address(url).is_err(), "{url}");
        }
    }
}
