//! Answers a query with the code that serves real clients, and formats the records of an answer as text.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr},
};

use hickory_proto::{
    op::{Message, MessageType, OpCode, Query, ResponseCode},
    rr,
    serialize::binary::{BinEncodable, BinEncoder, NameEncoding},
};
use mcdns_dns::{OwnerName, RecordType, Ttl, display_rdata};
use mcdns_serve::{Answer, Client, Condition, Policy, Responder, Transport};
use mcdns_zone::Snapshot;

use super::explain::Answered;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The message for an answer that is not a DNS message, or has data that does not fit its type.
pub const UNREADABLE: &str = "the answer cannot be read";

/// Answers a query from the snapshot, as a server would whose readiness is `condition`. Without a `client`, the query
/// has no location.
pub fn answer(
    snapshot: &Snapshot,
    condition: Condition,
    name: &OwnerName,
    asked: RecordType,
    client: Option<IpAddr>,
) -> Answered {
    let nothing = |rcode: &str| Answered { asked, rcode: rcode.to_owned(), records: Vec::new() };
    let Ok(query_name) = rr::Name::from_labels(name.labels()) else { return nothing("FORMERR") };
    let mut message = Message::new(0, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(query_name, rr::RecordType::from(asked.0)));
    let Ok(octets) = message.to_vec() else { return nothing("FORMERR") };
    let mut responder = Responder::default();
    let policy = Policy { condition, ..Policy::default() };
    let client =
        Client { address: (client.unwrap_or(Ipv4Addr::UNSPECIFIED.into()), 0).into(), transport: Transport::Tcp };
    let answer = responder.respond(snapshot, &policy, &octets, &client);
    let Answer::Message(reply) = answer else { return nothing("no answer") };
    let Ok(reply) = Message::from_vec(reply.octets) else { return nothing(UNREADABLE) };
    let Ok(records) = Received::read_answers(&reply) else { return nothing(UNREADABLE) };
    Answered { asked, rcode: mnemonic(reply.response_code), records: records.iter().map(ToString::to_string).collect() }
}

/// A record of an answer.
///
/// It is displayed in master file format. The `Display` of `hickory-proto` is not used, because it omits quotes and
/// passes control characters through to the terminal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Received {
    /// Owner name.
    pub owner: OwnerName,
    /// TTL.
    pub ttl: Ttl,
    /// Type.
    pub record_type: RecordType,
    /// RDATA in presentation format: names in lower case, everything else as it was sent.
    pub data: String,
}

impl Received {
    /// Converts a parsed record.
    pub fn read(record: &rr::Record) -> Result<Self> {
        let owner = OwnerName::from_wire(&octets(&record.name)?)?;
        let record_type = RecordType(u16::from(record.record_type()));
        let data = display_rdata(record_type, &octets(&record.data)?);
        Ok(Self { owner, ttl: record.ttl, record_type, data })
    }

    /// Converts the answer section. Addresses are sorted within their RRset, because servers rotate them.
    pub fn read_answers(message: &Message) -> Result<Vec<Self>> {
        let mut records = message.answers.iter().map(Self::read).collect::<Result<Vec<_>>>()?;
        for rrset in
            records.chunk_by_mut(|one, other| (&one.owner, one.record_type) == (&other.owner, other.record_type))
        {
            rrset.sort_by_cached_key(|record| record.data.parse::<IpAddr>().ok());
        }
        Ok(records)
    }
}

impl fmt::Display for Received {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { owner, ttl, record_type, data } = self;
        write!(f, "{} {ttl} IN {record_type} {data}", owner.fqdn())
    }
}

/// A part of a message in wire format, names uncompressed.
fn octets(part: &impl BinEncodable) -> Result<Vec<u8>> {
    let mut octets = Vec::new();
    let mut encoder = BinEncoder::new(&mut octets);
    encoder.set_name_encoding(NameEncoding::Uncompressed);
    part.emit(&mut encoder)?;
    Ok(octets)
}

/// RCODE by its mnemonic of the IANA registry, as dig prints it.
pub fn mnemonic(rcode: ResponseCode) -> String {
    match rcode {
        ResponseCode::NoError => "NOERROR".to_owned(),
        ResponseCode::FormErr => "FORMERR".to_owned(),
        ResponseCode::ServFail => "SERVFAIL".to_owned(),
        ResponseCode::NXDomain => "NXDOMAIN".to_owned(),
        ResponseCode::NotImp => "NOTIMP".to_owned(),
        ResponseCode::Refused => "REFUSED".to_owned(),
        ResponseCode::YXDomain => "YXDOMAIN".to_owned(),
        other => format!("RCODE{}", u16::from(other)),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use mcdns_engine::{Engine, Options, Setup};
    use mcdns_model::{HostAddressesFact, ObjectKey, Observation, Resource};
    use mcdns_sources::directory::{self, Directory};

    use super::*;

    struct Federation(Engine, mcdns_runtime::catalog::Catalog);

    impl Federation {
        fn new(options: Options, incomplete: bool) -> Self {
            Self(
                Engine::new(Setup { options, ..Setup::default() }),
                mcdns_runtime::catalog::Catalog::new(Arc::default(), incomplete),
            )
        }

        fn observe(&mut self, observations: &[Observation]) {
            let now = mcdns_runtime::now();
            let mut update = self.0.step(observations, Some(now));
            self.1.commit_update(&mut self.0, &mut update, false, now).unwrap();
        }
    }

    /// The objects of the demo, with one more host for its ingress.
    fn demo(host: &str) -> Vec<Observation> {
        let mut demo =
            Directory::new("../../deploy/demo/two-regions", directory::Options::default()).load().expect("the demo");
        for object in demo.observations.iter_mut().filter_map(|one| one.object.as_mut()) {
            if let Resource::IngressRecord(fact) = &mut Arc::make_mut(object).resource {
                fact.hosts.push(host.to_owned());
            }
        }
        demo.observations
    }

    fn rcode(federation: &Federation, name: &str) -> String {
        let name = OwnerName::parse(name).expect("a name");
        answer(&federation.1.store().load(), Condition::Ready, &name, RecordType::A, None).rcode
    }

    #[test]
    fn a_wildcard_that_waits_stands_for_the_names_that_it_would_cover() {
        let options = Options { advertise: vec![[192, 0, 2, 53].into()], ..Options::default() };
        let mut federation = Federation::new(options, false);
        federation.observe(&demo("*.example.com"));
        let rcodes = ["any.example.com", "a.b.example.com", "a.ns1.example.com"].map(|name| rcode(&federation, name));
        assert_eq!(rcodes, ["SERVFAIL", "SERVFAIL", "NXDOMAIN"]);
    }

    #[test]
    fn names_that_may_exist_fail_and_only_others_are_denied() {
        let mut federation = Federation::new(Options::default(), true);
        federation.observe(&demo("www.example.com"));
        assert_eq!(
            (rcode(&federation, "example.com").as_str(), rcode(&federation, "other.example.com").as_str()),
            ("SERVFAIL", "SERVFAIL")
        );
        // The name of the zone itself always has some records, and now waits for addresses.
        federation.observe(&demo("example.com"));
        assert_eq!(rcode(&federation, "example.com"), "SERVFAIL");
        federation.1.set_complete(&mut federation.0);
        // Their load balancers have host names, and no resolver has answered yet.
        let waiting = ["checkout.shop.galactic.svc.example.com", "any.shop.example.com", "example.com"];
        let rcodes = |federation: &Federation| waiting.map(|name| rcode(federation, name));
        assert_eq!(rcodes(&federation), ["SERVFAIL"; 3]);
        assert_eq!(rcode(&federation, "other.example.com"), "NXDOMAIN");
        let hosts: Vec<Arc<str>> = federation.0.inspect().host_names().cloned().collect();
        let fact = HostAddressesFact { addresses: vec![[192, 0, 2, 1].into()], ttl: None };
        let resolved =
            |host: &Arc<str>| Observation::new(ObjectKey::host_addresses(host), Resource::HostAddresses(fact.clone()));
        federation.observe(&hosts.iter().map(resolved).collect::<Vec<_>>());
        assert_eq!(rcodes(&federation), ["NOERROR"; 3]);
        assert_eq!(rcode(&federation, "other.example.com"), "NXDOMAIN");
    }

    #[test]
    fn a_name_of_any_octets_can_be_asked_for() {
        let name = OwnerName::parse("münchen.example.com").expect("a name");
        let rcode = |condition| answer(&Snapshot::default(), condition, &name, RecordType::A, None).rcode;
        assert_eq!(rcode(Condition::Ready), "REFUSED");
        assert_eq!(rcode(Condition::NotReady), "SERVFAIL");
    }

    #[test]
    fn records_read_as_in_a_master_file() {
        let record = |number: u16, octets: &[u8]| {
            let rdata = rr::rdata::NULL::with(octets.to_vec());
            let data = rr::RData::Unknown { code: rr::RecordType::from(number), rdata };
            let owner = rr::Name::from_ascii("A.test.").expect("a name");
            Received::read(&rr::Record::from_rdata(owner, 60, data)).expect("a record").to_string()
        };
        assert_eq!(record(39, b"\x01B\x04test\x00"), "a.test. 60 IN DNAME b.test.");
        assert_eq!(record(16, b"\x03A\x1bb\x01\\"), r#"a.test. 60 IN TXT "A\027b" "\\""#);
        assert_eq!(record(65_400, &[0xde, 0xad, 0xbe, 0xef]), r"a.test. 60 IN TYPE65400 \# 4 DEADBEEF");
    }
}
