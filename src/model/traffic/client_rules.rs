//! `spec.clientRules`: which pools the clients of some countries and networks may get.
//!
//! A rule narrows the pools, and the rest of the policy then runs on the remaining ones. Filtering the finished
//! decision would not work: in that decision, a healthy pool outside the rule has already displaced the rule's failing
//! pools.

use std::{ops::Deref, sync::Arc};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{SteeredName, Tier};
use crate::{
    collections::SortedSet,
    geography::{Continent, Country},
    view::PUBLIC_IPV6,
};

/// The rules of a policy, in their written order. No country, continent or network is in two of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<ClientRule>", into = "Vec<ClientRule>")]
pub struct ClientRules {
    rules: Arc<[ClientRule]>,
    matches_digest: u64,
}

/// An entry of `spec.clientRules`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientRule {
    /// Unique within the policy.
    pub name: Arc<str>,
    /// `match`.
    pub clients: ClientMatch,
    /// The pools that those clients get.
    pub to: Tier,
    /// What they get if none of those pools can serve.
    pub when_down: WhenDown,
}

/// The clients that are in any of these places. The longest network wins, then the country, then the continent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientMatch {
    /// Countries, according to the geolocation database.
    pub countries: SortedSet<Country>,
    /// Continents, according to the same database.
    pub continents: SortedSet<Continent>,
    /// Networks, without host bits.
    pub networks: SortedSet<IpNet>,
}

/// What the clients of a rule get while none of its pools can serve.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum WhenDown {
    /// The clients fall back to the next less specific rule that matches them, and finally to all pools.
    #[default]
    Leave,
    /// The clients never get a pool outside the rule.
    Stay,
}

/// This server's answers at one name, for all clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameAnswers {
    /// For the clients that no rule applies to.
    pub general: Arc<SteeredName>,
    /// Set if the name's policy has rules.
    pub by_rule: Option<Arc<RuleAnswers>>,
}

/// The answers for the clients of each rule at one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleAnswers {
    /// The rules.
    pub rules: ClientRules,
    /// One entry for each rule.
    pub answers: Vec<RuleAnswer>,
}

/// What the clients of one rule get. `Pools` is generic so that the query path can hold its encoded form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuleAnswer<Pools = Arc<SteeredName>> {
    /// The rule's pools.
    Pools {
        /// The answers of those pools.
        answers: Pools,
        /// The share of the answers in which a drain makes the clients fall back to the next less specific rule. For a
        /// client with affinity, this share has the lowest positions, like the most drained stage of a `SteeredName`.
        leaving_percent: u8,
    },
    /// The answer of the next less specific rule that matches the client.
    Leave,
    /// No address, because the rule has no pool and its clients must not leave it.
    NoData,
    /// A server failure, because the rule's pools may be in a cluster that has not been read.
    Unread,
}

impl ClientRules {
    /// The most rules in one policy. Each rule repeats the decision about every record of the policy.
    pub const MAX: usize = 32;

    /// Returns a number that is the same for two lists if the rules at each position match the same clients.
    pub fn matches_digest(&self) -> u64 {
        self.matches_digest
    }

    /// Whether no rule exists.
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }
}

impl ClientRule {
    /// Whether it has `whenDown: Stay`.
    pub fn is_strict(&self) -> bool {
        self.when_down == WhenDown::Stay
    }
}

impl ClientMatch {
    /// Whether it has countries or continents, which only a geolocation database can tell.
    pub fn needs_database(&self) -> bool {
        !self.countries.is_empty() || !self.continents.is_empty()
    }

    /// Returns a network with all public addresses of one family, if its networks add up to one.
    pub fn catch_all_network(&self) -> Option<IpNet> {
        let merged = IpNet::aggregate(&self.networks.iter().copied().collect());
        merged.into_iter().find(|network| match network {
            IpNet::V4(network) => network.prefix_len() == 0,
            IpNet::V6(network) => network.contains(&PUBLIC_IPV6),
        })
    }
}

impl From<Vec<ClientRule>> for ClientRules {
    fn from(rules: Vec<ClientRule>) -> Self {
        if rules.is_empty() {
            return Self::default();
        }
        // The authors of policies choose the input, so the hash must resist collisions.
        let matches: Vec<_> = rules.iter().map(|rule| &rule.clients).collect();
        let digest: [u8; 32] = Sha256::digest(serde_json::json!(matches).to_string()).into();
        let matches_digest = u64::from_be_bytes(std::array::from_fn(|index| digest[index]));
        Self { rules: rules.into(), matches_digest }
    }
}

impl From<ClientRules> for Vec<ClientRule> {
    fn from(rules: ClientRules) -> Self {
        rules.to_vec()
    }
}

impl Deref for ClientRules {
    type Target = [ClientRule];

    fn deref(&self) -> &[ClientRule] {
        &self.rules
    }
}

impl From<Arc<SteeredName>> for NameAnswers {
    fn from(general: Arc<SteeredName>) -> Self {
        Self { general, by_rule: None }
    }
}

impl<Pools> RuleAnswer<Pools> {
    /// Converts its pools.
    pub fn map<T>(&self, convert: impl FnOnce(&Pools) -> T) -> RuleAnswer<T> {
        match self {
            Self::Pools { answers, leaving_percent } => {
                RuleAnswer::Pools { answers: convert(answers), leaving_percent: *leaving_percent }
            }
            Self::Leave => RuleAnswer::Leave,
            Self::NoData => RuleAnswer::NoData,
            Self::Unread => RuleAnswer::Unread,
        }
    }
}
