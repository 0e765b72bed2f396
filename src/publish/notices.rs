//! Warnings and information about published names. Such a *notice* becomes a finding, but unlike a name that could not
//! be published, it does not put the zone out of sync.

use std::{
    collections::BTreeSet,
    fmt,
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
};

use mcdns_dns::{OwnerName, RecordType, Ttl};
use mcdns_model::{
    check::{Finding, FindingCode, Help, Reason, Severity, shorten},
    collections::SortedMap,
    command, help,
};

/// The most findings of one kind for one zone.
const MAX_LISTED: usize = 5;

/// Why a new delegation in a private hosted zone may not resolve.
pub(crate) const PRIVATE_DELEGATION: &str =
    "a VPC follows the NS records of a private hosted zone only with a Route 53 Resolver delegation rule";

/// One notice about a name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Notice {
    /// Another writer has the addresses of this type.
    ForeignAddresses(RecordType),
    /// The name overrides another writer's wildcard, which is its sibling.
    OverridesWildcard,
    /// Publishing the name creates this ancestor as an empty non-terminal, so another writer's wildcard no longer
    /// matches there.
    HidesWildcard(OwnerName),
    /// The name is a wildcard that does not answer for this host, because another writer has a record below it.
    GapInWildcard { host: OwnerName, record: OwnerName },
    /// A public zone gets this private address.
    PrivateAddress(IpAddr),
    /// The name is a CNAME to this target, because its written targets differ and have private addresses.
    OldestTarget(OwnerName),
    /// The name is delegated from a private zone.
    PrivateDelegation,
    /// The name has NS records that mcdns wrote earlier, although the `delegate` setting does not list it.
    UnrequestedDelegation,
    /// The provider answers for the name from this other zone.
    HiddenByZone(OwnerName),
    /// The TTL is raised to this minimum.
    TtlRaised(Ttl),
    /// The provider cannot store the records. A plan reports this as a skipped name instead.
    Unsupported(String),
    /// The routing properties or annotations are invalid, and there are no sets to fall back to.
    Invalid(String),
    /// The name keeps records that differ from its annotations.
    Frozen(Obstacle),
    /// The name has fallback sets instead of those of its annotations.
    Fallback(Obstacle),
    /// The name is published without something that has no effect at the provider.
    Ignored(String),
    /// The name is published with only this many of its addresses.
    FewerAddresses(usize),
    /// The failover roles are published as weights.
    FailoverAsWeights,
    /// Objects of the name select the hosted zone with this ID.
    OtherHostedZone(String),
    /// Only those objects can serve, so the name keeps its records.
    ServedOnlyElsewhere(String),
}

/// Why the annotations of a name cannot be published.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Obstacle {
    /// Its objects differ in their kind of routing.
    KindsDiffer,
    /// A value is invalid, as this message says.
    Invalid(String),
    /// The provider has refused them with this message.
    Refused(String),
}

/// The findings about the published names of a zone.
#[derive(Debug, Default)]
pub struct NoticesByOwner {
    /// Those for the operator of the zone.
    pub of_zone: Vec<Finding>,
    /// Those for whoever wrote the objects of a name.
    pub of_names: Vec<NameNotice>,
}

/// A finding about the annotations or routing properties of a name.
#[derive(Debug)]
pub struct NameNotice {
    /// The name.
    pub name: OwnerName,
    /// The finding, without a subject.
    pub finding: Finding,
    /// Whether it says why the plan skips the name.
    pub explains_skip: bool,
}

/// The notices of each name.
pub(crate) type NoticesByName = SortedMap<OwnerName, Vec<Notice>>;

/// The notices of one zone, as of the last plan for each name. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Notices(Arc<Mutex<NoticesByName>>);

impl Notices {
    /// Replaces the notices of these names, or of all.
    pub(crate) fn replace(&self, names: Option<&BTreeSet<OwnerName>>, new: NoticesByName) {
        let mut by_name = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match names {
            Some(names) => names.iter().for_each(|name| drop(by_name.remove(name))),
            None => by_name.clear(),
        }
        by_name.extend(new);
    }

    /// Returns the findings for a plan, which lists only a few of each kind.
    pub(crate) fn findings(&self, publisher: &str, apex: &OwnerName, is_dry_run: bool) -> Vec<Finding> {
        let mut findings = findings(&self.0.lock().unwrap_or_else(PoisonError::into_inner), publisher, apex);
        findings.extend(is_dry_run.then(|| dry_run_finding(publisher, apex)));
        findings
    }

    pub(crate) fn by_owner(&self, publisher: &str, apex: &OwnerName, is_dry_run: bool) -> NoticesByOwner {
        let mut of_zone = NoticesByName::new();
        let mut of_names = Vec::new();
        for (name, notices) in self.0.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            for notice in notices {
                let explains_skip = matches!(notice, Notice::Invalid(_) | Notice::Frozen(_) | Notice::Fallback(_));
                let is_adapted = matches!(
                    notice,
                    Notice::Ignored(_)
                        | Notice::FewerAddresses(_)
                        | Notice::FailoverAsWeights
                        | Notice::OtherHostedZone(_)
                        | Notice::ServedOnlyElsewhere(_)
                );
                if explains_skip || is_adapted {
                    let finding = notice.finding(name, publisher, apex, "");
                    of_names.push(NameNotice { name: name.clone(), finding, explains_skip });
                } else {
                    of_zone.entry(name.clone()).or_default().push(notice.clone());
                }
            }
        }
        let mut of_zone = findings(&of_zone, publisher, apex);
        of_zone.extend(is_dry_run.then(|| dry_run_finding(publisher, apex)));
        NoticesByOwner { of_zone, of_names }
    }
}

fn dry_run_finding(publisher: &str, apex: &OwnerName) -> Finding {
    let message = format!("{apex} at {publisher}: this is a dry run, so no change, failover or drain is written");
    Finding::new(Reason::DryRun, message).with_severity(Severity::Info).help("set policy: sync to write")
}

/// Converts notices to findings, at most `MAX_LISTED` of each kind. The last finding of a kind says how many were left
/// out.
pub(crate) fn findings(notices: &NoticesByName, publisher: &str, apex: &OwnerName) -> Vec<Finding> {
    let (mut kinds, mut hidden) = (Vec::<Vec<(&OwnerName, &Notice)>>::new(), BTreeSet::new());
    for (name, notice) in notices.iter().flat_map(|(name, all)| all.iter().map(move |notice| (name, notice))) {
        if matches!(notice, Notice::HidesWildcard(ancestor) if !hidden.insert(ancestor)) {
            continue;
        }
        match kinds.iter_mut().find(|kind| std::mem::discriminant(kind[0].1) == std::mem::discriminant(notice)) {
            Some(kind) => kind.push((name, notice)),
            None => kinds.push(vec![(name, notice)]),
        }
    }
    let mut findings = Vec::new();
    for kind in kinds {
        for (index, (name, notice)) in kind.iter().take(MAX_LISTED).enumerate() {
            let more = match kind.len() - index - 1 {
                more @ 1.. if index + 1 == MAX_LISTED => format!(" (and {more} more names)"),
                _ => String::new(),
            };
            findings.push(notice.finding(name, publisher, apex, &more));
        }
    }
    findings
}

impl Obstacle {
    fn severity(&self) -> Severity {
        if *self == Self::KindsDiffer { Severity::Warning } else { Severity::Error }
    }

    fn help(&self) -> &'static str {
        match self {
            Self::KindsDiffer => "give all objects of the name the same kind of routing annotation, or none",
            Self::Invalid(_) | Self::Refused(_) => "correct the annotations; the name still fails over meanwhile",
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KindsDiffer => f.write_str("its objects differ in their kind of routing"),
            Self::Invalid(why) => f.write_str(why),
            Self::Refused(why) => write!(f, "the provider has refused its annotations: {why}"),
        }
    }
}

impl Notice {
    fn finding(&self, name: &OwnerName, publisher: &str, apex: &OwnerName, suffix: &str) -> Finding {
        let (reason, severity, message, help) = self.describe(name);
        let finding = Finding::new(reason, format!("{apex} at {publisher}: {message}{suffix}"));
        finding.with_severity(severity).help(help)
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each notice")]
    fn describe(&self, name: &OwnerName) -> (Reason, Severity, String, Help) {
        let hidden = |ancestor: &OwnerName| {
            let parent = ancestor.parent().unwrap_or_else(OwnerName::root);
            format!("{name} keeps another writer's *.{parent} from answering at or below {ancestor}")
        };
        let wildcard_help = "if clients use other names there, add records for them at the provider";
        match self {
            Self::ForeignAddresses(kind) => (
                Reason::ForeignAddresses,
                Severity::Warning,
                format!("another writer has the {kind} records of {name}, so they do not fail over"),
                "delete them at the provider".into(),
            ),
            Self::OverridesWildcard => (Reason::WildcardHidden, Severity::Info, hidden(name), wildcard_help.into()),
            Self::HidesWildcard(ancestor) => {
                (Reason::WildcardHidden, Severity::Warning, hidden(ancestor), wildcard_help.into())
            }
            Self::GapInWildcard { host, record } => (
                Reason::WildcardHidden,
                Severity::Warning,
                format!("{name} does not answer at or below {host}, because another writer's {record} exists"),
                "add that host beside the wildcard".into(),
            ),
            Self::PrivateAddress(address) => (
                Reason::PrivateAddress,
                Severity::Warning,
                format!("the zone is public, but {name} leads to the private address {address}"),
                help!(
                    "make the load balancer internet-facing, or give the publisher a view with `addresses: [public]`"
                ),
            ),
            Self::OldestTarget(target) => (
                Reason::OldestTarget,
                Severity::Warning,
                format!(
                    "the targets of {name} differ and have private addresses, so it is a CNAME to the oldest, {target}"
                ),
                help!(
                    "write the same target in every cluster; for private clients, give the publisher a view for them"
                ),
            ),
            Self::PrivateDelegation => (
                Reason::DelegationBlocked,
                Severity::Info,
                format!("{name} is in `delegate`, but {PRIVATE_DELEGATION}"),
                "create that rule, or list the zone in `zones` instead".into(),
            ),
            Self::UnrequestedDelegation => (
                Reason::DelegationUnrequested,
                Severity::Warning,
                format!("{name} has its own hosted zone, but is delegated to mcdns without being in `delegate`"),
                "if clients query mcdns for it, list it in `delegate` and publish it from a second entry; \
                 otherwise delete its NS records at the provider"
                    .into(),
            ),
            Self::HiddenByZone(zone) => (
                Reason::HiddenByZone,
                Severity::Warning,
                format!("the private hosted zone {zone} hides {name} in every VPC that has both zones"),
                help!(
                    "create a Domain for that zone and add it to `zones`; if no VPC has both, leave it out of `zoneIds`"
                ),
            ),
            Self::TtlRaised(ttl) => (
                Reason::TtlRaised,
                Severity::Info,
                format!("the TTL of {name} is raised to the publisher's minTtl of {ttl} s"),
                "clients of this provider may take that long to follow a failover".into(),
            ),
            Self::Unsupported(why) => (
                FindingCode::NotPublished.into(),
                Severity::Warning,
                format!("{name} cannot be published in full: {why}"),
                help!("{} shows what is published", command!("mcdns plan")),
            ),
            Self::Invalid(why) => (
                FindingCode::NotPublished.into(),
                Severity::Error,
                format!("{name} cannot be published: {why}"),
                "correct that; until then, any existing records stay as they are".into(),
            ),
            Self::Frozen(obstacle) => (
                Reason::NameFrozen,
                obstacle.severity(),
                format!("{name} is frozen, and keeps its records: {obstacle}"),
                obstacle.help().into(),
            ),
            Self::Fallback(obstacle) => (
                Reason::FallbackSets,
                obstacle.severity(),
                format!("{name} has fallback sets, which keep only weights and locations: {obstacle}"),
                obstacle.help().into(),
            ),
            Self::Ignored(why) => (
                Reason::PropertyIgnored,
                Severity::Warning,
                format!("{name} is published, but not as written: {why}"),
                help!("{} shows what is published", command!("mcdns plan")),
            ),
            Self::FewerAddresses(kept) => (
                Reason::RrsetTooLarge,
                Severity::Warning,
                format!("{name} has only {kept} of its addresses, because the provider cannot store them all"),
                "put a load balancer in front, or split the workload".into(),
            ),
            Self::FailoverAsWeights => (
                Reason::FailoverAsWeights,
                Severity::Info,
                format!(
                    "{name} has the weights 1 and 0 instead of failover roles, because Route 53 cannot check its primary"
                ),
                help!(
                    "mcdns removes a failed primary itself; to fail over without mcdns, give the primary a Route 53 \
                     health check"
                ),
            ),
            Self::ServedOnlyElsewhere(id) => (
                Reason::OtherHostedZone,
                Severity::Error,
                format!(
                    "{name} cannot fail over, because the objects that can serve select the hosted zone {}",
                    shorten(id)
                ),
                "repair or undrain an object of this hosted zone, or remove the annotation aws-hosted-zone-id".into(),
            ),
            Self::OtherHostedZone(id) => (
                Reason::OtherHostedZone,
                Severity::Info,
                format!("{name} is published without the objects that select the hosted zone {}", shorten(id)),
                "to publish them here too, remove the annotation aws-hosted-zone-id".into(),
            ),
        }
    }
}
