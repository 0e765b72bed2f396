//! Rules that every answer must obey, whatever the request.

use hickory_proto::op::Message;
use mcdns_serve::{ListenerOptions, Reply, Transport};

use crate::fuzz::{
    exchange::Exchange,
    fixture::NOW,
    strict::{self, ParsedMessage, Record},
};

/// RCODEs that we use.
const RCODES: [u16; 10] = [0, 1, 2, 3, 4, 5, 6, 9, 16, 23];
const REFERENCE: &str = "a message that hickory-proto reads";

/// The parts of a request that its answer reflects, read independently of the server.
pub(crate) struct ParsedRequest {
    /// Name, type, class, and where it ends; `None` unless exactly one question can be read.
    question: Option<strict::Question>,
    /// Payload size and DO of all OPT records; `None` if the message cannot be read to its end.
    opts: Option<Vec<(u16, bool)>>,
    /// Whether the readable part has exactly one TSIG record, at its end.
    signed: bool,
}

/// True for requests that get no answer.
pub(crate) fn expects_no_answer(request: &[u8]) -> bool {
    request.len() < 12 || request[2] & 0x80 != 0
}

/// True if a server that trusts the counts of the header finds a signature at the end.
pub(crate) fn is_signed(request: &[u8]) -> bool {
    ParsedRequest::read(request).signed
}

/// Checks one answer against its request.
pub(crate) fn check(exchange: &Exchange, options: &ListenerOptions, apexes: &[Vec<u8>], reply: &Reply<'_>) {
    let Exchange { request, transport, .. } = exchange;
    let query = ParsedRequest::read(request);
    let octets = reply.octets;
    let limit = query.limit(*transport, options);
    assert!(octets.len() <= limit, "{} octets where {limit} are allowed", octets.len());
    let read = strict::read(octets).expect("a well-formed answer");
    if !has_subnet_without_family(octets, &read) {
        Message::from_vec(octets).expect(REFERENCE);
    }
    check_header(request, octets, &read, reply);
    check_question(&query, request, octets, &read, reply);
    check_opt(&query, &read, options, *transport);
    check_records(apexes, octets, &read, reply);
    if let Some(check) = &exchange.check
        && query.signed
    {
        // The answer to a signed request must have a valid signature, unless it is NOTAUTH or FORMERR.
        match check.check(octets, NOW) {
            Ok(()) => {}
            Err(error) => assert!(reply.rcode == 9 || reply.rcode == 1, "{error} with RCODE {}", reply.rcode),
        }
    }
}

/// True for a client subnet of family 0, which RFC 7871 section 7.1.2 has, and which hickory-proto and dnspython do not
/// know.
pub(crate) fn has_subnet_without_family(octets: &[u8], read: &ParsedMessage) -> bool {
    let options = read.opt.iter().flat_map(|opt| &opt.options);
    options.into_iter().any(|(code, data)| *code == 8 && octets[data.clone()].starts_with(&[0, 0]))
}

fn check_header(request: &[u8], octets: &[u8], read: &ParsedMessage, reply: &Reply<'_>) {
    assert_eq!(octets[..2], request[..2], "the ID");
    assert_eq!(octets[2] & 0xf9, 0x80 | request[2] & 0x79, "QR, opcode and RD");
    assert_eq!(octets[3] & 0xf0, request[3] & 0x10, "CD, and nothing in RA, Z and AD");
    let extended = read.opt.as_ref().map_or(0, |opt| u16::from(opt.extended));
    let rcode = extended << 4 | u16::from(octets[3] & 15);
    // The RCODE combines four bits from the header with the upper bits from the OPT record, if there is one.
    assert_eq!(rcode, reply.rcode, "the RCODE that is counted is the one that is sent");
    assert!(RCODES.contains(&rcode), "RCODE {rcode}");
    assert_eq!(octets[2] & 2 != 0, reply.truncated, "TC");
}

fn check_question(query: &ParsedRequest, request: &[u8], octets: &[u8], read: &ParsedMessage, reply: &Reply<'_>) {
    let Some(question) = &query.question else {
        assert!(read.question.is_none(), "no question was read, and one is echoed");
        return;
    };
    assert_eq!(reply.record_type.0, question.record_type, "the type that is counted");
    if read.question.is_none() {
        // Names so long that not even the question fits before the signature.
        assert!(reply.truncated && read.tsig && query.signed, "the question is missing");
        return;
    }
    assert_eq!(octets[12..question.end], request[12..question.end], "the question as it was asked");
}

fn check_opt(query: &ParsedRequest, read: &ParsedMessage, options: &ListenerOptions, transport: Transport) {
    if let Some(opts) = &query.opts {
        let is_cut = read.question.is_none() && read.tsig;
        assert!(read.opt.is_some() != opts.is_empty() || is_cut, "the response has OPT if the request has");
    }
    let Some(opt) = &read.opt else { return };
    assert_eq!((opt.payload, opt.version), (options.udp_payload, 0));
    assert!(!opt.compact_ok, "only a compact denial confirms CO");
    if let Some([(_, dnssec_ok)]) = query.opts.as_deref() {
        assert_eq!(opt.dnssec_ok, *dnssec_ok, "DO is copied (RFC 3225 section 3)");
    }
    let mut once: Vec<u16> = opt.options.iter().map(|(code, _)| *code).collect();
    once.sort_unstable();
    once.dedup();
    assert_eq!(once.len(), opt.options.len(), "each option once");
    for option in once {
        match option {
            3 | 8 | 10 | 15 => {}
            11 => assert!(matches!(transport, Transport::Tcp | Transport::Tls), "keepalive"),
            12 => assert!(transport.is_encrypted(), "padding"),
            _ => assert_eq!(option, 0, "an unexpected option"),
        }
    }
}

/// Every name belongs to one of our zones and is related to the question.
fn check_records(apexes: &[Vec<u8>], octets: &[u8], read: &ParsedMessage, reply: &Reply<'_>) {
    let all = || read.answers.iter().chain(&read.authorities).chain(&read.additionals);
    let Some(question) = read.question.as_ref().filter(|_| matches!(reply.rcode, 0 | 3 | 6)) else {
        assert_eq!(all().count(), 0, "records with RCODE {}", reply.rcode);
        return;
    };
    for record in all() {
        assert!(record.ttl <= 0x7fff_ffff, "a TTL above the maximum");
    }
    if question.class == 3 {
        assert!(read.authorities.is_empty() && read.additionals.is_empty());
        assert!(read.answers.iter().all(|record| (record.record_type, record.class) == (16, 3)));
        assert!(read.answers.iter().all(|record| record.owner == question.name));
        return;
    }
    let is_served = |name: &[u8]| apexes.iter().any(|apex| is_at_or_below(name, apex));
    for record in all() {
        assert_eq!(record.class, 1, "class IN");
        assert!(
            is_served(&record.owner),
            "a name outside the served zones: {:?}",
            String::from_utf8_lossy(&record.owner)
        );
    }
    // An IXFR response may contain any record of the zone, twice if it was added and removed.
    if question.record_type == 251 {
        return;
    }
    check_duplicates(octets, read);
    let last = follow(read, question);
    for record in &read.authorities {
        let is_ds = record.record_type == 43 && read.opt.as_ref().is_some_and(|opt| opt.dnssec_ok);
        assert!(matches!(record.record_type, 2 | 6) || is_ds, "type {} as authority", record.record_type);
        assert!(is_at_or_below(last, &record.owner), "an authority for another name");
        assert!(record.record_type != 6 || apexes.contains(&record.owner), "an SOA below an apex");
    }
    let targets: Vec<&[u8]> = all().map(target_name).collect();
    for record in &read.additionals {
        assert!(matches!(record.record_type, 1 | 28 | 64 | 65), "type {} as additional data", record.record_type);
        assert!(targets.contains(&&*record.owner), "unreferenced additional data");
    }
    let has = |record_type: u16| read.authorities.iter().any(|record| record.record_type == record_type);
    if reply.truncated {
        return;
    }
    match reply.rcode {
        3 => assert!(has(6) && read.authorities.len() == 1, "NXDOMAIN with an SOA"),
        // Only an empty answer needs an SOA or a referral, because a CNAME chain may end outside the served zones.
        0 if question.class == 1 && read.answers.is_empty() && octets[2] & 0x78 == 0 => {
            assert!(has(6) || has(2), "neither answer nor referral nor SOA");
            assert!(has(2) || octets[2] & 4 != 0, "AA where there is an SOA");
        }
        _ => {}
    }
}

/// Follows the chain of the answer section, which must contain nothing else; returns the last name.
fn follow<'r>(read: &'r ParsedMessage, question: &'r strict::Question) -> &'r [u8] {
    let mut name: &[u8] = &question.name;
    let mut ended = false;
    for record in &read.answers {
        if record.record_type == 39 && record.owner != name {
            assert!(is_at_or_below(name, &record.owner) && !ended, "a DNAME for another name");
            continue;
        }
        assert!(record.owner == name, "an answer for another name");
        if record.record_type == 5 && !matches!(question.record_type, 5 | 255) {
            assert!(!ended, "a CNAME with other data");
            name = &record.target;
        } else {
            assert!(record.record_type == question.record_type || question.record_type == 255, "another type");
            ended = true;
        }
    }
    name
}

/// The name whose addresses are added.
fn target_name(record: &Record) -> &[u8] {
    if matches!(record.record_type, 64 | 65) && record.target == [0] { &record.owner } else { &record.target }
}

/// No record occurs twice in a message (RFC 2181 section 5), and the records of an RRset have one TTL.
fn check_duplicates(octets: &[u8], read: &ParsedMessage) {
    let sections = [&read.answers, &read.authorities, &read.additionals];
    let mut seen: Vec<(&[u8], u16, u32, &[u8])> = Vec::new();
    for record in sections.into_iter().flatten() {
        seen.push((&record.owner, record.record_type, record.ttl, &octets[record.data.clone()]));
    }
    let count = seen.len();
    seen.sort_unstable();
    seen.dedup();
    assert_eq!(seen.len(), count, "a record twice");
    for pair in seen.windows(2) {
        let same = pair[0].0 == pair[1].0 && pair[0].1 == pair[1].1;
        assert!(!same || pair[0].2 == pair[1].2, "two TTLs in one RRset");
    }
}

/// True if `name` is `ancestor` or a subdomain of it. Both must be in lower case.
fn is_at_or_below(name: &[u8], ancestor: &[u8]) -> bool {
    let mut rest = name;
    loop {
        if rest == ancestor {
            return true;
        }
        match rest {
            [length @ 1..=63, remainder @ ..] => rest = &remainder[usize::from(*length)..],
            _ => return false,
        }
    }
}

impl ParsedRequest {
    fn read(request: &[u8]) -> Self {
        let number = |at: usize| Some(u16::from_be_bytes([*request.get(at)?, *request.get(at + 1)?]));
        let mut query = Self { question: None, opts: None, signed: false };
        let (mut at, mut is_complete) = (12, true);
        for _ in 0..number(4).unwrap_or(0) {
            let Some(end) = skip(request, at).filter(|end| end + 4 <= request.len()) else {
                is_complete = false;
                break;
            };
            // Nothing precedes a question that its name could point to.
            let is_plain = request[end - 1] == 0;
            if let (Ok((name, _)), true) = (strict::name(request, at), number(4) == Some(1) && is_plain) {
                let (record_type, class) = (number(end).unwrap_or(0), number(end + 2).unwrap_or(0));
                query.question = Some(strict::Question { name, record_type, class, end: end + 4 });
            }
            is_complete &= number(4) != Some(1) || query.question.is_some();
            at = end + 4;
        }
        let records: u32 = [6, 8, 10].map(|at| u32::from(number(at).unwrap_or(0))).iter().sum();
        let early = u32::from(number(6).unwrap_or(0)) + u32::from(number(8).unwrap_or(0));
        let (mut opts, mut signatures) = (Vec::new(), 0);
        for index in 0..records {
            let head = skip(request, at).filter(|_| is_complete);
            let Some((head, length)) = head.and_then(|head| Some((head, number(head + 8)?))) else {
                return query;
            };
            at = head + 10 + usize::from(length);
            if at > request.len() {
                return query;
            }
            match number(head) {
                Some(41) if index >= early => {
                    opts.extend(number(head + 2).zip(number(head + 6).map(|flags| flags & 0x8000 != 0)));
                }
                Some(250) => signatures += 1,
                _ => {}
            }
        }
        query.opts = is_complete.then_some(opts);
        query.signed = signatures == 1 && is_complete;
        query
    }

    /// Largest answer in octets.
    fn limit(&self, transport: Transport, options: &ListenerOptions) -> usize {
        if transport != Transport::Udp {
            return 65_535;
        }
        match self.opts.as_deref() {
            Some([]) => 512,
            Some([(payload, _)]) => usize::from((*payload).clamp(512, options.udp_payload)),
            _ => usize::from(options.udp_payload),
        }
    }
}

/// Where a name ends.
fn skip(message: &[u8], mut at: usize) -> Option<usize> {
    loop {
        match *message.get(at)? {
            0 => return Some(at + 1),
            length @ 1..=63 => at += 1 + usize::from(length),
            0xc0.. => return Some(at + 2),
            _ => return None,
        }
    }
}
