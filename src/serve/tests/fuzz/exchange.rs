//! Generates a fuzzed request, with its transport, listener and policy.

use std::fmt;

use bolero::{Driver, TypeGenerator};
use mcdns_serve::{AnswerCheck, Transport};

use crate::fuzz::{
    fixture::{KEYS, LISTENERS, NOW, POLICIES, SNAPSHOTS},
    generators::{Random, class, name, opt, record, record_type, soa},
};

/// A request on its way to a responder. Indices are those of [`Fixture`](crate::fuzz::fixture::Fixture).
pub(crate) struct Exchange {
    pub(crate) request: Vec<u8>,
    pub(crate) transport: Transport,
    pub(crate) snapshot: usize,
    pub(crate) listener: usize,
    pub(crate) policy: usize,
    pub(crate) ipv6: bool,
    /// Verifies the signature of the answer. `None` unless the request is signed and unmodified since.
    pub(crate) check: Option<AnswerCheck>,
}

impl TypeGenerator for Exchange {
    fn generate<D: Driver>(driver: &mut D) -> Option<Self> {
        let mut random = Random(driver);
        let transport = *random.pick(&[
            Transport::Udp,
            Transport::Udp,
            Transport::Udp,
            Transport::Udp,
            Transport::Tcp,
            Transport::Tls,
            Transport::Https,
            Transport::Quic,
        ])?;
        let snapshot = if random.once_in(6)? { random.below(SNAPSHOTS)? } else { 0 };
        let listener = random.below(LISTENERS)?;
        let policy = random.below(POLICIES)?;
        let ipv6 = random.once_in(2)?;
        let mut exchange = Self { request: Vec::new(), transport, snapshot, listener, policy, ipv6, check: None };
        if random.once_in(32)? {
            exchange.request = random.octets(80)?;
        } else {
            exchange.request = message(&mut random)?;
            if random.once_in(10)? {
                exchange.sign(&mut random)?;
            }
        }
        if random.once_in(10)? {
            exchange.mutate(&mut random)?;
        }
        Some(exchange)
    }
}

impl Exchange {
    /// Signs with one of the fixture's keys, possibly with a wrong secret or time.
    fn sign<D: Driver>(&mut self, random: &mut Random<'_, D>) -> Option<()> {
        let key = random.pick(&KEYS)?;
        let now = *random.pick(&[NOW, NOW, NOW, NOW, NOW + 300, NOW - 300, NOW - 301, NOW + 1000, 0])?;
        self.check = Some(AnswerCheck::sign(key, &mut self.request, now));
        if random.once_in(12)? {
            // Append a record, so that the TSIG record is not the last.
            let more = if random.once_in(2)? { record(random)? } else { opt(random)? };
            self.request.extend(more);
            self.request[11] = self.request[11].wrapping_add(1);
            self.check = None;
        }
        Some(())
    }

    /// Applies one to three random mutations.
    fn mutate<D: Driver>(&mut self, random: &mut Random<'_, D>) -> Option<()> {
        self.check = None;
        for _ in 0..=random.below(3)? {
            let length = self.request.len();
            if length == 0 {
                return Some(());
            }
            let at = random.below(length)?;
            match random.below(8)? {
                0..3 => self.request[at] = random.octet()?,
                3 => self.request[at] ^= 1 << random.below(8)?,
                4 => self.request.insert(at, random.octet()?),
                5 => {
                    self.request.remove(at);
                }
                6 => self.request.truncate(at),
                _ => {
                    let more = random.octets(30)?;
                    self.request.extend(more);
                }
            }
        }
        Some(())
    }
}

/// A message that is valid, or invalid only in its content.
fn message<D: Driver>(random: &mut Random<'_, D>) -> Option<Vec<u8>> {
    let mut message = random.number()?.to_be_bytes().to_vec();
    let opcode = if random.once_in(32)? { *random.pick(&[4, 4, 5, 1, 2, 3, 6, 15])? } else { 0 };
    let flags = if random.once_in(16)? { random.octet()? & 0x87 } else { u8::from(random.once_in(2)?) };
    let more = if random.once_in(8)? { random.octet()? } else { 0 };
    message.extend([opcode << 3 | flags, more, 0, 0, 0, 0, 0, 0, 0, 0]);
    let questions = if random.once_in(32)? { *random.pick(&[0, 0, 2, 3])? } else { 1 };
    let mut query_type = 0;
    for _ in 0..questions {
        query_type = record_type(random)?;
        message.extend(name(random)?);
        message.extend(query_type.to_be_bytes());
        message.extend(class(random)?.to_be_bytes());
    }
    message[5] = questions;
    if random.once_in(32)? {
        message[7] = 1;
        message.extend(record(random)?);
    }
    if query_type == 251 || random.once_in(32)? {
        message[9] = 1;
        message.extend(if random.once_in(6)? { record(random)? } else { soa(random)? });
    }
    let additional = *random.pick(&[0, 0, 0, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2])?;
    for _ in 0..additional {
        message[11] += 1;
        message.extend(if random.once_in(12)? { record(random)? } else { opt(random)? });
    }
    if random.once_in(48)? {
        let count = 4 + random.below(8)?;
        message[count] = *random.pick(&[0, 1, 2, 255])?;
    }
    Some(message)
}

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { request, transport, snapshot, listener, policy, ipv6, check } = self;
        write!(f, "{transport:?}, snapshot {snapshot}, listener {listener}, policy {policy}, IPv6 {ipv6}, ")?;
        write!(f, "signed {}, request ", check.is_some())?;
        request.iter().try_for_each(|octet| write!(f, "{octet:02x}"))
    }
}
