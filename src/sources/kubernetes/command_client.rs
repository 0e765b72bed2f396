//! The Kubernetes client of commands such as `mcdns join`. Unlike a server, a command ends at its first error, so its
//! client gives up on a silent connection, and repeats a read that got no answer.

use std::time::Duration;

use http::{Method, Request, Response};
use kube::{Client, Config, client::Body};

use super::client::{ClientError, client_of};

/// How long an API server may pause before or within an answer. With one repetition, a read gets the minute that an API
/// server allows itself for a request.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Creates the client of a command.
///
/// # Errors
///
/// As [`client_of`].
pub fn command_client(mut config: Config) -> Result<Client, ClientError> {
    config.read_timeout = Some(READ_TIMEOUT);
    // Otherwise the time that a connection has been idle counts against its next request.
    config.reset_reader_on_write = true;
    let client = client_of(config)?;
    let namespace = client.default_namespace().to_owned();
    Ok(Client::new(tower::service_fn(move |request| send(client.clone(), request)), namespace))
}

/// Sends a request. A write is never repeated, because it may have taken effect.
async fn send(client: Client, request: Request<Body>) -> kube::Result<Response<Body>> {
    if request.method() != Method::GET {
        return client.send(request).await;
    }
    let (head, body) = request.into_parts();
    match client.send(Request::from_parts(head.clone(), body)).await {
        Err(error) if is_broken_connection(&error) => client.send(Request::from_parts(head, Body::empty())).await,
        result => result,
    }
}

/// Whether an established connection has timed out, or was closed before the answer.
fn is_broken_connection(error: &kube::Error) -> bool {
    let kube::Error::Service(source) = error else { return false };
    source.downcast_ref::<hyper_util::client::legacy::Error>().is_some_and(|error| !error.is_connect())
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use rstest::rstest;
    use tokio::{
        io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
        net::{TcpListener, TcpStream},
    };

    use super::*;

    #[derive(Debug, Clone, Copy)]
    enum Fault {
        Close,
        Silence,
    }

    async fn accept_request(listener: &TcpListener) -> TcpStream {
        let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
        while !lines.next_line().await.unwrap().unwrap().is_empty() {}
        lines.into_inner().into_inner()
    }

    /// Fails one connection for each fault, and answers on the next.
    async fn serve(listener: TcpListener, faults: &[Fault]) {
        let mut open = Vec::new();
        for fault in faults {
            let connection = accept_request(&listener).await;
            if matches!(fault, Fault::Silence) {
                open.push(connection);
                tokio::time::pause();
                tokio::time::advance(READ_TIMEOUT + Duration::from_secs(1)).await;
                tokio::time::resume();
            }
        }
        let mut connection = accept_request(&listener).await;
        connection.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok").await.unwrap();
        pending::<()>().await;
    }

    #[rstest]
    #[case::closed(Method::GET, &[Fault::Close], Some("ok"))]
    #[case::silent(Method::GET, &[Fault::Silence], Some("ok"))]
    #[case::only_once(Method::GET, &[Fault::Close, Fault::Silence], None)]
    #[case::not_a_write(Method::POST, &[Fault::Close], None)]
    #[tokio::test]
    async fn a_read_without_an_answer_is_repeated(
        #[case] method: Method,
        #[case] faults: &'static [Fault],
        #[case] expected: Option<&str>,
    ) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(serve(listener, faults));
        let client = command_client(Config::new(url.parse().unwrap())).unwrap();
        let request = Request::builder().method(method).uri("/readyz").body(Vec::new()).unwrap();
        assert_eq!(client.request_text(request).await.ok().as_deref(), expected);
    }
}
