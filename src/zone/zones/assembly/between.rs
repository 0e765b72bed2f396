//! The checks of a master file that involve several names: delegations, glue, DNAME subtrees, and what NS, MX and SRV
//! point to.

use std::collections::BTreeSet;

use mcdns_dns::{NameRef, OwnerName, RecordType, rdata_target};
use mcdns_model::{
    check::{Finding, FindingCode, LimitedFindings, mistakes::Mistake},
    collections::CollectBTree as _,
};

use super::{APEX, Tree, found, mistakes};
use crate::master::{Record, Records};

/// Takes out the records below a DNAME: their names do not exist (RFC 6672 section 2.4).
pub(super) fn drop_below_dname(tree: &mut Tree, records: &Records, findings: &mut LimitedFindings) {
    let mut marks = Vec::new();
    for node in tree.all() {
        let Some(above) = tree.dname_above(node) else { continue };
        let dname = tree.name(records, above);
        marks.resize(records.len(), false);
        for &number in tree.records(node) {
            let record = records.at(number as usize);
            let message = format!("{} {} below the DNAME at {dname}; it is left out", record.owner, record.record_type);
            findings.push(found(FindingCode::ZoneDname, record, message).help("remove it, or the DNAME"));
            marks[number as usize] = true;
        }
    }
    if !marks.is_empty() {
        tree.drop_marked(&marks);
        tree.note_cuts(records);
    }
}

/// Checks records that break none of the rules for one name.
pub(super) fn check(apex: &OwnerName, tree: &Tree, records: &Records, findings: &mut LimitedFindings) {
    let zone = Zone { apex, records, tree };
    zone.check_targets(findings);
    zone.check_occluded(findings);
}

struct Zone<'r> {
    apex: &'r OwnerName,
    records: &'r Records,
    tree: &'r Tree,
}

/// The result of looking up a name in the zone.
enum Found {
    /// It exists and has data, or a wildcard stands in for it.
    Name(u32),
    /// It has no data here, by itself or by a wildcard.
    Nothing,
    /// A DNAME above it leads elsewhere.
    Elsewhere,
}

impl<'r> Zone<'r> {
    fn has(&self, node: u32, record_type: RecordType) -> bool {
        self.tree.records(node).iter().any(|&number| self.records.record_type(number as usize) == record_type)
    }

    /// The node of a name that has data.
    fn exact(&self, owner: NameRef<'_>) -> Option<u32> {
        self.tree.find(self.records, owner).filter(|&node| !self.tree.records(node).is_empty())
    }

    /// The nearest name at or above this one that exists; none outside the zone.
    fn encloser(&self, owner: NameRef<'_>) -> Option<u32> {
        std::iter::successors(Some(owner), |name| name.parent()).find_map(|name| self.tree.find(self.records, name))
    }

    /// Looks a name up as in RFC 1034 section 4.3.2 and RFC 4592.
    fn find(&self, owner: NameRef<'_>) -> Found {
        let Some(encloser) = self.encloser(owner) else { return Found::Nothing };
        let name = self.tree.name(self.records, encloser);
        if name == owner {
            return if self.tree.records(encloser).is_empty() { Found::Nothing } else { Found::Name(encloser) };
        }
        if self.tree.has_dname(encloser) || self.tree.dname_above(encloser).is_some() {
            return Found::Elsewhere;
        }
        let wildcard = OwnerName::from(name).child(b"*").ok();
        wildcard.and_then(|wildcard| self.exact(wildcard.view())).map_or(Found::Nothing, Found::Name)
    }

    /// The delegation that takes `owner` out of the zone's authority, its own name included.
    fn cut_of(&self, owner: NameRef<'_>) -> Option<u32> {
        if self.tree.has_cuts() { self.tree.cut_of(self.encloser(owner)?) } else { None }
    }

    fn all_records(&self) -> impl Iterator<Item = (u32, u32)> {
        self.tree.all().flat_map(|node| self.tree.records(node).iter().map(move |&number| (node, number)))
    }

    fn at(&self, number: u32) -> Record<'r> {
        self.records.at(number as usize)
    }

    fn check_targets(&self, findings: &mut LimitedFindings) {
        for (node, number) in self.all_records() {
            let record_type = self.records.record_type(number as usize);
            let needs_address = matches!(record_type, RecordType::NS | RecordType::MX | RecordType::SRV);
            if !needs_address && !matches!(record_type, RecordType::CNAME | RecordType::PTR) {
                continue;
            }
            let record = self.at(number);
            let Some(target) = rdata_target(record_type, record.rdata) else { continue };
            let report = |code, what: &str| {
                found(code, record, format!("{} {record_type} points to {target}, {what}", record.owner))
            };
            let mistake = self.mistake_in_target(number, &target);
            let delegated = match self.tree.cut_of(node) {
                None => None,
                Some(cut) if cut == node && record_type == RecordType::NS => Some(cut),
                // At and below a zone cut, only the NS records of the delegation are checked.
                Some(_) => continue,
            };
            // MX and SRV with the root say that there is no service (RFC 7505, RFC 2782).
            let is_ours = needs_address && !target.is_root() && target.is_at_or_below(self.apex);
            let verdict = if is_ours { self.judge(target.view(), delegated) } else { None };
            match (verdict, mistake) {
                (None, None) => {}
                (Some((code, what, help)), None) => findings.push(report(code, what).help(help)),
                (verdict, Some(mistake)) => {
                    let code = verdict.map_or(FindingCode::ZoneTarget, |(code, ..)| code);
                    findings.push(Finding { help: mistake.help.map(Into::into), ..report(code, &mistake.message) });
                }
            }
        }
    }

    fn mistake_in_target(&self, number: u32, target: &OwnerName) -> Option<Mistake> {
        if self.exact(target.view()).is_some() || self.cut_of(target.view()).is_some() {
            return None;
        }
        if let Some(mistake) = mistakes::address_as_target(self.at(number).record_type, target, self.apex) {
            return Some(mistake);
        }
        // A wildcard at the apex also answers for every mistake, so it shows no intent.
        let is_covered =
            self.encloser(target.view()) != Some(APEX) && !matches!(self.find(target.view()), Found::Nothing);
        if is_covered || !self.records.has_relative_target(number as usize) {
            return None;
        }
        mistakes::missing_dot(target, self.apex)
    }

    fn has_address(&self, node: u32) -> bool {
        self.has(node, RecordType::A) || self.has(node, RecordType::AAAA)
    }

    /// True if resolvers can find the addresses of a name server of the delegation `cut`: in this zone, outside it, or
    /// through another delegation. Delegations that depend on each other form a cycle, which needs glue (RFC 9471
    /// section 3.2).
    fn is_found(&self, server: NameRef<'_>, cut: u32) -> bool {
        /// Longer chains of delegations without glue are accepted unchecked, because the check takes quadratic time.
        const MAX_DELEGATIONS: usize = 64;
        let mut open = vec![OwnerName::from(server)];
        let mut known = BTreeSet::from([cut]);
        while let Some(server) = open.pop() {
            let is_here = match self.cut_of(server.view()) {
                _ if !server.is_at_or_below(self.apex) => true,
                None => match self.find(server.view()) {
                    Found::Name(node) => self.has_address(node),
                    Found::Elsewhere => true,
                    Found::Nothing => false,
                },
                Some(cut) => {
                    if known.insert(cut) {
                        let records = self.tree.records(cut).iter().map(|&number| self.at(number));
                        let delegation = records.filter(|record| record.record_type == RecordType::NS);
                        open.extend(delegation.filter_map(|record| rdata_target(record.record_type, record.rdata)));
                    }
                    self.exact(server.view()).is_some_and(|node| self.has_address(node))
                }
            };
            if is_here || known.len() > MAX_DELEGATIONS {
                return true;
            }
        }
        false
    }

    /// Returns the code, message and help for a faulty target in the zone. If the target is a name server of a
    /// delegation, `delegated` is that delegation.
    fn judge(&self, target: NameRef<'_>, delegated: Option<u32>) -> Option<(FindingCode, &'static str, &'static str)> {
        let glue = (FindingCode::ZoneGlue, "which has no address in the zone", "add an A or AAAA record for it");
        if self.cut_of(target).is_some() {
            // Names below a delegation belong to the child zone. Only name servers of delegations need glue here.
            return delegated.filter(|&cut| !self.is_found(target, cut)).map(|_| glue);
        }
        let name = match self.find(target) {
            Found::Elsewhere => return None,
            Found::Name(name) if self.has_address(name) => return None,
            Found::Name(name) if self.has(name, RecordType::CNAME) => {
                let help = "point to the name that has the addresses (RFC 2181 section 10.3)";
                return Some((FindingCode::ZoneTarget, "which is an alias", help));
            }
            Found::Name(name) => Some(name),
            Found::Nothing => None,
        };
        Some(match name {
            _ if delegated.is_some() => glue,
            Some(_) => (FindingCode::ZoneTarget, "which has no address", "add an A or AAAA record for it"),
            None => {
                (FindingCode::ZoneTarget, "which does not exist", "add an A or AAAA record for it, or correct the name")
            }
        })
    }

    fn check_occluded(&self, findings: &mut LimitedFindings) {
        if !self.tree.has_cuts() {
            return;
        }
        let records = || self.all_records().map(|(node, number)| (node, self.at(number)));
        let servers: BTreeSet<OwnerName> = records()
            .filter(|(_, record)| record.record_type == RecordType::NS)
            .filter_map(|(_, record)| rdata_target(record.record_type, record.rdata))
            .collect_btree();
        for (node, record) in records() {
            let Some(cut) = self.tree.cut_of(node) else { continue };
            let kept = match record.record_type {
                RecordType::NS | RecordType::DS | RecordType::NSEC | RecordType::RRSIG => node == cut,
                RecordType::A | RecordType::AAAA => servers.contains(&OwnerName::from(record.owner)),
                _ => false,
            };
            if !kept {
                let owner = record.owner;
                let record_type = record.record_type;
                let cut = self.tree.name(self.records, cut);
                let message =
                    format!("{owner} {record_type} lies at or below the delegation of {cut} and is never answered");
                let help = "put it into the delegated zone; only addresses of its name servers stay here";
                findings.push(found(FindingCode::ZoneOccluded, record, message).help(help));
            }
        }
    }
}
