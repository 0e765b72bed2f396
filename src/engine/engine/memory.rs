//! What must survive a restart beside the observed objects.

use std::collections::BTreeMap;

use mcdns_model::{ClusterName, Locality, Timestamp};
use serde::{Deserialize, Serialize};

use super::Engine;
use crate::{guard::Holds, traffic::TrafficMemory};

/// To be taken from one engine and given to the next.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Memory {
    /// When clusters were first seen unready.
    first_unready: BTreeMap<ClusterName, Timestamp>,
    /// What is held.
    holds: Holds,
    /// Where clusters were that do not say it now.
    #[serde(default)]
    localities: BTreeMap<ClusterName, Locality>,
}

impl Engine {
    /// Returns what to keep over a restart. Taking and comparing it is cheap, however many objects are held.
    pub fn memory(&self) -> Memory {
        Memory {
            first_unready: self.facts.clusters().first_unready.clone(),
            holds: self.guard.memory(),
            localities: self.facts.clusters().last_localities.clone(),
        }
    }

    /// Takes back what [`Engine::memory`] gave before a restart; before the first observation.
    pub fn remember(&mut self, memory: Memory) {
        self.facts.recover_clusters(memory.first_unready, memory.localities);
        self.guard.recover(memory.holds);
    }

    /// Restores local cordons before the first observation, so that no answer is ever computed without them.
    pub fn preset_cordons(&mut self, cordons: BTreeMap<ClusterName, bool>) {
        self.facts.preset_cordons(cordons);
    }

    /// Restores verdicts and drains before the first observation.
    pub fn remember_traffic(&mut self, memory: TrafficMemory) {
        self.traffic.recover(memory);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_program_before_localities_wrote_is_understood() {
        let memory: Memory = serde_json::from_str(r#"[{"c1": 5}, {"held": [], "used": ["a"]}]"#).expect("two parts");
        assert_eq!((memory.first_unready["c1"], memory.localities.len()), (Timestamp(5), 0));
    }
}
