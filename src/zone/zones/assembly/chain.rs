//! Whether the NSEC or NSEC3 chain is closed, and lists exactly the names and types of its zone (RFC 4035 section 2.3,
//! RFC 5155 section 7.1). A signed file that has lost a name or an RRset fails this check.
//!
//! A *link* is one NSEC or NSEC3 record of the chain, and a *node* is the number of a name in the zone's `Tree`.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::BASE32_DNSSEC;
use mcdns_dns::{NameRef, OwnerName, RecordType};
use mcdns_model::collections::CollectBTree as _;

use super::{super::presigned::Hashing, APEX, Tree};
use crate::master::Records;

/// The most that RFC 5155 section 10.3 allows with any key. It bounds the time for hashing all names.
const MAX_ITERATIONS: u16 = 2500;

/// The node with the first fault, and its description.
type Fault = (u32, String);
/// The links by their owners, in canonical order.
type Chain = BTreeMap<OwnerName, Link>;

/// One NSEC or NSEC3 record.
struct Link {
    node: u32,
    next: OwnerName,
    types: BTreeSet<RecordType>,
    opts_out: bool,
}

struct Zone<'z> {
    tree: &'z Tree,
    records: &'z Records,
    /// NSEC or NSEC3.
    kind: RecordType,
    hashing: Option<Hashing>,
}

/// Checks the chain that answers use. A second chain may be incomplete, as it is while the NSEC3 parameters change.
pub(super) fn check(tree: &Tree, records: &Records) -> Result<(), Fault> {
    let mut zone = Zone { tree, records, kind: RecordType::NSEC, hashing: None };
    let parameters: BTreeSet<_> = zone.data(APEX, RecordType::NSEC3PARAM).collect_btree();
    if let Some((hashing, _)) = parameters.into_iter().find_map(Hashing::read) {
        if hashing.iterations > MAX_ITERATIONS {
            return Err((APEX, format!("its NSEC3PARAM has more than {MAX_ITERATIONS} iterations")));
        }
        zone.kind = RecordType::NSEC3;
        zone.hashing = Some(hashing);
    }
    let mut chain = Chain::new();
    for node in zone.nodes() {
        for link in zone.data(node, zone.kind).filter_map(|data| zone.link(node, data)) {
            if chain.insert(zone.name(node).into(), link).is_some() {
                return Err((node, format!("{} has several {} records", zone.name(node), zone.kind)));
            }
        }
    }
    zone.check_names(&chain)?;
    match chain.iter().zip(chain.keys().cycle().skip(1)).find(|((_, link), next)| link.next != **next) {
        Some(((owner, link), next)) => Err((
            link.node,
            format!("the {} record of {owner} leads to {}, but the next one is at {next}", zone.kind, link.next),
        )),
        None => Ok(()),
    }
}

impl<'z> Zone<'z> {
    fn name(&self, node: u32) -> NameRef<'z> {
        self.tree.name(self.records, node)
    }

    /// All nodes but those below delegations.
    fn nodes(&self) -> impl Iterator<Item = u32> {
        self.tree.all().filter(|&node| self.tree.cut_of(node).is_none_or(|cut| cut == node))
    }

    fn data(&self, node: u32, record_type: RecordType) -> impl Iterator<Item = &'z [u8]> + use<'z> {
        let Self { tree, records, .. } = *self;
        let all = tree.records(node).iter().map(move |&number| records.at(number as usize));
        all.filter(move |record| record.record_type == record_type).map(|record| record.rdata)
    }

    /// The types at a node that its link has to list.
    fn types(&self, node: u32) -> BTreeSet<RecordType> {
        let all = self.tree.records(node).iter().map(|&number| self.records.record_type(number as usize));
        all.chain((node == APEX).then_some(RecordType::SOA)).filter(|&one| self.is_compared(node, one)).collect_btree()
    }

    /// Glue and the records of the chains themselves are not compared.
    fn is_compared(&self, node: u32, record_type: RecordType) -> bool {
        match record_type {
            RecordType::NS | RecordType::DS => true,
            RecordType::RRSIG | RecordType::NSEC | RecordType::NSEC3 => false,
            _ => self.tree.cut_of(node).is_none(),
        }
    }

    /// `None` if the record belongs to another chain.
    fn link(&self, node: u32, data: &[u8]) -> Option<Link> {
        let Some(hashing) = &self.hashing else {
            let mut end = 0;
            while *data.get(end)? != 0 {
                end += 1 + usize::from(data[end]);
            }
            let (next, bitmap) = data.split_at(end + 1);
            return Some(Link { node, next: OwnerName::from_wire(next).ok()?, types: listed(bitmap), opts_out: false });
        };
        let (&length, rest) = Hashing::read(data).filter(|(own, _)| own == hashing)?.1.split_first()?;
        let (hash, bitmap) = rest.split_at_checked(length.into())?;
        let next = self.below_apex(&BASE32_DNSSEC.encode(hash))?;
        Some(Link { node, next, types: listed(bitmap), opts_out: data[1] & 1 == 1 })
    }

    fn below_apex(&self, label: &str) -> Option<OwnerName> {
        OwnerName::from(self.name(APEX)).child(label.as_bytes()).ok()
    }

    /// The owner of the link for a node.
    fn link_owner(&self, node: u32) -> OwnerName {
        let name = self.name(node);
        let hashed = self.hashing.as_ref().and_then(|hashing| self.below_apex(&hashing.label(name.as_wire())));
        hashed.unwrap_or_else(|| name.into())
    }

    /// The nodes that need a link. The value is false if opt-out can exempt the node. With NSEC3, empty non-terminals
    /// need a link too.
    fn linked_nodes(&self) -> BTreeMap<u32, bool> {
        let mut nodes = BTreeMap::<u32, bool>::new();
        for (node, types) in self.nodes().map(|node| (node, self.types(node))).filter(|(_, types)| !types.is_empty()) {
            let is_secure = self.tree.cut_of(node).is_none() || types.contains(&RecordType::DS);
            if self.hashing.is_some() {
                for ancestor in self.tree.above(node) {
                    *nodes.entry(ancestor).or_default() |= is_secure;
                }
            }
            *nodes.entry(node).or_default() |= is_secure;
        }
        nodes
    }

    /// Whether the link that covers the next closer name of a node without a link has the opt-out flag.
    fn is_opted_out(&self, chain: &Chain, node: u32) -> bool {
        let above = self.tree.above(node).map(|one| self.link_owner(one));
        let closer = above.take_while(|owner| !chain.contains_key(owner)).last();
        let cover = chain.range(..closer.unwrap_or_else(|| self.link_owner(node))).next_back();
        cover.or(chain.last_key_value()).is_some_and(|(_, link)| link.opts_out)
    }

    fn check_names(&self, chain: &Chain) -> Result<(), Fault> {
        let kind = self.kind;
        let mut used = BTreeSet::new();
        let compared = |link: &Link, node| -> BTreeSet<_> {
            link.types.iter().copied().filter(|&one| self.is_compared(node, one)).collect_btree()
        };
        for (node, is_secure) in self.linked_nodes() {
            let name = self.name(node);
            let link = match chain.get(&self.link_owner(node)) {
                Some(link) => link,
                None if !is_secure && self.is_opted_out(chain, node) => continue,
                None => return Err((node, format!("{name} has no {kind} record"))),
            };
            used.insert(link.node);
            let listed = compared(link, node);
            let present = self.types(node);
            if let Some(missing) = listed.difference(&present).next() {
                return Err((link.node, format!("{name} {missing} is missing, although its {kind} record lists it")));
            } else if let Some(unlisted) = present.difference(&listed).next() {
                return Err((link.node, format!("the {kind} record of {name} does not list {unlisted}")));
            }
        }
        match chain.iter().find(|(_, link)| !used.contains(&link.node) && !compared(link, link.node).is_empty()) {
            Some((owner, link)) => Err((link.node, format!("the records that {owner} {kind} lists are missing"))),
            None => Ok(()),
        }
    }
}

/// The types in a bitmap (RFC 4034 section 4.1.2).
fn listed(mut bitmap: &[u8]) -> BTreeSet<RecordType> {
    let mut types = BTreeSet::new();
    while let &[window, length, ref rest @ ..] = bitmap
        && let Some((octets, rest)) = rest.split_at_checked(length.into())
    {
        let bits = octets.iter().flat_map(|octet| (0..8).map(move |bit| octet & (0x80 >> bit) != 0));
        let set = (0..=u8::MAX).zip(bits).filter(|(_, is_set)| *is_set);
        types.extend(set.map(|(low, _)| RecordType(u16::from_be_bytes([window, low]))));
        bitmap = rest;
    }
    types
}
