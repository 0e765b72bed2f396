//! Queries to name servers, for the commands that compare answers.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use crate::output::Output;
use anyhow::{Context, Result, bail, ensure};
use hickory_proto::{
    op::{Edns, Message, MessageType, OpCode, Query},
    rr::{
        DNSClass, Name, RData, RecordType,
        rdata::opt::{ClientSubnet, EdnsOption},
    },
};
use mcdns_admin::answer::UNREADABLE;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    time::{Instant, timeout, timeout_at},
};

/// How long one attempt waits for an answer.
const TRY: Duration = Duration::from_secs(2);
/// The bit TC in the third octet of a message (RFC 1035 section 4.1.1).
const TRUNCATED: u8 = 0x02;
/// Number of times a query is sent over UDP before the server counts as silent.
const TRIES: usize = 2;
/// Largest answer over UDP that is asked for (RFC 9715 section 3.1).
const UDP_LIMIT: u16 = 1232;

/// Asks one server without recursion: UDP, and TCP where the answer is truncated.
pub(super) async fn ask(server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Message> {
    ask_for(None, server, name, record_type).await
}

/// Like [`ask`], on behalf of the /24 of a client (RFC 7871).
pub(super) async fn ask_for(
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

/// Like [`ask`], with signatures (RFC 3225).
pub(super) async fn ask_signed(server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Message> {
    let mut request = request(name, record_type, false);
    request.edns.get_or_insert_with(Edns::new).set_dnssec_ok(true);
    exchange(server, &request).await
}

async fn exchange(server: SocketAddr, request: &Message) -> Result<Message> {
    let answer = over_udp(server, request).await?;
    if answer.metadata.truncation { exchange_tcp(server, request).await } else { Ok(answer) }
}

/// Asks one server without recursion, over TCP only.
pub(super) async fn ask_tcp(server: SocketAddr, name: &Name, record_type: RecordType) -> Result<Message> {
    exchange_tcp(server, &request(name, record_type, false)).await
}

/// The records of this type that a resolver finds.
pub(super) async fn recurse(resolver: SocketAddr, name: &Name, record_type: RecordType) -> Result<Vec<RData>> {
    let answer = exchange(resolver, &request(name, record_type, true)).await?;
    let records = answer.answers.into_iter().filter(|record| record.record_type() == record_type);
    Ok(records.map(|record| record.data).collect())
}

/// All addresses of a host that a resolver finds, sorted; none where it finds none.
pub(super) async fn addresses(resolver: SocketAddr, host: &Name) -> Vec<IpAddr> {
    let mut found = Vec::new();
    for record_type in [RecordType::A, RecordType::AAAA] {
        found.extend(recurse(resolver, host, record_type).await.unwrap_or_default().iter().filter_map(address_of));
    }
    found.sort_unstable();
    found.dedup();
    found
}

/// The address in the data of A and AAAA.
pub(super) fn address_of(data: &RData) -> Option<IpAddr> {
    match data {
        RData::A(address) => Some(address.0.into()),
        RData::AAAA(address) => Some(address.0.into()),
        _ => None,
    }
}

/// The first `nameserver` of resolv.conf(5).
pub(super) fn system_resolver() -> Option<SocketAddr> {
    let text = std::fs::read_to_string("/etc/resolv.conf").ok()?;
    let mut addresses = text.lines().filter_map(|line| line.trim().strip_prefix("nameserver"));
    let address = addresses.find_map(|rest| rest.trim().parse::<IpAddr>().ok())?;
    Some(SocketAddr::new(address, 53))
}

/// The servers that this machine has a route to, with their names; reports the others as not queried.
pub(super) fn reachable(servers: Vec<(String, SocketAddr)>, output: Output) -> Vec<(String, SocketAddr)> {
    let (reachable, others): (Vec<_>, Vec<_>) =
        servers.into_iter().partition(|(_, address)| address.is_ipv4() || has_route(*address));
    for (name, _) in others {
        output.say(&format!("{name} is not queried: this machine has no route to it"));
    }
    reachable
}

/// False if this machine has no route to the address, as is common for IPv6. Nothing is sent.
fn has_route(server: SocketAddr) -> bool {
    let socket = std::net::UdpSocket::bind(any_address(server));
    socket.and_then(|socket| socket.connect(server)).is_ok()
}

fn request(name: &Name, record_type: RecordType, recursion: bool) -> Message {
    let mut id = [0; 2];
    // Without a random id, the port is still hard to guess.
    let _ = getrandom::fill(&mut id);
    let mut message = Message::new(u16::from_be_bytes(id), MessageType::Query, OpCode::Query);
    message.metadata.recursion_desired = recursion;
    let mut query = Query::query(name.clone(), record_type);
    query.set_query_class(DNSClass::IN);
    message.add_query(query);
    message.edns.get_or_insert_with(Edns::new).set_max_payload(UDP_LIMIT);
    message
}

async fn over_udp(server: SocketAddr, request: &Message) -> Result<Message> {
    let octets = request.to_vec().context("the query cannot be encoded")?;
    let socket = UdpSocket::bind(any_address(server)).await.context("no socket")?;
    socket.connect(server).await.context("cannot be reached")?;
    let mut buffer = vec![0; 65_535];
    for _ in 0..TRIES {
        socket.send(&octets).await.context("cannot be reached")?;
        let deadline = Instant::now() + TRY;
        while let Ok(received) = timeout_at(deadline, socket.recv(&mut buffer)).await {
            let length = received.context("cannot be reached")?;
            let octets = &buffer[..length];
            // Ignore anything that does not answer this query.
            match Message::from_vec(octets) {
                Ok(answer) if is_answer(&answer, request) => return Ok(answer),
                // Cut in the middle of a record: the whole answer comes over TCP.
                Err(_) if has_head_of_answer(octets, request) && octets[2] & TRUNCATED != 0 => {
                    let mut answer = Message::new(request.metadata.id, MessageType::Response, OpCode::Query);
                    answer.metadata.truncation = true;
                    return Ok(answer);
                }
                Err(error) if has_head_of_answer(octets, request) => return Err(error).context(UNREADABLE),
                _ => {}
            }
        }
    }
    bail!("no answer")
}

/// Servers that cannot read a query answer without a question section (RFC 9619 calls for at most one question).
fn is_answer(message: &Message, request: &Message) -> bool {
    message.metadata.message_type == MessageType::Response
        && message.metadata.id == request.metadata.id
        && (message.queries.is_empty() || message.queries == request.queries)
}

/// True for a response with the id of the request, whatever follows.
fn has_head_of_answer(octets: &[u8], request: &Message) -> bool {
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
        ensure!(is_answer(&answer, request), "the answer is to another query");
        Ok(answer)
    };
    timeout(TRY, exchange).await.context("no answer over TCP")?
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
        assert!(!is_answer(&request, &request), "an echo");
        let mut answer = request.clone();
        answer.metadata.message_type = MessageType::Response;
        assert!(is_answer(&answer, &request));
        answer.queries[0].set_name(name("WEB.example.COM."));
        assert!(is_answer(&answer, &request));
        answer.queries[0].set_name(name("api.example.com."));
        assert!(!is_answer(&answer, &request));
        answer.queries.clear();
        assert!(is_answer(&answer, &request), "a server that could not read the query");
        let octets = answer.to_vec().expect("a message");
        assert!(has_head_of_answer(&octets[..3], &request));
        answer.metadata.id ^= 1;
        assert!(!is_answer(&answer, &request));
        assert!(!has_head_of_answer(&octets, &answer));
    }
}
