//! Runs the attempts that [`Rounds`](crate::rounds::Rounds) asks for.

use std::{
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use mcdns_model::turns::Lane;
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
