//! Which name servers and publishers of the linked sites survive a simulated failure.
//!
//! A *server site* is a linked site that answers queries, unlike an agent. It is *silent* if the others no longer hear
//! from it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The name servers and publishers after a failure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Survival {
    /// The sites whose host fails.
    pub lost: Vec<String>,
    /// The server sites that go on answering. Those that are silent already do not count.
    pub name_servers: Vec<String>,
    /// The server sites whose region is unknown. They do not count either.
    pub unlocated: Vec<String>,
    /// The server sites whose name server resolvers cannot use, according to the self-check of any site.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken_name_servers: Vec<String>,
    /// Each zone of each publisher.
    pub publishers: Vec<PublisherSurvival>,
    /// Whether the coordinator is among the lost sites.
    pub coordinator_lost: bool,
}

/// One zone of one publisher after a failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PublisherSurvival {
    /// The name of the publisher.
    pub publisher: String,
    /// The apex of the zone.
    pub zone: String,
    /// The sites that can write it without an operator's action.
    pub sites: Vec<String>,
}

impl Survival {
    /// Whether a name server and every publisher survive.
    pub fn is_safe(&self) -> bool {
        !self.name_servers.is_empty() && self.publishers.iter().all(|one| !one.sites.is_empty())
    }

    /// Returns sentences for display, each with whether it is a warning.
    pub fn sentences(&self) -> Vec<(String, bool)> {
        let survivors = |what: &str, sites: &[String]| match sites {
            [] => (format!("{what} survives at no site"), true),
            _ => (format!("{what} survives at {}", sites.join(", ")), false),
        };
        let mut all = vec![survivors("a name server", &self.name_servers)];
        for PublisherSurvival { publisher, zone, sites } in &self.publishers {
            all.push(survivors(&format!("publisher {publisher} of {zone}"), sites));
        }
        if !self.unlocated.is_empty() {
            all.push((format!("not counted, because their region is unknown: {}", self.unlocated.join(", ")), true));
        }
        for site in &self.broken_name_servers {
            all.push((
                format!("resolvers cannot use the name server of {site}; run `mcdns status` at each site"),
                true,
            ));
        }
        if self.coordinator_lost {
            all.push(("the coordinator is lost, so its tasks wait until it returns or is moved".to_owned(), true));
        }
        all
    }
}
