//! Fuzzes zones that are signed online. hickory-proto computes the data that each signature must cover.

use std::{collections::BTreeSet, panic::AssertUnwindSafe, sync::Arc};

use bolero::produce;
use fuzzing::check;
use hickory_proto::{
    dnssec::{TBS, rdata::RRSIG},
    op::{Message, OpCode, ResponseCode},
    rr::{DNSClass, Record, RecordData as _, RecordType as Type},
};
use mcdns_dns::{OwnerName, RecordType, Rrset, Ttl};
use mcdns_serve::{Answer, Responder, Transport};
use mcdns_zone::{Signers, Snapshot, ZoneSigner};
use sha2::{Digest as _, Sha512};

use crate::fuzz::{
    exchange::Exchange,
    fixture::{Fixture, SNAPSHOTS},
    invariants, strict, support,
};

/// A mock signer whose signature is the digest of the signed data.
#[derive(Debug)]
struct Digester(OwnerName);

impl ZoneSigner for Digester {
    fn identity(&self) -> u64 {
        self.0.as_wire().len() as u64
    }

    fn max_ttl(&self) -> Ttl {
        100
    }

    fn apex_rrsets(&self) -> &[Rrset] {
        &[]
    }

    fn sign(&self, owner: &[u8], kind: RecordType, ttl: Ttl, data: &[&[u8]], _: u64) -> Option<Vec<Box<[u8]>>> {
        let name = OwnerName::from_wire(owner).ok()?;
        let labels = u8::try_from(name.label_count() - usize::from(name.is_wildcard())).ok()?;
        let (kind, ttl) = (kind.0.to_be_bytes(), ttl.to_be_bytes());
        let head = [&kind[..], &[13, labels], &ttl, &[0; 10], self.0.as_wire()].concat();
        let mut digest = Sha512::new_with_prefix(&head);
        for data in data {
            digest.update([owner, &kind, &[0, 1], &ttl, &u16::try_from(data.len()).ok()?.to_be_bytes(), data].concat());
        }
        Some(vec![[&head[..], &digest.finalize()].concat().into()])
    }
}

pub(crate) fn signed(snapshot: &Snapshot) -> Snapshot {
    let signer = |apex: &OwnerName| (apex.clone(), Arc::new(Digester(apex.clone())) as Arc<dyn ZoneSigner>);
    let signers: Signers = snapshot.zones().map(|zone| signer(zone.apex())).collect();
    snapshot.clone().with_signers(&Arc::new(signers))
}

/// The answer, if it is one message that hickory-proto can be expected to read.
fn resolve(fixture: &Fixture, responder: &mut Responder, snapshot: &Snapshot, exchange: &Exchange) -> Option<Message> {
    let (policy, client) = (&fixture.policies[exchange.policy], support::client(exchange.transport));
    let Answer::Message(reply) = responder.respond(snapshot, policy, &exchange.request, &client) else { return None };
    let limit = usize::from(fixture.listeners[exchange.listener].udp_payload);
    assert!(exchange.transport != Transport::Udp || reply.octets.len() <= limit);
    let read = strict::read(reply.octets).expect("a well-formed answer");
    (!invariants::has_subnet_without_family(reply.octets, &read))
        .then(|| Message::from_vec(reply.octets).expect("a message"))
}

/// Returns the types of the RRsets without a signature, and checks the signatures of the others.
pub(crate) fn unsigned_types(section: &[Record]) -> BTreeSet<Type> {
    let mut unsigned = BTreeSet::new();
    let rrsets: BTreeSet<_> = section.iter().map(|record| (&record.name, record.record_type())).collect();
    for (name, kind) in rrsets.into_iter().filter(|(_, kind)| *kind != Type::RRSIG) {
        let at_name = || section.iter().filter(|record| record.name == *name);
        let mut signatures = at_name().filter_map(|record| RRSIG::try_borrow(&record.data));
        let Some(signature) = signatures.find(|signature| signature.input().type_covered == kind) else {
            unsigned.insert(kind);
            continue;
        };
        let covered = TBS::from_input(name, DNSClass::IN, signature.input(), at_name()).expect("an RRset");
        assert_eq!(signature.sig(), &Sha512::digest(covered)[..], "{name} {kind}");
        assert!(at_name().all(|record| record.record_type() != kind || record.ttl == signature.input().original_ttl));
    }
    unsigned
}

#[test]
fn a_signed_answer_has_the_same_records_and_a_signature_for_each_rrset() {
    let fixture = Fixture::new();
    let snapshots: [Snapshot; SNAPSHOTS] = std::array::from_fn(|index| signed(&fixture.snapshots[index].snapshot));
    let responders = fixture.responders();
    let mut all = AssertUnwindSafe((fixture, snapshots, responders));
    check!(10_000, produce::<Exchange>(), |exchange| {
        let (fixture, snapshots, responders) = &mut *all;
        let responder = &mut responders[exchange.listener];
        let answer = resolve(fixture, responder, &snapshots[exchange.snapshot], exchange);
        let plain = resolve(fixture, responder, &fixture.snapshots[exchange.snapshot].snapshot, exchange);
        let (Some(answer), Some(plain)) = (answer, plain) else { return };
        let [query] = &answer.queries[..] else { return };
        let is_special = matches!(u16::from(query.query_type()), 46 | 47 | 128 | 251 | 252);
        if is_special || answer.op_code != OpCode::Query || query.query_class() != DNSClass::IN || answer.truncation {
            return;
        }
        let records = |message: &Message| -> Vec<_> {
            let data = message.answers.iter().filter(|record| record.record_type() != Type::RRSIG);
            data.map(|record| (record.name.clone(), record.data.clone())).collect()
        };
        assert!(plain.truncation || records(&answer) == records(&plain));
        if answer.edns.as_ref().is_none_or(|edns| !edns.flags().dnssec_ok) {
            return assert_eq!((&answer.answers, &answer.authorities), (&plain.answers, &plain.authorities));
        }
        let has = |section: &[Record], kind| section.iter().any(|record| record.record_type() == kind);
        let is_referral = has(&answer.authorities, Type::NS);
        assert!(
            unsigned_types(&answer.answers)
                .iter()
                .all(|kind| *kind == Type::CNAME && has(&answer.answers, Type::DNAME))
        );
        assert_eq!(unsigned_types(&answer.authorities), is_referral.then_some(Type::NS).into_iter().collect());
        let needs_nsec = has(&plain.authorities, Type::SOA) || is_referral && !has(&answer.authorities, Type::DS);
        assert!(plain.truncation || has(&answer.authorities, Type::NSEC) == needs_nsec);
        assert!(answer.response_code != ResponseCode::NXDomain || plain.response_code == ResponseCode::NXDomain);
    });
}
