//! Reads the status of an HTTP/1.1 response. A full client would allocate about 80 KiB for each probe.

use std::mem::MaybeUninit;

use http::{Uri, uri::Scheme};
use httparse::{ParserConfig, Response, Status};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::connection::{Failure, MAX_FIELDS, MAX_HEADER};

/// What a probe needs from the header of a response.
pub(crate) struct Head {
    pub(crate) status: u16,
    /// The location of a redirect to HTTPS. The target has chosen it, so it must not be shown.
    pub(crate) https_location: Option<Uri>,
}

/// Sends a request, and returns the final response once its header is complete.
pub(crate) async fn fetch(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), request: &[u8]) -> Result<Head, Failure> {
    // A target may have answered and closed without reading the request.
    if stream.write_all(request).await.is_ok() {
        let _ = stream.flush().await;
    }
    let mut buffer = Vec::with_capacity(1024);
    let mut start = 0;
    while buffer.len() < MAX_HEADER {
        if !matches!(stream.read_buf(&mut buffer).await, Ok(1..)) {
            return Err(Failure::CLOSED);
        }
        while let Some((head, length)) = parse(&buffer[start..])? {
            if head.status >= 200 || head.status == 101 {
                return Ok(head);
            }
            start += length;
        }
    }
    Err(Failure::LARGE_HEADER)
}

/// Returns the first header and its length; `None` if it is incomplete.
#[expect(clippy::large_stack_arrays, reason = "32 KiB that are neither initialised nor moved")]
fn parse(bytes: &[u8]) -> Result<Option<(Head, usize)>, Failure> {
    let mut fields = [const { MaybeUninit::uninit() }; MAX_FIELDS];
    let mut response = Response::new(&mut []);
    // Browsers accept malformed fields too, so a target that sends them is serving.
    let parsed = ParserConfig::default()
        .allow_obsolete_multiline_headers_in_responses(true)
        .allow_spaces_after_header_name_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        .parse_response_with_uninit_headers(&mut response, bytes, &mut fields);
    match (parsed, response.code) {
        (Ok(Status::Partial), _) => Ok(None),
        (Ok(Status::Complete(length)), Some(status @ 100..)) if is_framed(&response) => {
            Ok(Some((Head { status, https_location: https_location(&response) }, length)))
        }
        (Err(httparse::Error::TooManyHeaders), _) => Err(Failure::LARGE_HEADER),
        _ => Err(Failure::NOT_HTTP),
    }
}

/// Returns the location that a response redirects to, if it uses HTTPS (RFC 9110 section 15.4).
fn https_location(response: &Response<'_, '_>) -> Option<Uri> {
    if !matches!(response.code, Some(301..=303 | 307 | 308)) {
        return None;
    }
    let field = response.headers.iter().find(|one| one.name.eq_ignore_ascii_case("location"))?;
    let location = Uri::try_from(field.value).ok()?;
    (location.scheme() == Some(&Scheme::HTTPS)).then_some(location)
}

/// Whether a client could tell where the body ends (RFC 9112 section 6.3).
fn is_framed(response: &Response<'_, '_>) -> bool {
    let fields = |name: &'static str| response.headers.iter().filter(move |one| one.name.eq_ignore_ascii_case(name));
    if matches!(response.code, Some(..200 | 204 | 304)) {
        return true;
    }
    if fields("transfer-encoding").next().is_some() {
        return response.version == Some(1);
    }
    let values = fields("content-length").flat_map(|field| field.value.split(|byte| *byte == b','));
    let mut lengths = values.map(|value| {
        let digits = Some(value.trim_ascii()).filter(|digits| digits.iter().all(u8::is_ascii_digit))?;
        str::from_utf8(digits).ok()?.parse::<u64>().ok()
    });
    lengths.next().is_none_or(|first| first.is_some() && lengths.all(|other| other == first))
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use futures::FutureExt as _;
    use proptest::prelude::*;
    use tokio::io::{join, sink};

    use super::*;
    use crate::connection;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn a_response_in_two_parts_is_judged_as_by_hyper(
            text in "(HTTP/1\\.[01] (099|101|103|200|204|302|503) A\r?\n\
                     ((Content-Length: [12x+, ]{0,3}|Transfer-Encoding: chunked|A : b|c)\r\n){0,3}(\r\n)?){1,2}",
            cut: prop::sample::Index,
        ) {
            let (first, second) = text.as_bytes().split_at(cut.index(text.len()));
            let own = fetch(&mut join(first.chain(second), sink()), b"").now_or_never().unwrap();
            let own = own.map(|head| head.status);
            let (client, mut server) = tokio::io::duplex(1024);
            let status = connection::request(client, http::Request::default(), |one| ready(Ok(one.status().as_u16())));
            let serve = async {
                server.read_u8().await.unwrap();
                server.write_all(text.as_bytes()).await.unwrap();
                server.shutdown().await.unwrap();
            };
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            prop_assert_eq!(own, runtime.block_on(connection::drive(serve, status)));
        }
    }
}
