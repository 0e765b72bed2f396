//! Runs the attempts that [`Rounds`](crate::rounds::Rounds) asks for.

use std::{
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use mcdns_model::{
    check::{Finding, Reason, Severity},
    turns::Lane,
};
use tokio::time::{MissedTickBehavior, interval, timeout};

use crate::{
    Shared,
    attempt::Client,
    connection::{Failure, Outcome},
    lock,
    rounds::Attempt,
    time_limit,
};

/// No namespace can have this name, so no team delays the default check.
const LANE: &str = "(default check)";
/// The time limit of a request, which includes a TLS handshake.
const REQUEST_LIMIT: Duration = Duration::from_secs(3);

/// Runs until the prober ends.
pub(crate) async fn run(client: Arc<Client>, shared: Arc<Shared>) {
    let lane = Lane::from(LANE);
    let limit = lock(&shared.rounds).timeout();
    let mut ticks = interval(lock(&shared.rounds).period());
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let is_cut_off = lock(&shared.rounds).is_cut_off();
        shared.set_finding(LANE, is_cut_off.then(cut_off_finding));
        while lock(&shared.rounds).is_empty() {
            shared.has_targets.notified().await;
        }
        ticks.tick().await;
        for attempt in shared.update_rounds(crate::rounds::Rounds::tick) {
            let (client, shared, lane) = (client.clone(), shared.clone(), lane.clone());
            tokio::spawn(async move {
                let outcome = make(&client, &attempt, lane, limit).await;
                shared.update_rounds(|rounds| rounds.record(&attempt, outcome, Instant::now()));
            });
        }
    }
}

fn cut_off_finding() -> Finding {
    let message = "no load balancer of any member accepts connections from this server any more; mcdns assumes that \
                   its own network has failed, and keeps its answers";
    let help = "check the network and the firewall of mcdns's Pods; if they work, repair the load balancers";
    Finding::new(Reason::AllChecksFailing, message).with_severity(Severity::Warning).help(help)
}

async fn make(client: &Client, attempt: &Attempt, lane: Lane, limit: Duration) -> Outcome {
    let _permit = timeout(limit, client.connections.acquire(lane)).await.or(Err(Failure::QUEUED))?;
    let socket = attempt.target.socket;
    let outcome = if attempt.asks {
        // Boxed, because the state of TLS is several times that of a bare connection.
        time_limit::within(REQUEST_LIMIT, Box::pin(client.ask_for_life(socket)).as_mut()).await
    } else {
        time_limit::within(limit, pin!(client.knock(socket))).await
    };
    outcome.unwrap_or(Err(Failure::TIMEOUT))
}
