//! Plans the NS records and glue that delegate a child zone to mcdns, in its parent zone at a provider. The *cut* is
//! the apex of the child zone. This module does no I/O.
//!
//! The NS records change only if at least one desired name server will have an address. Other records that mcdns owns
//! are deleted only if the cut already hides them and no NS record needs them.

use std::{collections::BTreeSet, iter};

use mcdns_dns::{OwnerName, RecordType, Rrset};
use mcdns_model::collections::StableSort as _;
use mcdns_plan::{
    Change, Content, CurrentName, CurrentZone, Group, Infrastructure, Ownership, PlanOptions, RecordSet, SkipReason,
    Unpublishable, WantedName, plan_delegated_name,
};

use super::{Cuts, Delegation, is_cut};
use crate::{
    Publisher,
    lease::is_lease_label,
    records::{addresses, name_servers},
};

/// The changes, and why others are left out.
type Planned = (Vec<Change>, Vec<SkipReason>);

pub(crate) struct Planner<'a> {
    pub(crate) publisher: &'a dyn Publisher,
    pub(crate) apex: &'a OwnerName,
    pub(crate) cuts: &'a Cuts,
    pub(crate) cut: &'a OwnerName,
    pub(crate) current: &'a CurrentZone,
    pub(crate) options: PlanOptions,
    /// The desired DS sets at the cut, if mcdns also publishes the parent zone; `None` keeps the existing sets.
    pub(crate) ds: Option<Vec<RecordSet>>,
}

impl Planner<'_> {
    pub(crate) fn plan(&self, wanted: &Delegation) -> Planned {
        let planned = self.check().and_then(|()| self.changes(wanted)).unwrap_or_else(|why| (Vec::new(), vec![why]));
        match &wanted.incomplete_reason {
            Some(why) if !planned.0.is_empty() => (Vec::new(), vec![SkipReason::Unsettled(why.clone())]),
            _ => planned,
        }
    }

    /// Fails if the delegation is another writer's, would be hidden, or would break records that are in use.
    fn check(&self) -> Result<(), SkipReason> {
        if let Some(above) = self.cut.parent().and_then(|parent| self.existing_cut(parent)) {
            return Err(Unpublishable::delegated(&above).into());
        }
        let is_foreign = |existing: &CurrentName, ownership: &Ownership| match ownership {
            Ownership::Ours => false,
            Ownership::Unowned => !self.options.adopt,
            Ownership::Foreign(_) => existing.former_owner(ownership).is_none(),
        };
        if let Some(existing) = self.current.names.get(self.cut)
            && let Some((_, ownership)) = existing.all_sets().find(|(set, _)| set.record_type == RecordType::NS)
        {
            return if is_foreign(existing, ownership) { Err(SkipReason::NotOurs(ownership.clone())) } else { Ok(()) };
        }
        if let Some((name, message)) = self.current.unreadable.iter().find(|(name, _)| name.is_at_or_below(self.cut)) {
            return Err(SkipReason::Unreadable(format!("{name}: {message}")));
        }
        for (name, existing) in &self.current.names {
            let is_hidden = name.is_at_or_below(self.cut);
            for (set, ownership) in existing.all_sets().filter(|(set, _)| set.record_type != RecordType::DS) {
                let is_inherited = existing.former_owner(ownership).is_some() && !self.options.adopt;
                let is_in_use = (is_inherited || is_foreign(existing, ownership)) && !name.labels().any(is_lease_label);
                let why = if is_hidden && is_in_use {
                    let owned_by =
                        existing.former_owner(ownership).map_or(ownership.to_string(), |one| format!("owned by {one}"));
                    format!(
                        "the delegation would hide {name} {}, which is {owned_by}; move it into the zone",
                        set.record_type
                    )
                } else if !is_hidden && matches!(&set.content, Content::Alias(to) if to.is_at_or_below(self.cut)) {
                    format!("the alias at {name} cannot follow the delegation; replace it")
                } else {
                    continue;
                };
                return Err(SkipReason::Unpublishable(why));
            }
        }
        Ok(())
    }

    fn changes(&self, wanted: &Delegation) -> Result<Planned, SkipReason> {
        let (mut changes, mut skipped) = (Vec::new(), Vec::new());
        let mut reachable = BTreeSet::new();
        for (server, glue) in &wanted.servers {
            let problem = if !server.is_at_or_below(self.cut) {
                self.lacks_address(server).then(|| format!("it has no address in {}; add one there", self.apex))
            } else if glue.is_empty() {
                let why = "it has no address for glue, which excludes loopback addresses and private ones outside the \
                           publisher's view; set serve.advertise, or its addresses in nameServers";
                Some(why.to_owned())
            } else {
                if let Some(registry) = self.publisher.registry() {
                    registry.add_name_servers([server.clone()]);
                }
                let group = self.translate(server, glue.clone())?;
                let (change, reasons) = self.plan_name(&group, "glue for", &[RecordType::NS, RecordType::DS]);
                let after = addresses(self.sets_after(server, change.as_ref()));
                if !after.is_disjoint(&addresses(group.sets())) {
                    reachable.insert(server.clone());
                }
                // The addresses at the cut are written with its NS records.
                changes.extend(change.filter(|_| server != self.cut));
                reasons.first().map(ToString::to_string)
            };
            match problem {
                Some(why) => skipped.push(SkipReason::Unpublishable(format!("name server {server}: {why}"))),
                None => _ = reachable.insert(server.clone()),
            }
        }
        if reachable.is_empty() {
            return Ok((Vec::new(), skipped));
        }
        let (change, reasons) = self.plan_cut(wanted, &reachable)?;
        let listed = name_servers(self.sets_after(self.cut, change.as_ref()));
        changes.extend(change);
        skipped.extend(reasons);
        if is_cut(self.current, self.cut) && !listed.is_disjoint(&reachable) {
            changes.extend(self.deletions(|name| listed.contains(name) || wanted.servers.contains_key(name)));
        }
        Ok((changes, skipped))
    }

    fn plan_cut(
        &self,
        wanted: &Delegation,
        reachable: &BTreeSet<OwnerName>,
    ) -> Result<(Option<Change>, Vec<SkipReason>), SkipReason> {
        // A name server that is already in the NS records stays there, with its glue, even if its addresses are
        // unknown.
        let eligible = reachable | &name_servers(self.sets_after(self.cut, None));
        let servers = wanted.servers.keys().filter(|server| eligible.contains(*server));
        let mut rrsets = wanted.servers.get(self.cut).cloned().unwrap_or_default();
        let mut frozen = Vec::from_iter(self.ds.is_none().then_some(RecordType::DS));
        frozen.extend((rrsets.is_empty() && wanted.servers.contains_key(self.cut)).then_some(RecordType::A));
        rrsets.push(Rrset::new(RecordType::NS, wanted.ttl, servers.map(|server| server.as_wire().into()).collect()));
        let group = self.translate(self.cut, rrsets)?;
        let group = Group::new(self.cut.clone(), group.sets().iter().chain(self.ds.iter().flatten()).cloned());
        Ok(self.plan_name(&group, "delegation of", &frozen))
    }

    /// Deletes mcdns's records below the cut, except the glue of this and of other delegations.
    fn deletions(&self, is_glue: impl Fn(&OwnerName) -> bool) -> Vec<Change> {
        let outside = self.current.names.iter().filter(|(name, _)| !name.is_at_or_below(self.cut));
        let of_others = name_servers(outside.flat_map(|(_, existing)| existing.all_sets()).map(|(set, _)| set));
        let hidden = self.current.ours().filter(|name| name.is_below(self.cut));
        let delete = |name: &OwnerName| {
            let has_ds = self.sets_after(name, None).iter().any(|set| set.record_type == RecordType::DS);
            let frozen: &[RecordType] = if has_ds { &[RecordType::NS, RecordType::DS] } else { &[] };
            self.plan_name(&Group::new(name.clone(), []), "hidden by", frozen).0
        };
        hidden.filter(|name| !is_glue(name) && !of_others.contains(*name)).filter_map(delete).collect()
    }

    /// Whether the parent zone is authoritative for a server's name, and has no address for it.
    fn lacks_address(&self, server: &OwnerName) -> bool {
        let is_address = |set: &&RecordSet| matches!(set.record_type, RecordType::A | RecordType::AAAA);
        server.is_at_or_below(self.apex)
            && self.cuts.above(server).is_none()
            && self.existing_cut(server.clone()).is_none()
            && !self.sets_after(server, None).iter().any(is_address)
    }

    /// The closest delegation at or above a name.
    fn existing_cut(&self, name: OwnerName) -> Option<OwnerName> {
        let mut above = iter::successors(Some(name), OwnerName::parent).take_while(|name| name.is_below(self.apex));
        above.find(|name| is_cut(self.current, name))
    }

    /// The sets of all owners at a name, after its change.
    fn sets_after<'s>(&'s self, name: &OwnerName, change: Option<&'s Change>) -> Vec<&'s RecordSet> {
        let existing = self.current.names.get(name).into_iter().flat_map(CurrentName::all_sets).map(|(set, _)| set);
        let replaced = change.and_then(Change::before).map_or_default(|before| before.group.sets());
        let written = change.and_then(Change::after).map_or_default(Group::sets);
        existing.filter(|set| !replaced.contains(set)).chain(written).collect()
    }

    fn plan_name(&self, group: &Group, role: &str, frozen: &[RecordType]) -> (Option<Change>, Vec<SkipReason>) {
        plan_delegated_name(self.current, group, &format!("{role} {}", self.cut), frozen, self.options)
    }

    fn translate(&self, owner: &OwnerName, mut rrsets: Vec<Rrset>) -> Result<Group, SkipReason> {
        rrsets.stable_sort_by_key(|rrset| rrset.record_type);
        let wanted = WantedName {
            owner: owner.clone(),
            apex: self.apex.clone(),
            ttl: rrsets.first().map_or(0, |rrset| rrset.ttl),
            rrsets,
            targets: Vec::new(),
            record: None,
            reason: String::new(),
            unsettled: None,
            infrastructure: Some(Infrastructure::Delegation),
        };
        let translation = self.publisher.translate(&wanted.into(), None);
        translation.map(|one| one.group).map_err(SkipReason::from)
    }
}
