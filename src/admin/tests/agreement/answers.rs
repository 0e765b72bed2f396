//! Measures the answers at a name by sending queries.
//!
//! Answers are drawn at random. A claim is therefore accepted as soon as a sample agrees with it, and rejected only by a
//! sample so large that chance cannot explain the difference.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
};

use mcdns_dns::{OwnerName, RecordType};
use mcdns_serve::{Answer, Client, Policy, Responder, Transport};
use mcdns_zone::Snapshot;

const FEWEST_QUERIES: u32 = 2;
const MOST_QUERIES: u32 = 4096;
const SUBNETS: u32 = 1024;
/// In percentage points. It is more than twelve standard deviations of the largest sample.
const TOLERANCE: f64 = 10.0;

type Question<'a> = (&'a OwnerName, RecordType);

/// The percentage of each instance, by its index.
pub(super) type Percents = BTreeMap<usize, f64>;

/// The answers to queries for one name and type, without those after a CNAME.
#[derive(Debug, Default)]
pub(super) struct Sample {
    queries: u32,
    /// How many answers had each instance, and the sum of its parts of their addresses.
    counts: BTreeMap<usize, (u32, f64)>,
    pub has_cname: bool,
}

#[derive(Default)]
pub(super) struct Resolver {
    responder: Responder,
    policy: Policy,
}

impl Sample {
    pub(super) fn instances(&self) -> BTreeSet<usize> {
        self.counts.keys().copied().collect()
    }

    /// Whether these are the percentages of the answers that have each instance.
    pub(super) fn has_answers(&self, claimed: &Percents) -> bool {
        self.agrees(claimed, |(answers, _)| answers.into())
    }

    /// Whether these are the shares of clients that pick one address of each answer.
    pub(super) fn has_traffic(&self, claimed: &Percents) -> bool {
        self.agrees(claimed, |(_, traffic)| traffic)
    }

    fn agrees(&self, claimed: &Percents, count: impl Fn((u32, f64)) -> f64) -> bool {
        let claimed = || claimed.iter().filter(|(_, percent)| **percent > 0.0);
        claimed().map(|(instance, _)| instance).eq(self.counts.keys())
            && claimed().all(|(instance, percent)| {
                (count(self.counts[instance]) * 100.0 / f64::from(self.queries) - percent).abs() <= TOLERANCE
            })
    }

    fn add(&mut self, mut records: &[u8], count: u16) {
        self.queries += 1;
        let mut instances = Vec::new();
        for _ in 0..count {
            // The owner of the first record, and of all addresses without a CNAME, is a pointer to the question.
            if records[3] == 5 {
                self.has_cname = true;
                return;
            }
            let end = 12 + usize::from(records[11]);
            instances.push(usize::from(records[end - 1]));
            records = &records[end..];
        }
        for instance in instances {
            let (answers, traffic) = self.counts.entry(instance).or_default();
            *answers += 1;
            *traffic += 1.0 / f64::from(count);
        }
    }
}

impl Resolver {
    /// Queries until the sample `agrees` with a claim, and otherwise returns it as an error. Without a `client`, each
    /// query comes from another subnet.
    pub(super) fn sample(
        &mut self,
        snapshot: &Snapshot,
        question: Question<'_>,
        client: Option<IpAddr>,
        agrees: impl Fn(&Sample) -> bool,
    ) -> Result<Sample, Sample> {
        let mut sample = Sample::default();
        while sample.queries < MOST_QUERIES {
            let address = client.unwrap_or_else(|| Ipv4Addr::from_bits(0x6440_0001 + (sample.queries << 8)).into());
            self.ask(snapshot, question, address, &mut sample);
            if sample.queries >= FEWEST_QUERIES && agrees(&sample) {
                return Ok(sample);
            }
        }
        Err(sample)
    }

    /// Queries once from each of many subnets, from that of `first` upwards.
    pub(super) fn sample_subnets(&mut self, snapshot: &Snapshot, question: Question<'_>, first: Ipv4Addr) -> Sample {
        let mut sample = Sample::default();
        for subnet in 0..SUBNETS {
            self.ask(snapshot, question, Ipv4Addr::from_bits(first.to_bits() + (subnet << 8)).into(), &mut sample);
        }
        sample
    }

    fn ask(&mut self, snapshot: &Snapshot, (name, record_type): Question<'_>, address: IpAddr, sample: &mut Sample) {
        let header = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        let query = [&header, name.as_wire(), &record_type.0.to_be_bytes(), &[0, 1]].concat();
        let client = Client { address: (address, 53).into(), transport: Transport::Udp };
        let Answer::Message(reply) = self.responder.respond(snapshot, &self.policy, &query, &client) else {
            panic!("every query gets one message");
        };
        sample.add(&reply.octets[query.len()..], reply.octets[7].into());
    }
}
