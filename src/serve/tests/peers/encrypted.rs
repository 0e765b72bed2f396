//! Tests the encrypted transports with kdig, curl and openssl.

use std::{fs, process::Stdio};

use support::process::{Process, run, tool};

use crate::{
    fixtures::encrypted::{Fixture, PATH, Protocol, write_certificate},
    support::{query, show, update, with_edns},
};

impl Fixture {
    /// What kdig prints of the answer section.
    fn kdig(&self, protocol: Protocol, arguments: &[&str]) -> String {
        let port = self.port(protocol).to_string();
        let options = ["@127.0.0.1", "-p", &port, "+noall", "+answer", "+header", "+retry=0", "+timeout=20"];
        run(tool("kdig").args(options).args(arguments)).expect_code(0).stdout
    }

    fn url(&self) -> String {
        format!("https://ns1.example.com:{}{PATH}", self.port(Protocol::Https))
    }

    /// Status, headers in lower case, and body that curl got for `url`.
    fn curl(&self, url: &str, arguments: &[&str], body: &[u8]) -> (u16, String, Vec<u8>) {
        let port = self.port(Protocol::Https);
        let [input, output] = ["request", "response"].map(|name| self.directory.path().join(name));
        fs::write(&input, body).expect("written");
        let mut curl = tool("curl");
        curl.args(["--silent", "--show-error", "--include", "--noproxy", "*", "--max-time", "20", "--cacert"])
            .arg(self.directory.path().join("tls.crt"))
            .args(["--resolve", &format!("ns1.example.com:{port}:127.0.0.1"), url])
            .args(arguments)
            .stdin(fs::File::open(input).expect("a file"))
            .stdout(fs::File::create(&output).expect("a file"))
            .stderr(Stdio::piped());
        let stderr = Process::spawn(&mut curl).capture().finish().stderr;
        let stdout = fs::read(output).expect("a file");
        let at = |mut from: usize| {
            // Anything up to a `100 Continue` is not the response.
            loop {
                let end = from
                    + stdout[from..].windows(4).position(|end| end == b"\r\n\r\n").unwrap_or_else(|| {
                        unreachable!("no header: {arguments:?} {}{stderr}", String::from_utf8_lossy(&stdout),)
                    });
                if !stdout[from..end].starts_with(b"HTTP/1.1 100") {
                    return (from, end);
                }
                from = end + 4;
            }
        };
        let (start, end) = at(0);
        let header = String::from_utf8_lossy(&stdout[start..end]).to_lowercase();
        let status = header.split(' ').nth(1).expect("a status").trim().parse().expect("a number");
        (status, header, stdout[end + 4..].to_vec())
    }
}

fn base64url(octets: &[u8]) -> String {
    data_encoding::BASE64URL_NOPAD.encode(octets)
}

/// The output of openssl's client about a handshake.
fn openssl(port: u16, arguments: &[&str]) -> String {
    let options = ["s_client", "-connect", &format!("127.0.0.1:{port}"), "-servername", "ns1.example.com"];
    let mut client = Process::start(tool("openssl").args(options).args(arguments));
    client.wait();
    client.stdout() + &client.stderr()
}

#[test]
fn kdig_is_answered_over_every_encrypted_transport() {
    let fixture = Fixture::new();
    let certificate = fixture.directory.path().join("tls.crt");
    let authority = format!("+tls-ca={}", certificate.display());
    let cases: [(Protocol, &[&str]); 6] = [
        (Protocol::Tls, &["+tls"]),
        (Protocol::Tls, &[&authority, "+tls-hostname=ns1.example.com"]),
        (Protocol::Https, &["+https"]),
        (Protocol::Https, &["+https-get"]),
        (Protocol::Https, &[&authority, "+https=ns1.example.com/dns-query"]),
        (Protocol::Quic, &["+quic"]),
    ];
    for (protocol, arguments) in cases {
        let small = fixture.kdig(protocol, &[arguments, &["www.example.com", "A"]].concat());
        assert!(small.contains("NOERROR") && small.contains("192.0.2.1"), "{arguments:?}: {small}");
        let large = fixture.kdig(protocol, &[arguments, &["big.example.com", "TXT"]].concat());
        assert_eq!(large.matches("text-number-").count(), 100, "{arguments:?}: {large}");
        let none = fixture.kdig(protocol, &[arguments, &["nothing.example.com", "A"]].concat());
        assert!(none.contains("NXDOMAIN"), "{arguments:?}: {none}");
    }
}

#[test]
fn kdig_keeps_a_connection_for_many_queries() {
    let fixture = Fixture::new();
    for (protocol, option) in [(Protocol::Tls, "+tls"), (Protocol::Https, "+https"), (Protocol::Quic, "+quic")] {
        // More than the 100 after which some servers close a QUIC connection.
        let names: Vec<_> = std::iter::repeat_n("www.example.com", 150).collect();
        let answers = fixture.kdig(protocol, &[&[option, "+keepopen"], &names[..]].concat());
        assert_eq!(answers.matches("192.0.2.1\n").count(), 150, "{option}");
    }
}

/// RFC 8484 sections 4 and 5.
#[test]
fn curl_gets_answers_by_get_and_post_over_both_versions_of_http() {
    let fixture = Fixture::new();
    let question = with_edns(query("www.example.com", "A"), 1232, 0, 0, &[]);
    let get = format!("{}?dns={}", fixture.url(), base64url(&question));
    let post = ["--header", "content-type: application/dns-message", "--data-binary", "@-"];
    for (version, line) in [("--http1.1", "http/1.1 200"), ("--http2", "http/2 200")] {
        let by_get = fixture.curl(&get, &[version], &[]);
        let by_post = fixture.curl(&fixture.url(), &[&[version], &post[..]].concat(), &question);
        for (status, header, body) in [by_get, by_post] {
            assert_eq!(status, 200, "{header}");
            assert!(header.starts_with(line), "{header}");
            assert!(header.contains("\r\ncontent-type: application/dns-message"), "{header}");
            assert!(header.contains("\r\ncache-control: max-age=180"), "{header}");
            assert!(header.contains(&format!("\r\ncontent-length: {}", body.len())), "{header}");
            assert_eq!(show(&body).matches("answer www.example.com. 180 A 192.0.2.").count(), 2);
        }
        let (status, header, body) = fixture.curl(&get, &[version, "--head"], &[]);
        assert_eq!((status, body), (200, Vec::new()), "{header}");
        assert!(header.contains("\r\ncontent-type: application/dns-message"), "{header}");

        // The negative TTL of the zone is 30; an error is not cached at all.
        let negative = base64url(&query("nothing.example.com", "A"));
        let (_, header, body) = fixture.curl(&format!("{}?dns={negative}", fixture.url()), &[version], &[]);
        assert!(header.contains("\r\ncache-control: max-age=30"), "{header}");
        assert!(show(&body).starts_with("NXDOMAIN"));
        for (qname, record_type) in [("example.net", "A"), ("example.com", "AXFR")] {
            let refused = base64url(&query(qname, record_type));
            let (status, header, body) = fixture.curl(&format!("{}?dns={refused}", fixture.url()), &[version], &[]);
            assert_eq!(status, 200, "{header}");
            assert!(header.contains("\r\ncache-control: no-store"), "{header}");
            assert_eq!(show(&body), "REFUSED", "{qname} {record_type}");
        }
    }
}

#[test]
fn each_invalid_request_gets_the_matching_http_status() {
    let fixture = Fixture::new();
    let url = fixture.url();
    let question = query("www.example.com", "A");
    let encoded = base64url(&question);
    let (large, long) = (vec![b'0'; 65_536], "A".repeat(20_000));
    let message = "content-type: application/dns-message";
    let header = format!("x-long: {}", "x".repeat(40_000));
    let mut answer = question.clone();
    answer[2] |= 0x80;
    let post: &[&str] = &["--header", message, "--data-binary", "@-"];
    let cases: [(u16, String, &[&str], &[u8]); 14] = [
        (404, url.replace(PATH, "/"), &[], b""),
        (404, format!("{url}/"), &[], b""),
        (400, url.clone(), &[], b""),
        (400, format!("{url}?dns="), &[], b""),
        (400, format!("{url}?name=www.example.com"), &[], b""),
        (400, format!("{url}?dns={encoded}="), &[], b""),
        (400, format!("{url}?dns=%20"), &[], b""),
        (400, format!("{url}?dns={}", base64url(&answer)), &[], b""),
        (405, format!("{url}?dns={encoded}"), &["--request", "PUT"], b""),
        (413, url.clone(), post, &large),
        (414, format!("{url}?dns={long}"), &[], b""),
        (415, url.clone(), &["--header", "content-type: text/plain", "--data-binary", "@-"], &question),
        (400, url.clone(), post, b"short"),
        (431, format!("{url}?dns={encoded}"), &["--header", &header], b""),
    ];
    for version in ["--http1.1", "--http2"] {
        for (expected, url, arguments, body) in &cases {
            let (status, header, _) = fixture.curl(url, &[&[version], *arguments].concat(), body);
            assert_eq!(status, *expected, "{version} {url:.100} {header}");
            assert_eq!(header.contains("\r\nallow: get, head, post"), status == 405, "{header}");
        }
        let (status, ..) = fixture.curl(&format!("{url}?a=b&dns={encoded}&c"), &[version], &[]);
        assert_eq!(status, 200, "other parameters are ignored");
    }
}

#[test]
fn tls_1_2_and_1_3_work_sessions_resume_and_other_protocols_are_refused() {
    let fixture = Fixture::new();
    let port = fixture.port(Protocol::Tls);
    for (version, name) in [("-tls1_2", "TLSv1.2"), ("-tls1_3", "TLSv1.3")] {
        let text = openssl(port, &[version, "-alpn", "dot"]);
        assert!(text.contains(&format!("New, {name}")), "{text}");
        assert!(text.contains("ALPN protocol: dot"), "{text}");
        assert!(openssl(port, &[version]).contains("No ALPN negotiated"), "an ALPN is not required");
    }
    let text = openssl(port, &["-tls1_2", "-reconnect"]);
    assert_eq!(text.matches("Reused, TLSv1.2").count(), 5, "{text}");
    assert!(openssl(port, &["-alpn", "h2"]).contains("no application protocol"), "HTTP is not spoken there");
    let https = fixture.port(Protocol::Https);
    assert!(openssl(https, &["-alpn", "http/1.1,h2"]).contains("ALPN protocol: h2"), "HTTP/2 where both are offered");
    assert!(openssl(https, &["-alpn", "http/1.1"]).contains("ALPN protocol: http/1.1"));
    assert!(!openssl(port, &["-tls1_1"]).contains("Cipher is TLS"), "TLS 1.1 is refused");
}

#[test]
fn openssl_and_kdig_accept_a_reloaded_certificate() {
    let fixture = Fixture::new();
    let shown = |protocol| {
        let text = openssl(fixture.port(protocol), &["-showcerts"]);
        let start = text.find("-----BEGIN CERTIFICATE-----").expect("a certificate");
        text[start..].split("-----END").next().expect("its end").replace('\n', "")
    };
    let written = || {
        let text = fs::read_to_string(fixture.directory.path().join("tls.crt")).expect("a file");
        text.split("-----END").next().expect("its end").replace(['\n', '\r'], "")
    };
    assert_eq!((shown(Protocol::Tls), shown(Protocol::Https)), (written(), written()));
    write_certificate(fixture.directory.path(), "ns1.example.com");
    assert!(fixture.server.reload_changed_certificates().is_empty());
    assert_eq!((shown(Protocol::Tls), shown(Protocol::Https)), (written(), written()));
    assert!(fixture.kdig(Protocol::Quic, &["+quic", "www.example.com"]).contains("192.0.2.1"));
}

#[test]
fn an_update_is_answered_over_https() {
    let (fixture, (request, check)) = (Fixture::new(), update::request());
    let arguments = ["--header", "content-type: application/dns-message", "--data-binary", "@-"];
    check(&fixture.curl(&fixture.url(), &arguments, &request).2);
}
