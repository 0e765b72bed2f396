//! The responses of `/explain` and `/history`.

use std::{net::IpAddr, sync::Arc};

use mcdns_core::{
    check::{Diagnostic, hints},
    clients::ClientMap,
    dns::{OwnerName, RecordType, Rrset, Ttl, display_rdata},
    model::Timestamp,
    records::{Engine, Explanation, TrafficExplanation},
};
use mcdns_serve::Condition;
use mcdns_state::Change;
use serde::{Deserialize, Serialize};

use crate::answer::answer;

/// An explanation together with the answers it explains.
#[derive(Debug, Serialize, Deserialize)]
pub struct Explained {
    /// What a client gets, by type asked for.
    pub answers: Vec<Answered>,
    /// Why.
    #[serde(flatten)]
    pub explanation: Explanation,
    /// The steps of traffic management, if a policy or a drain applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<TrafficExplanation>,
}

/// What is to be explained.
#[derive(Debug, Clone, Copy)]
pub struct Question<'a> {
    /// The name.
    pub name: &'a OwnerName,
    /// A and AAAA by default.
    pub record_type: Option<RecordType>,
    /// The client's address.
    pub client: Option<IpAddr>,
}

/// What a client gets.
#[derive(Debug, Serialize, Deserialize)]
pub struct Answered {
    /// Type asked for.
    pub asked: RecordType,
    /// RCODE.
    pub rcode: String,
    /// Records of the answer section in presentation format.
    pub records: Vec<String>,
}

/// A change of a name.
#[derive(Debug, Serialize, Deserialize)]
pub struct Changed {
    /// When it was computed.
    pub at: Timestamp,
    /// The generation that it belongs to.
    pub generation: u64,
    /// Zone of the name.
    pub apex: OwnerName,
    /// The name.
    pub owner: OwnerName,
    /// Its RRsets until then; empty where it did not exist.
    pub before: Vec<RrsetText>,
    /// Its RRsets from then on; empty where it is gone.
    pub after: Vec<RrsetText>,
    /// Which observations caused it.
    pub reason: String,
}

/// Type, TTL and the data in presentation format.
pub type RrsetText = (RecordType, Ttl, Vec<String>);

impl From<&Change> for Changed {
    fn from(change: &Change) -> Self {
        let Change { at, generation, apex, owner, before, after, reason } = change;
        let text = |rrset: &Rrset| {
            let data = rrset.data().iter().map(|data| display_rdata(rrset.record_type, data));
            (rrset.record_type, rrset.ttl, data.collect())
        };
        Self {
            at: *at,
            generation: *generation,
            apex: apex.clone(),
            owner: owner.clone(),
            before: before.iter().map(text).collect(),
            after: after.iter().map(text).collect(),
            reason: reason.clone(),
        }
    }
}

/// Adds the answers to the explanation, A and AAAA unless one type is asked for, and what of the `findings` may be the
/// cause. With `knows_zones`, a snapshot without zones means that there are none; else the server still waits for them.
pub fn explained<'d>(
    Question { name, record_type, client }: Question<'_>,
    engine: &Engine,
    clients: &Arc<ClientMap>,
    knows_zones: bool,
    mut explanation: Explanation,
    findings: impl IntoIterator<Item = &'d Diagnostic>,
) -> Explained {
    explanation.hints.splice(0..0, hints(name, explanation.record.is_none(), findings));
    let types = record_type.map_or_else(|| vec![RecordType::A, RecordType::AAAA], |one| vec![one]);
    let snapshot = &engine.snapshot().clone().with_clients(clients.clone());
    let is_ready = knows_zones || snapshot.zones().len() > 0;
    let condition = if is_ready { Condition::Ready } else { Condition::NotReady };
    let answers = types.into_iter().map(|asked| answer(snapshot, condition, name, asked, client)).collect();
    Explained { answers, explanation, traffic: engine.explain_traffic(name, clients, client) }
}
