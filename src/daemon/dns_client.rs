//! Queries to name servers, for the self-check and the commands that compare answers.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use hickory_proto::{
    op::{Edns, Message, MessageType, OpCode, Query, ResponseCode},
    rr::{
        DNSClass, Name, RData, RecordType,
        rdata::opt::{ClientSubnet, EdnsOption},
    },
};
use mcdns_admin::answer::{UNREADABLE, mnemonic};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    time::{Instant, timeout, timeout_at},
};

/// How long one attempt waits for an answer.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// The TC bit in the third octet of a message (RFC 1035 section 4.1.1).
const TRUNCATED: u8 = 0x02;
/// How many times a query is sent over UDP before it times out.
const UDP_ATTEMPTS: usize = 2;
/// The advertised EDNS UDP payload size (RFC 9715 section 3.1).
const UDP_PAYLOAD_SIZE: u16 = 1232;

/// Sends a non-recursive query over UDP, and retries over TCP if the response is truncated.
pub(crate) async fn query(server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Message> {
    query_for_client(None, server, name, record_type).await
}

/// Like `query`, with the client's /24 as the EDNS Client Subnet (RFC 7871).
pub async fn query_for_client(
    client: Option<Ipv4Addr>,
    server: SocketAddr,
    name: &Name,
    record_type: RecordType,
) -> Result<Message> {
    let mut request = request(name, record_type, false);
    if let (Some(client), Some(edns)) = (client, &mut request.edns) {
        edns.options_mut().insert(EdnsOption::Subnet(ClientSubnet::new(client.into(), 24, 0)));
    }
    exchange(server, &request).await
}

/// Like [`query`], with the DO bit set to request signatures (RFC 3225).
pub(crate) async fn query_signed(server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Message> {
    let mut request = request(name, record_type, false);
    request.edns.get_or_insert_with(Edns::new).set_dnssec_ok(true);
    exchange(server, &request).await
}

async fn exchange(server: SocketAddr, request: &Message) -> Result<Message> {
    let answer = exchange_udp(server, request).await?;
    if answer.metadata.truncation { exchange_tcp(server, request).await } else { Ok(answer) }
}

/// Sends a non-recursive query over TCP.
pub(crate) async fn query_tcp(server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Message> {
    exchange_tcp(server, &request(name, record_type, false)).await
}

/// The records of this type that a resolver finds.
pub(crate) async fn resolve(resolver: SocketAddr, name: &Name, record_type: RecordType) -> Result<Vec<RData>> {
    Ok(answer_data(exchange(resolver, &request(name, record_type, true)).await?, record_type))
}

/// Like [`resolve`], but SERVFAIL and REFUSED are errors, so an empty result means that there is no such record.
pub(crate) async fn resolve_strictly(resolver: SocketAddr, name: &Name, record_type: RecordType) -> Result<Vec<RData>> {
    let answer = exchange(resolver, &request(name, record_type, true)).await?;
    ensure_resolved(&answer)?;
    Ok(answer_data(answer, record_type))
}

/// Like `resolve`, for the NS records that the name itself owns.
pub async fn resolve_name_servers(resolver: SocketAddr, name: &Name) -> Result<Vec<RData>> {
    let answer = exchange(resolver, &request(name, RecordType::NS, true)).await?;
    Ok(own_name_servers(answer, name))
}

/// Like [`resolve_strictly`], for the NS records that the name itself owns.
pub(crate) async fn resolve_name_servers_strictly(resolver: SocketAddr, name: &Name) -> Result<Vec<RData>> {
    let answer = exchange(resolver, &request(name, RecordType::NS, true)).await?;
    ensure_resolved(&answer)?;
    Ok(own_name_servers(answer, name))
}

/// A resolver follows a CNAME and returns the NS records of its target. They are dropped, because a name with a CNAME
/// is not a zone apex (RFC 2181 section 10.1).
fn own_name_servers(mut answer: Message, name: &Name) -> Vec<RData> {
    answer.answers.retain(|record| record.name == *name);
    answer_data(answer, RecordType::NS)
}

fn ensure_resolved(answer: &Message) -> Result<()> {
    let code = answer.metadata.response_code;
    ensure!(matches!(code, ResponseCode::NoError | ResponseCode::NXDomain), "it answers {}", mnemonic(code));
    Ok(())
}

fn answer_data(answer: Message, record_type: RecordType) -> Vec<RData> {
    let records = answer.answers.into_iter().filter(|record| record.record_type() == record_type);
    records.map(|record| record.data).collect()
}

/// Resolves a host name to its sorted IPv4 and IPv6 addresses. Failed lookups are ignored.
pub async fn addresses(resolver: SocketAddr, host: &Name) -> Vec<IpAddr> {
    let mut found = Vec::new();
    for record_type in [RecordType::A, RecordType::AAAA] {
        found.extend(resolve(resolver, host, record_type).await.unwrap_or_default().iter().filter_map(address_of));
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// The address in an A or AAAA record.
pub(crate) fn address_of(data: &RData) -> Option<IpAddr> {
    match data {
        RData::A(address) => Some(address.0.into()),
        RData::AAAA(address) => Some(address.0.into()),
        _ => None,
    }
}

/// The first `nameserver` of resolv.conf(5).
pub fn system_resolver() -> Option<SocketAddr> {
    let text = std::fs::read_to_string("/etc/resolv.conf").ok()?;
    let mut addresses = text.lines().filter_map(|line| line.trim().strip_prefix("nameserver"));
    let address = addresses.find_map(|rest| rest.trim().parse::<IpAddr>().ok())?;
    Some(SocketAddr::new(address, 53))
}

/// False if this machine has no route to an IPv6 address, which is common. Nothing is sent.
pub fn has_route(server: SocketAddr) -> bool {
    server.is_ipv4() || std::net::UdpSocket::bind(any_address(server)).and_then(|socket| socket.connect(server)).is_ok()
}

fn request(name: &Name, record_type: RecordType, recursion: bool) -> Message {
    let mut id = [0; 2];
    // If no random ID is available, the source port is still hard to guess.
    let _ = getrandom::fill(&mut id);
    let mut message = Message::new(u16::from_be_bytes(id), MessageType::Query, OpCode::Query);
    message.metadata.recursion_desired = recursion;
    let mut query = Query::query(name.clone(), record_type);
    query.set_query_class(DNSClass::IN);
    message.add_query(query);
    message.edns.get_or_insert_with(Edns::new).set_max_payload(UDP_PAYLOAD_SIZE);
    message
}

async fn exchange_udp(server: SocketAddr, request: &Message) -> Result<Message> {
    let octets = request.to_vec().context("the query cannot be encoded")?;
    let socket = UdpSocket::bind(any_address(server)).await.context("no socket")?;
    socket.connect(server).await.context("cannot be reached")?;
    let mut buffer = vec![0; 65_535];
    for _ in 0..UDP_ATTEMPTS {
        socket.send(&octets).await.context("cannot be reached")?;
        let deadline = Instant::now() + ATTEMPT_TIMEOUT;
        while let Ok(received) = timeout_at(deadline, socket.recv(&mut buffer)).await {
            let length = received.context("cannot be reached")?;
            let octets = &buffer[..length];
            // Ignore anything that does not answer this query.
            match Message::from_vec(octets) {
                Ok(answer) if is_response_to(&answer, request) => return Ok(answer),
                // The response was truncated within a record. The caller retries over TCP.
                Err(_) if has_response_header(octets, request) && octets[2] & TRUNCATED != 0 => {
                    let mut answer = Message::new(request.metadata.id, MessageType::Response, OpCode::Query);
                    answer.metadata.truncation = true;
                    return Ok(answer);
                }
                Err(error) if has_response_header(octets, request) => return Err(error).context(UNREADABLE),
                _ => {}
            }
        }
    }
    bail!("no answer")
}

/// Whether a message is the response to `request`. It may lack the question section, which servers omit if they cannot
/// parse the query (RFC 9619 allows at most one question).
fn is_response_to(message: &Message, request: &Message) -> bool {
    message.metadata.message_type == MessageType::Response
        && message.metadata.id == request.metadata.id
        && (message.queries.is_empty() || message.queries == request.queries)
}

/// Whether the header has the QR bit and the request's ID, even if the rest is malformed.
fn has_response_header(octets: &[u8], request: &Message) -> bool {
    octets.starts_with(&request.metadata.id.to_be_bytes()) && octets.get(2).is_some_and(|flags| flags & 0x80 != 0)
}

async fn exchange_tcp(server: SocketAddr, request: &Message) -> Result<Message> {
    let octets = request.to_vec().context("the query cannot be encoded")?;
    let length = u16::try_from(octets.len()).context("the query is too long")?;
    let exchange = async {
        let mut stream = TcpStream::connect(server).await.context("cannot be reached over TCP")?;
        stream.write_all(&[&length.to_be_bytes(), &octets[..]].concat()).await?;
        let length = stream.read_u16().await?;
        let mut answer = vec![0; usize::from(length)];
        stream.read_exact(&mut answer).await?;
        let answer = Message::from_vec(&answer).context(UNREADABLE)?;
        ensure!(is_response_to(&answer, request), "the answer is to another query");
        Ok(answer)
    };
    timeout(ATTEMPT_TIMEOUT, exchange).await.context("no answer over TCP")?
}

fn any_address(server: SocketAddr) -> SocketAddr {
    let any = if server.is_ipv4() { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    SocketAddr::new(any, 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_answer_to_the_query_counts() {
        let name = |text: &str| Name::from_ascii(text).expect("a name");
        let request = request(&name("web.example.com."), RecordType::A, false);
        assert!(!is_response_to(&request, &request), "an echo");
        let mut answer = request.clone();
        answer.metadata.message_type = MessageType::Response;
        assert!(is_response_to(&answer, &request));
        answer.queries[0].set_name(name("WEB.example.COM."));
        assert!(is_response_to(&answer, &request));
        answer.queries[0].set_name(name("api.example.com."));
        assert!(!is_response_to(&answer, &request));
        answer.queries.clear();
        assert!(is_response_to(&answer, &request), "a server that could not read the query");
        let octets = answer.to_vec().expect("a message");
        assert!(has_response_header(&octets[..3], &request));
        answer.metadata.id ^= 1;
        assert!(!is_response_to(&answer, &request));
        assert!(!has_response_header(&octets, &answer));
    }
}
