//! Makes a zone from the records of a master file, and finds what is wrong with it.
//!
//! ```text
//!   Records ──► names with their records ──rules of one name──► RRsets ──rules between names──► ZoneContents
//!                                                │                        │
//!                                                └───────► findings ◄─────┘
//! ```
//!
//! A record that breaks a rule is left out, and the zone is served without it. Only two things make a zone
//! useless as a whole: no SOA, and signatures or a chain of NSEC or NSEC3 records that do not cover it.
//!
//! Rules: one SOA and an NS at the apex (RFC 1035 section 5.2), CNAME alone (RFC 1034 section 3.6.2), one DNAME and
//! nothing below it (RFC 6672 section 2.4), one TTL in an RRset (RFC 2181 section 5.2), no alias behind NS and MX (RFC
//! 2181 section 10.3) and SRV (RFC 2782), glue where it is needed and nothing else below a delegation (RFC 1034 section
//! 4.2.1), no RRset that is too large for a message (RFC 1035 section 4.2.2).

mod between;
mod chain;
mod mistakes;
mod signed;
mod tree;

use std::{
    borrow::Cow,
    cell::LazyCell,
    collections::{
        BTreeSet,
        btree_map::{self, BTreeMap},
    },
};

use mcdns_dns::{
    OwnerName, RecordType, Rrset, SIGNATURE_ROOM, Serial, Soa, display_rdata, encoded_record_length, folded_rdata,
    max_rrset_octets, rdata_target,
};
use mcdns_model::{
    check::{Finding, FindingCode, LimitedFindings, Place, Severity},
    collections::CollectBTree as _,
};

use crate::{
    Entry, ZonePatch,
    master::{Record, Records},
};

pub(crate) use tree::{APEX, Tree};

/// A zone as it is served.
#[derive(Debug, Clone)]
pub struct ZoneContents {
    /// Name of the zone.
    pub apex: OwnerName,
    /// Its SOA, which is not among the RRsets of the apex.
    pub soa: Soa,
    records: Records,
    tree: Tree,
}

impl ZoneContents {
    /// What each name holds, in canonical order (RFC 4034 section 6.1), including data below delegations.
    pub fn names(&self) -> impl Iterator<Item = (OwnerName, Entry)> + use<'_> {
        let Self { records, tree, .. } = self;
        let mut nodes: Vec<u32> = tree.all().filter(|&node| !tree.records(node).is_empty()).collect();
        nodes.sort_unstable_by(|&a, &b| tree.name(records, a).cmp(&tree.name(records, b)));
        nodes.into_iter().map(|node| (tree.name(records, node).into(), self.entry(node)))
    }

    /// Returns the target of each MX, SRV and NS record, with the place of the record.
    pub fn address_targets(&self) -> impl Iterator<Item = (Place, OwnerName)> + use<'_> {
        let records = (0..self.records.len()).map(|number| self.records.at(number));
        let records =
            records.filter(|one| matches!(one.record_type, RecordType::MX | RecordType::SRV | RecordType::NS));
        records.filter_map(|record| {
            let place = Place { file: record.file.clone(), line: record.line, column: record.column };
            Some((place, rdata_target(record.record_type, record.rdata)?))
        })
    }

    /// Returns the change that adds this zone to a snapshot (the set of served zones) that does not have it yet.
    pub fn into_patch(self) -> ZonePatch {
        let names: BTreeMap<_, _> = self.names().map(|(owner, entry)| (owner, Some(entry))).collect_btree();
        ZonePatch { soa: Some(self.soa), levels: None, names }
    }

    /// When the first RRset loses its last signature, as Unix time, and that RRSIG. `None` if the zone is not signed.
    pub fn first_expiry(&self) -> Option<(u32, Record<'_>)> {
        signed::first_expiry(&self.tree, &self.records)
    }

    /// The tree of names, from which the whole zone is loaded at once.
    pub(crate) fn tree(&self) -> &Tree {
        &self.tree
    }

    /// The records, which the nodes of the tree refer to by number.
    pub(crate) fn records(&self) -> &Records {
        &self.records
    }

    fn entry(&self, node: u32) -> Entry {
        let record = |&number: &u32| self.records.at(number as usize);
        let same_type = |a: &u32, b: &u32| record(a).record_type == record(b).record_type;
        let rrsets = self.tree.records(node).chunk_by(same_type).map(|set| {
            let first = record(&set[0]);
            Rrset::new(first.record_type, first.ttl, set.iter().map(|number| record(number).rdata.into()).collect())
        });
        Entry { rrsets: rrsets.collect(), climb: None }
    }
}

/// The apex according to the records: the owner of the first SOA.
pub fn apex_of(records: &Records) -> Option<OwnerName> {
    let mut numbers = 0..records.len();
    let soa = numbers.find(|&number| records.record_type(number) == RecordType::SOA)?;
    Some(records.at(soa).owner.into())
}

/// Reports an SOA at the root in a file whose NS records are elsewhere. Old exports of Cloudflare begin with
/// `$ORIGIN .` and an SOA at `@`.
pub fn misplaced_soa(records: &Records) -> Option<Finding> {
    let soa = records.iter().find(|record| record.record_type == RecordType::SOA)?;
    if soa.owner.parent().is_some() {
        return None;
    }
    let owners = ns_records(records).map(|record| OwnerName::from(record.owner));
    let apex = owners.min_by_key(OwnerName::label_count).filter(|apex| !apex.is_root())?;
    let message = format!("the SOA is at the root, but the NS records are at {apex}");
    Some(found(FindingCode::ZoneSoa, soa, message).help(format!("write `{apex}.` as the owner of the SOA")))
}

fn ns_records(records: &Records) -> impl Iterator<Item = Record<'_>> {
    records.iter().filter(|record| record.record_type == RecordType::NS)
}

/// Makes the zone at `apex` from `records`; findings are sorted by place. The zone is none if it has no SOA or is
/// only partly signed.
pub fn assemble(apex: &OwnerName, records: Records) -> (Option<ZoneContents>, Vec<Finding>) {
    assemble_with(apex, records, false)
}

/// Like [`assemble`]. In a zone that `is_signed_online`, each RRset must leave room for its signatures.
pub fn assemble_with(
    apex: &OwnerName,
    records: Records,
    is_signed_online: bool,
) -> (Option<ZoneContents>, Vec<Finding>) {
    let mut findings = LimitedFindings::default();
    let outside = find_outside(apex, &records, &mut findings);
    let mut tree = Tree::new(apex, &records, |number| !outside.get(number).is_some_and(|&outside| outside));

    let mut rules =
        Rules { apex, records: &records, is_signed_online, left_out: vec![false; records.len()], soa: None, findings };
    for node in tree.all() {
        let own = tree.records_mut(node);
        own.sort_unstable_by_key(|&number| (records.record_type(number as usize), number));
        if !own.is_empty() {
            rules.check_name(own, node == APEX);
        }
    }
    let Rules { left_out, soa, mut findings, .. } = rules;
    tree.drop_marked(&left_out);
    tree.note_cuts(&records);

    let placed = |finding: Finding| match records.iter().next() {
        Some(first) => finding.at(first.file, 0, 0),
        None => finding,
    };
    if soa.is_none() {
        let example = format!("{} 3600 IN SOA ns1.{0} hostmaster.{0} 1 3600 600 604800 30", apex.fqdn());
        let finding = Finding::new(FindingCode::ZoneSoa, format!("the zone {apex} has no SOA"));
        findings.push(placed(finding).help(format!("write `{example}`")));
    }
    if soa.is_some() || tree.all().any(|node| !tree.records(node).is_empty()) {
        let is_ns = |&number: &u32| records.record_type(number as usize) == RecordType::NS;
        if !tree.records(APEX).iter().any(is_ns) {
            let finding = Finding::new(FindingCode::ZoneNs, format!("the zone {apex} has no NS at its apex"));
            findings.push(placed(finding).help(format!("write `{} 3600 IN NS ns1.{0}`", apex.fqdn())));
        }
        between::drop_below_dname(&mut tree, &records, &mut findings);
        between::check(apex, &tree, &records, &mut findings);
    }

    let signed = signed::find_gap(&tree, &records);
    let refused = signed.is_some();
    signed::check_sizes(&tree, &records, &mut findings);
    let mut findings: Vec<Finding> = findings.finish();
    findings.extend(signed);
    findings.sort();
    if refused {
        return (None, findings);
    }
    (soa.map(|soa| ZoneContents { apex: apex.clone(), soa, records, tree }), findings)
}

/// Marks the records that are not in the zone; empty if all are.
fn find_outside(apex: &OwnerName, records: &Records, findings: &mut LimitedFindings) -> Vec<bool> {
    let mut outside = Vec::new();
    let mut last: Option<(u32, bool)> = None;
    let name_servers = LazyCell::new(|| {
        let targets = ns_records(records).filter_map(|record| rdata_target(RecordType::NS, record.rdata));
        targets.collect_btree::<BTreeSet<_>>()
    });
    for number in 0..records.len() {
        let place = records.owner_place(number);
        let inside = match last {
            Some((at, inside)) if at == place => inside,
            _ => records.at(number).owner.is_at_or_below(apex.view()),
        };
        last = Some((place, inside));
        if !inside {
            outside.resize(number, false);
            outside.push(true);
            let record = records.at(number);
            let message = format!("{} is not in the zone {apex}", record.owner);
            let finding = found(FindingCode::ZoneOutOfZone, record, message);
            let is_address = matches!(record.record_type, RecordType::A | RecordType::AAAA);
            // Windows DNS writes such glue.
            findings.push(if is_address && name_servers.contains(&OwnerName::from(record.owner)) {
                let help = "delete the line; the address of this name server belongs in its own zone";
                finding.with_severity(Severity::Warning).help(help)
            } else {
                finding.help(format!("end the name without a dot, or with `.{}`", apex.fqdn()))
            });
        }
    }
    outside
}

/// The checks that look at one owner name at a time, and their findings.
struct Rules<'a> {
    apex: &'a OwnerName,
    records: &'a Records,
    is_signed_online: bool,
    /// Marks the records that are not served.
    left_out: Vec<bool>,
    soa: Option<Soa>,
    findings: LimitedFindings,
}

impl<'a> Rules<'a> {
    /// Checks the records of one name, sorted by type.
    fn check_name(&mut self, name: &[u32], is_apex: bool) {
        let records = self.records;
        let type_of = |number: u32| records.record_type(number as usize);
        for set in name.chunk_by(|&a, &b| type_of(a) == type_of(b)) {
            if set.len() > 1 {
                self.check_set(set);
            }
            self.check_size(set);
        }
        for &number in name {
            let record_type = type_of(number);
            if !matches!(record_type, RecordType::SOA | RecordType::CNAME | RecordType::DNAME)
                || self.left_out[number as usize]
            {
                continue;
            }
            let record = records.at(number as usize);
            match record_type {
                RecordType::SOA => {
                    self.left_out[number as usize] = true;
                    if is_apex {
                        self.soa = read_soa(record);
                    } else {
                        let message = format!("an SOA at {}, below the apex {}", record.owner, self.apex);
                        let finding = found(FindingCode::ZoneSoa, record, message);
                        self.findings.push(finding.help("keep each zone in a file of its own"));
                    }
                }
                RecordType::CNAME => {
                    // RFC 4035 section 2.5.
                    let allowed = [record_type, RecordType::RRSIG, RecordType::NSEC];
                    if let Some(other) = name.iter().map(|&other| type_of(other)).find(|one| !allowed.contains(one)) {
                        let owner = record.owner;
                        let message = format!("a CNAME at {owner} beside {other}; the CNAME is left out");
                        let help = "a CNAME must stand alone at its name";
                        self.leave_out(FindingCode::ZoneCname, number, record, message, help);
                    }
                }
                _ if !is_apex && name.iter().any(|&other| type_of(other) == RecordType::NS) => {
                    let message = format!("a DNAME at {}, which is delegated; it is left out", record.owner);
                    let help = "put it into the delegated zone (RFC 6672 section 2.3)";
                    self.leave_out(FindingCode::ZoneDname, number, record, message, help);
                }
                _ => {}
            }
        }
    }

    /// Checks an RRset of several records for duplicates, differing TTLs, and a second SOA, CNAME or DNAME.
    fn check_set(&mut self, set: &[u32]) {
        const HELP: &str = "remove one of them";
        /// Up to this many records are compared with each other; more are looked up.
        const FEW: usize = 8;
        let records = self.records;
        let first = records.at(set[0] as usize);
        let record_type = first.record_type;
        let single = match record_type {
            RecordType::SOA => Some(FindingCode::ZoneSoa),
            RecordType::CNAME => Some(FindingCode::ZoneCname),
            RecordType::DNAME => Some(FindingCode::ZoneDname),
            _ => None,
        };
        let mut seen: BTreeMap<Cow<'_, [u8]>, u32> = BTreeMap::new();
        for (at, &number) in set.iter().enumerate() {
            let record = records.at(number as usize);
            let data = folded_rdata(record_type, record.rdata);
            let twin = if set.len() <= FEW {
                let mut before = set[..at].iter().map(|&number| records.at(number as usize));
                before.find(|before| folded_rdata(record_type, before.rdata) == data).map(|before| before.line)
            } else {
                match seen.entry(data) {
                    btree_map::Entry::Occupied(twin) => Some(*twin.get()),
                    btree_map::Entry::Vacant(place) => {
                        place.insert(record.line);
                        None
                    }
                }
            };
            let owner = record.owner;
            if let Some(line) = twin {
                let data = display_rdata(record_type, record.rdata);
                let message = format!("{owner} {record_type} {data} is already in line {line}");
                self.leave_out(FindingCode::ZoneDuplicate, number, record, message, HELP);
            } else if at == 0 {
                // The one that the others are compared with.
            } else if let Some(code) = single {
                let message = format!("a second {record_type} at {owner}; the one in line {} is used", first.line);
                self.leave_out(code, number, record, message, HELP);
            } else if record.ttl != first.ttl && record_type != RecordType::RRSIG {
                let message = format!(
                    "the TTL of {owner} {record_type} is {} here and {} in line {}, which is used",
                    record.ttl, first.ttl, first.line
                );
                let finding = found(FindingCode::ZoneTtl, record, message);
                self.findings.push(finding.help("give all records of the set the same TTL"));
            }
        }
    }

    /// Leaves out a whole RRset that does not fit into a message. Resolvers would mistake a part of it for the whole.
    fn check_size(&mut self, set: &[u32]) {
        let records = self.records;
        let kept = set.iter().filter(|&&number| !self.left_out[number as usize]);
        let octets: usize = kept.map(|&number| encoded_record_length(records.at(number as usize).rdata)).sum();
        let first = records.at(set[0] as usize);
        let (reserved, kind) = if self.is_signed_online { (SIGNATURE_ROOM, "signed ") } else { (0, "") };
        let limit = max_rrset_octets(first.owner.as_wire()) - reserved;
        if octets <= limit {
            return;
        }
        let message = format!(
            "{} {} takes {octets} octets, and a {kind}message has room for {limit}; the whole RRset is left out",
            first.owner, first.record_type
        );
        self.leave_out(FindingCode::ZoneRdata, set[0], first, message, "remove records, or divide them among names");
        for &number in set {
            self.left_out[number as usize] = true;
        }
    }

    fn leave_out(&mut self, code: FindingCode, number: u32, record: Record<'a>, message: String, help: &str) {
        self.left_out[number as usize] = true;
        self.findings.push(found(code, record, message).help(help));
    }
}

/// The fields of SOA data; none if the octets are invalid, which the reader prevents.
fn read_soa(record: Record<'_>) -> Option<Soa> {
    let octets = record.rdata;
    let name = |from: &[u8]| {
        let mut at = 0;
        while *from.get(at)? != 0 {
            at += 1 + usize::from(from[at]);
        }
        OwnerName::from_wire(&from[..=at]).ok()
    };
    let primary = name(octets)?;
    let rest = &octets[primary.as_wire().len()..];
    let contact = name(rest)?;
    let (numbers, rest) = rest[contact.as_wire().len()..].as_chunks::<4>();
    let numbers: Vec<u32> = numbers.iter().map(|&number| u32::from_be_bytes(number)).collect();
    let ([serial, refresh, retry, expire, negative_ttl], []) = (numbers.as_slice(), rest) else { return None };
    Some(Soa {
        primary,
        contact,
        serial: Serial(*serial),
        refresh: *refresh,
        retry: *retry,
        expire: *expire,
        negative_ttl: *negative_ttl,
        ttl: record.ttl,
    })
}

fn found(code: FindingCode, record: Record<'_>, message: String) -> Finding {
    Finding::new(code, message).at(record.file, record.line, record.column)
}

#[cfg(test)]
mod tests;
