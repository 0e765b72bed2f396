//! Queries with the DO bit, and BIND's `delv` as a validator.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    process::Command,
    time::Duration,
};

use hickory_proto::{
    dnssec::rdata::DNSSECRData,
    op::{Edns, Message},
    rr::{RData, Record},
};
use support::{process::installed, watchdog::Scratch};

use crate::dns::{self, Answer};

/// The response to a query with the DO bit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The response code and the records.
    pub answer: Answer,
    /// The tags of the keys with a signature in the answer or authority section, sorted.
    pub signers: Vec<u16>,
    /// The AD bit.
    pub is_authentic: bool,
    /// The length of the message.
    pub size: usize,
}

/// The octets of a query for `name TYPE` with the DO bit.
#[track_caller]
pub fn query(id: u16, question: &str) -> Vec<u8> {
    let (name, record_type) = dns::parts(question);
    let mut message = Message::from_vec(&dns::query(id, name, record_type)).expect("a message");
    let mut edns = Edns::new();
    edns.set_max_payload(1232).set_dnssec_ok(true);
    message.set_edns(edns);
    message.to_vec().expect("a message")
}

/// Parses the response to `question`.
pub fn read(octets: &[u8], question: &str) -> Result<Response, String> {
    let message = Message::from_vec(octets).map_err(|error| error.to_string())?;
    let signer = |record: &Record| match &record.data {
        RData::DNSSEC(DNSSECRData::RRSIG(signature)) => Some(signature.input().key_tag),
        _ => None,
    };
    let mut signers: Vec<u16> = message.answers.iter().chain(&message.authorities).filter_map(signer).collect();
    signers.sort_unstable();
    signers.dedup();
    let (_, answer) = dns::read(octets, dns::parts(question).1)?;
    Ok(Response { answer, signers, is_authentic: message.metadata.authentic_data, size: octets.len() })
}

/// Asks `name TYPE` over UDP with the DO bit.
pub fn ask(server: SocketAddr, question: &str) -> Result<Response, String> {
    let mut octets = [0; 4096];
    let mut exchange = || {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.set_read_timeout(Some(Duration::from_secs(5)))?;
        socket.send_to(&query(1, question), server)?;
        socket.recv(&mut octets)
    };
    let length = exchange().map_err(|error| format!("{question}: {error}"))?;
    read(&octets[..length], question)
}

/// Asserts that `delv` validates the answers of `server` to all questions.
///
/// `ds` is the only trust anchor, as in `example.com. IN DS 1 13 2 ABCD`. `delv` sends queries to no other server.
#[track_caller]
pub fn assert_delv_validates(server: SocketAddr, ds: &str, questions: &[&str]) {
    let fields: Vec<&str> = ds.split_whitespace().collect();
    let [apex, "IN", "DS", tag, algorithm, digest_type, digest @ ..] = &fields[..] else { panic!("not a DS: {ds}") };
    let scratch = Scratch::new("delv");
    let anchor = format!("{apex} static-ds {tag} {algorithm} {digest_type} \"{}\";", digest.concat());
    fs::write(scratch.file("anchor"), format!("trust-anchors {{ {anchor} }};\n")).expect("a file that can be written");
    for question in questions {
        let mut delv = Command::new(installed("delv"));
        delv.args([&format!("@{}", server.ip()), "-p", &server.port().to_string(), &format!("+root={apex}"), "-a"]);
        let output = delv.arg(scratch.file("anchor")).args(question.split(' ')).output().expect("delv starts");
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        let is_valid = stdout.contains("fully validated") && !stdout.contains("unsigned answer");
        assert!(is_valid, "{question} at {server} with {ds}:\n{stdout}{stderr}");
    }
}
