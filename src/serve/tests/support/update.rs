//! A signed dynamic update, and a mock consumer of the update queue that answers it with a distinctive RCODE.

use std::{sync::Arc, thread};

use mcdns_serve::{Algorithm, AnswerCheck, Clock, Key, SnapshotStore, UpdateQueue};

use super::{name, query};

const YXRRSET: u8 = 7;

pub(crate) fn key() -> Key {
    Key::new(name("updater"), Algorithm::HmacSha256, *b"an update needs a signature")
}

/// Answers every update of `example.com` with YXRRSET.
pub(crate) fn accept(store: &SnapshotStore) {
    let mut queue = UpdateQueue::default();
    let mut requests = queue.add_zone(name("example.com"));
    store.accept_updates(queue);
    thread::spawn(move || {
        while let Some(request) = requests.blocking_recv() {
            let _ = request.respond.send(YXRRSET);
        }
    });
}

/// A signed update with message ID 0, and a function that checks its answer.
pub(crate) fn request() -> (Vec<u8>, impl Fn(&[u8])) {
    let mut request = query("example.com", "SOA");
    request[..3].copy_from_slice(&[0, 0, 5 << 3]);
    let check = AnswerCheck::sign(&Arc::new(key()), &mut request, Clock::default().now());
    (request, move |answer: &[u8]| {
        assert_eq!((answer[3], check.check(answer, Clock::default().now())), (YXRRSET, Ok(())));
    })
}
