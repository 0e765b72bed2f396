//! The additions to `mcdns_publish`.

use futures::future::BoxFuture;
use mcdns_core::dns::OwnerName;
use mcdns_core::plan::{CurrentZone, Group, ManagerId, WantedName};
use mcdns_core::steering::Target;
use mcdns_publish::{ApplyReport, Batch, Capabilities, Destination, PublishError, Publisher, Unpublishable, WantedSource};
use mcdns_publish::ownership::TxtRegistry;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

implements!(Destination: Debug);

impl Publisher for super::Extended {
    fn name(&self) -> &str { loop {} }
    fn capabilities(&self) -> &Capabilities { loop {} }
    fn translate(&self, _: &WantedName) -> Result<Group, Unpublishable> { loop {} }
    fn zones(&self) -> BoxFuture<'_, Result<Vec<OwnerName>, PublishError>> { loop {} }
    fn read<'a>(&'a self, _: &'a OwnerName) -> BoxFuture<'a, Result<CurrentZone, PublishError>> { loop {} }
    fn apply<'a>(&'a self, _: &'a Batch) -> BoxFuture<'a, Result<ApplyReport, PublishError>> { loop {} }
    fn without_dangling_sets(&self, _: Group) -> Group { loop {} }
}

impl WantedSource for super::Extended {
    fn wanted_names(&self, _: &OwnerName) -> Option<Vec<WantedName>> { loop {} }
    fn wanted_name(&self, _: &OwnerName, _: &OwnerName) -> Option<Option<WantedName>> { loop {} }
    fn known_targets(&self, _: Option<&BTreeSet<OwnerName>>) -> BTreeMap<OwnerName, BTreeSet<Target>> { loop {} }
}

const _: fn(&TxtRegistry) -> &ManagerId = TxtRegistry::manager;
