//! Notifications to one secondary, with intervals short enough for tests.

use mcdns_dns::Serial;
use tokio::{net::UdpSocket, time::timeout};

use super::*;
use crate::wire::QR;

/// A timeout that is long enough for a busy machine.
const WAIT: Duration = Duration::from_secs(30);
const FAST: Timing = Timing {
    tries: [Duration::from_millis(10); 5],
    probe_timeout: Duration::from_millis(100),
    min_interval: Duration::from_millis(1),
    retry_interval: Duration::from_millis(100),
};

struct Fixture {
    secondary: UdpSocket,
    soas: watch::Sender<Soa>,
    counts: Arc<Notifications>,
}

impl Fixture {
    /// A task that notifies a secondary.
    async fn begin(timing: Timing) -> Self {
        let secondary = UdpSocket::bind("127.0.0.1:0").await.expect("a socket");
        let address = secondary.local_addr().expect("an address");
        let (soas, receiver) = watch::channel(soa(1));
        let counts = Arc::<Notifications>::default();
        let policies = PolicyStore::default();
        let shared = Rc::new(Shared { policies, counts: Arc::clone(&counts), timing });
        let semaphore = Rc::new(Semaphore::new(1));
        spawn_local(notify_secondary(
            name("example.com"),
            Secondary { address, key: None, source: None },
            receiver,
            shared,
            semaphore,
        ));
        Self { secondary, soas, counts }
    }

    /// The next message and where it came from.
    async fn receive(&self) -> (Vec<u8>, SocketAddr) {
        let mut message = vec![0; 512];
        let received = timeout(WAIT, self.secondary.recv_from(&mut message)).await.expect("in time");
        let (length, from) = received.expect("a message");
        message.truncate(length);
        (message, from)
    }

    /// Answers messages with this RCODE until the totals have these values.
    async fn answer_until(&self, rcode: u8, wanted: impl Fn(NotifyTotals) -> bool) {
        let answer = async {
            while !wanted(self.counts.totals()) {
                let next = timeout(Duration::from_millis(10), self.receive());
                let Ok((mut message, from)) = next.await else { continue };
                message[2] |= QR;
                message[3] |= rcode;
                self.secondary.send_to(&message, from).await.expect("sent");
            }
        };
        timeout(WAIT, answer).await.expect("in time");
    }
}

fn name(text: &str) -> OwnerName {
    text.parse().expect("a name")
}

fn soa(serial: u32) -> Soa {
    let (refresh, retry, expire, negative_ttl, ttl) = (3600, 600, 86_400, 30, 60);
    let (primary, contact) = (name("ns1.example.com"), name("hostmaster.example.com"));
    Soa { primary, contact, serial: Serial(serial), refresh, retry, expire, negative_ttl, ttl }
}

fn run(future: impl Future<Output = ()>) {
    let runtime = runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    LocalSet::new().block_on(&runtime, future);
}

#[test]
fn an_unresponsive_secondary_is_retried_until_it_answers() {
    run(async {
        let fixture = Fixture::begin(FAST).await;
        // Retries continue while the secondary is down, although the serial does not change.
        for _ in 0..3 * FAST.tries.len() {
            let _ = fixture.receive().await;
        }
        assert_eq!(fixture.counts.totals().failed, 1, "one serial");
        fixture.answer_until(0, |totals| totals.acknowledged == 1).await;
        let sent = fixture.counts.totals().sent;
        fixture.soas.send_replace(soa(2));
        fixture.answer_until(0, |totals| totals.acknowledged == 2).await;
        assert!(fixture.counts.totals().sent > sent);
        assert_eq!(fixture.counts.totals().failed, 1);
    });
}

#[test]
fn a_refusing_secondary_is_notified_only_of_the_next_serial() {
    run(async {
        let fixture = Fixture::begin(Timing { tries: [WAIT; 5], ..FAST }).await;
        fixture.answer_until(5, |totals| totals.failed == 1).await;
        let sent = fixture.counts.totals().sent;
        // Several times the interval between tries to a silent secondary.
        sleep(5 * FAST.retry_interval).await;
        assert_eq!(fixture.counts.totals().sent, sent);
        fixture.soas.send_replace(soa(2));
        fixture.answer_until(0, |totals| totals.acknowledged == 1).await;
    });
}
