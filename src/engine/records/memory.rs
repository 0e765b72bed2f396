//! What an engine knows beside its observations: what must be kept with them over a restart.

use std::collections::BTreeMap;

use mcdns_model::{ClusterName, Locality, Timestamp};
use serde::{Deserialize, Serialize};

use super::{engine::Engine, hold::Holds};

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
    /// What is to be kept over a restart.
    pub fn memory(&self) -> Memory {
        Memory {
            first_unready: self.clusters.first_unready.clone(),
            holds: self.holds.to_keep(),
            localities: self.clusters.last_localities.clone(),
        }
    }

    /// Takes back what [`Engine::memory`] gave before a restart; before the first observation.
    pub fn remember(&mut self, memory: Memory) {
        self.clusters.first_unready = memory.first_unready;
        self.clusters.last_localities = memory.localities;
        self.holds.recover(memory.holds);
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
