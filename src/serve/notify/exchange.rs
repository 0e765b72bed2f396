//! Sends one NOTIFY message with retries, and checks the response.

use std::{
    hash::{BuildHasher as _, Hasher as _, RandomState},
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    sync::atomic::Ordering,
    time::Duration,
};

use mcdns_dns::{OwnerName, RecordType, Soa};
use thiserror::Error;
use tokio::{
    net::UdpSocket,
    sync::{Semaphore, watch},
    time::{Instant, sleep_until, timeout_at},
};

use super::{Secondary, Shared};
use crate::{
    clock::Clock,
    request::{CLASS_IN, HEADER, number},
    tsig::{AnswerCheck, AnswerError},
    wire::{AA, OPCODE, QR},
};

/// Opcode NOTIFY, in the third octet of the header (RFC 1996 section 3.7).
const NOTIFY: u8 = 4 << 3;
/// Largest answer that is read in full; answers consist of a question and a signature.
const MAX_RESPONSE: usize = 4096;

/// The secondary has answered with NOERROR.
#[derive(Debug)]
pub(super) struct Acknowledged;

/// Why a secondary could not be notified.
#[derive(Debug, Error)]
pub(super) enum Failure {
    /// No valid answer came back.
    #[error("no answer to {0} messages")]
    Unresponsive(usize),
    /// The secondary answered with an error.
    #[error("it answers with RCODE {0}")]
    Refused(u16),
    /// The response is not signed correctly, or the secondary refused our signature.
    #[error(transparent)]
    Signature(AnswerError),
    /// The settings refer to a key that they do not define.
    #[error("the key {0} is not known")]
    UnknownKey(OwnerName),
    /// The settings name an address that this machine does not have.
    #[error("{0} is not an address of this machine, so nothing can be sent from it")]
    Source(IpAddr),
    /// No socket could be opened or used.
    #[error("no message can be sent: {0}")]
    Socket(io::Error),
}

impl Failure {
    /// True if the other side has received the message, so that repeating it is pointless.
    pub(super) fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::Signature(_))
    }
}

/// Notifies a secondary of the newest serial. `tries` has the timeout of each attempt.
pub(super) async fn send_notify(
    apex: &OwnerName,
    secondary: &Secondary,
    soas: &mut watch::Receiver<Soa>,
    tries: &[Duration],
    shared: &Shared,
    semaphore: &Semaphore,
) -> Result<Acknowledged, Failure> {
    let mut last = Failure::Unresponsive(tries.len());
    for &timeout in tries {
        // The semaphore is never closed.
        let permit = semaphore.acquire().await;
        let policy = shared.policies.load();
        let key = match &secondary.key {
            Some(name) => Some(policy.keys.find(name).ok_or_else(|| Failure::UnknownKey(name.clone()))?),
            None => None,
        };
        let mut message = encode(apex, &soas.borrow_and_update());
        let question_end = HEADER + apex.as_wire().len() + 4;
        let check = key.map(|key| AnswerCheck::sign(key, &mut message, Clock::default().now()));
        let deadline = Instant::now() + timeout;
        match exchange(secondary, &message, question_end, check.as_ref(), deadline, shared).await {
            Ok(Some(0)) => return Ok(Acknowledged),
            Ok(Some(rcode)) => return Err(Failure::Refused(rcode)),
            Ok(None) => last = Failure::Unresponsive(tries.len()),
            Err(failure @ Failure::Signature(_)) => return Err(failure),
            Err(failure) => last = failure,
        }
        drop(permit);
        // After an immediate failure, wait out the timeout before retrying.
        sleep_until(deadline).await;
    }
    Err(last)
}

/// Sends the message and waits for an answer; returns its RCODE, or `None` if none arrives in time.
async fn exchange(
    secondary: &Secondary,
    message: &[u8],
    question_end: usize,
    check: Option<&AnswerCheck>,
    deadline: Instant,
    shared: &Shared,
) -> Result<Option<u16>, Failure> {
    let Secondary { address, source, .. } = *secondary;
    let any = || if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let source: IpAddr = source.unwrap_or_else(any);
    // A new socket for each try: its port is hard to guess, and it receives only from that address.
    let socket = UdpSocket::bind((source, 0)).await.map_err(|error| match error.kind() {
        io::ErrorKind::AddrNotAvailable => Failure::Source(source),
        _ => Failure::Socket(error),
    })?;
    socket.connect(address).await.map_err(Failure::Socket)?;
    socket.send(message).await.map_err(Failure::Socket)?;
    shared.counts.sent.fetch_add(1, Ordering::Relaxed);
    let mut answer = vec![0; MAX_RESPONSE];
    loop {
        // An error means that the port is closed or the timeout has expired.
        let Ok(Ok(length)) = timeout_at(deadline, socket.recv(&mut answer)).await else { return Ok(None) };
        let answer = &answer[..length];
        if !is_answer(answer, message, question_end) {
            continue;
        }
        match check.map(|check| check.check(answer, Clock::default().now())) {
            None | Some(Ok(())) => return Ok(Some(u16::from(answer[3] & 15))),
            Some(Err(error @ AnswerError::Refused(_))) => return Err(Failure::Signature(error)),
            // A response with a bad signature may be forged, so keep waiting for a valid response.
            Some(Err(_)) => {}
        }
    }
}

/// NOTIFY with the SOA in the answer section (RFC 1996 section 3.7).
fn encode(apex: &OwnerName, soa: &Soa) -> Vec<u8> {
    let [high, low] = random_id().to_be_bytes();
    let mut message = vec![high, low, NOTIFY | AA, 0, 0, 1, 0, 1, 0, 0, 0, 0];
    let type_and_class = [RecordType::SOA.0.to_be_bytes(), CLASS_IN.to_be_bytes()].concat();
    message.extend_from_slice(apex.as_wire());
    message.extend_from_slice(&type_and_class);
    let data = soa.data();
    message.extend_from_slice(&[0xc0, 12]);
    message.extend_from_slice(&type_and_class);
    message.extend_from_slice(&soa.ttl.to_be_bytes());
    message.extend_from_slice(&u16::try_from(data.len()).unwrap_or(u16::MAX).to_be_bytes());
    message.extend_from_slice(&data);
    message
}

/// True for an answer to this very message (RFC 1996 section 3.8): ID, QR, opcode, and the question if there is one.
fn is_answer(answer: &[u8], message: &[u8], question_end: usize) -> bool {
    answer.len() >= HEADER
        && answer[..2] == message[..2]
        && answer[2] & (QR | OPCODE) == QR | NOTIFY
        && match number(answer, 4) {
            0 => true,
            1 => answer
                .get(HEADER..question_end)
                .is_some_and(|question| question.eq_ignore_ascii_case(&message[HEADER..question_end])),
            _ => false,
        }
}

/// An unpredictable message ID, from a hash with a random key.
#[expect(clippy::cast_possible_truncation, reason = "any 16 bits will do")]
fn random_id() -> u16 {
    RandomState::new().build_hasher().finish() as u16
}
