//! What the users of three clusters have written and done. Nothing here uses the code under test.

use std::fmt;

/// The name and the region of each cluster.
pub(super) const CLUSTERS: [(&str, &str); 3] = [("a", "us-east-2"), ("b", "eu-west-1"), ("c", "ap-northeast-1")];
/// The account's health check for each cluster.
pub(super) const CHECKS: [&str; 3] = ["b6c1", "b6c2", "b6c3"];
/// A health check that the account lacks.
pub(super) const MISSING_CHECK: &str = "dead-c4ec";

/// The settings of a run.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Setup {
    pub is_private: bool,
    pub has_managed_checks: bool,
    pub evaluates_target_health: bool,
}

/// What a load balancer looks like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Address,
    TwoAddresses,
    DualStackAddresses,
    AwsHost,
    DualStackAwsHost,
    /// The annotation `target` names a CDN.
    Cdn,
    CloudFront,
}

/// The routing annotation of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Routing {
    None,
    Weight(u8),
    Primary,
    Secondary,
    Region(&'static str),
    Continent(&'static str),
    /// `*` is the default location.
    Country(&'static str),
    Multivalue,
}

/// A further annotation of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extra {
    None,
    Check,
    /// `aws-evaluate-target-health: "False"`.
    CapitalFalse,
    /// An empty `aws-region`.
    EmptyValue,
    /// The value of the routing annotation is invalid.
    Typo,
    /// A health check that only Route 53 knows to be missing.
    MissingCheck,
    /// `mcdns.io/allow-without-endpoints`.
    MayIdle,
}

/// A Service or an Ingress in one cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Object {
    /// The day of its creation.
    pub day: u8,
    pub shape: Shape,
    /// Counts its load balancers.
    pub generation: u8,
    pub routing: Routing,
    pub extra: Extra,
    pub is_ready: bool,
    /// Counts the times that it has lost its ready Pods.
    pub failures: u8,
    /// False if it is scaled to zero.
    pub has_pods: bool,
    /// Whether an Ingress has a second path, which leads to an `ExternalName` Service.
    pub has_external_path: bool,
    /// Whether its load balancer passes a health check.
    pub passes: bool,
}

/// What a TrafficPolicy says, apart from its check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Steering {
    /// It leaves the annotations in force.
    None,
    /// `a` comes before `b` and `c`.
    Tiers,
    /// `c` has the weight 0.
    Weights,
    Proximity,
    /// Germany goes to `b` while that is up.
    ClientRule,
}

/// One host name.
#[derive(Debug, Clone, Default)]
pub(super) struct Name {
    pub objects: [Option<Object>; 3],
    pub policy: Option<Steering>,
    pub has_check: bool,
    /// Whether its objects are Ingresses.
    pub has_ingresses: bool,
    /// Whether another writer has added a CAA record.
    pub has_foreign_record: bool,
}

/// The state of a cluster.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Cluster {
    pub is_cordoned: bool,
    pub is_drained: bool,
    /// Set while another cluster replaces it: that cluster, and the percentage that has moved.
    pub replacement: Option<(usize, u8)>,
    /// Whether mcdns cannot reach it, although clients can.
    pub is_unreachable: bool,
    /// Set while the default check finds its load balancers stopped.
    pub stopped: Option<Stop>,
}

/// Why the default check finds load balancers stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    /// They are down. Only those that the check covers are, because nobody would notice the others.
    Dead,
    /// A firewall blocks only mcdns.
    Blocked,
}

impl Cluster {
    /// Returns why the default check finds an object stopped, if it does. The proxy of an idle Ingress still runs.
    pub(super) fn stop_of(self, name: &Name, object: &Object) -> Option<Stop> {
        let listens = object.is_ready || name.has_ingresses && object.extra == Extra::MayIdle;
        if listens && !object.shape.is_written_target() { self.stopped } else { None }
    }
}

/// Returns the cluster that is being replaced, the new one, and the percentage that has moved.
pub(super) fn replacement(clusters: &[Cluster]) -> Option<(usize, usize, u8)> {
    clusters.iter().enumerate().find_map(|(old, cluster)| cluster.replacement.map(|(new, percent)| (old, new, percent)))
}

/// An event that concerns all names.
#[derive(Debug, Clone, Copy)]
pub(super) enum Event {
    None,
    Cordon(usize, bool),
    Drain(usize, bool),
    /// The second cluster replaces the first, and this percentage has moved. `None` ends the drain.
    Replace(usize, usize, Option<u8>),
    Unreachable(usize, bool),
    Stopped(usize, Option<Stop>),
    /// Route 53 accepts changes of records, but no other write and no list of checks.
    OnlyRecordChanges(bool),
    Restart,
    Wait(i64),
}

/// A change of one name in one cluster.
#[derive(Debug, Clone)]
pub(super) enum Edit {
    None,
    /// Creates the object, unless the cluster has one.
    Create(usize, Object),
    Delete(usize),
    Ready(usize, bool),
    ScaleToZero(usize),
    AddExternalPath(usize),
    AddForeignRecord,
    Passes(usize, bool),
    NewLoadBalancer(usize, Shape),
    Route(usize, Routing),
    Annotate(usize, Extra),
}

#[derive(Debug, Clone)]
pub(super) struct History {
    pub start: Name,
    /// One for each event of the run.
    pub edits: Vec<Edit>,
}

#[derive(Debug, Clone)]
pub(super) struct Run {
    pub setup: Setup,
    pub events: Vec<Event>,
    pub histories: Vec<History>,
}

impl Shape {
    pub(super) fn has_ipv6(self) -> bool {
        matches!(self, Self::DualStackAddresses | Self::DualStackAwsHost)
    }

    pub(super) fn is_address(self) -> bool {
        matches!(self, Self::Address | Self::TwoAddresses | Self::DualStackAddresses)
    }

    pub(super) fn is_aws_load_balancer(self) -> bool {
        matches!(self, Self::AwsHost | Self::DualStackAwsHost)
    }

    pub(super) fn is_written_target(self) -> bool {
        matches!(self, Self::Cdn | Self::CloudFront)
    }
}

impl Routing {
    /// Returns the key and the value of its annotation.
    pub(super) fn annotation(self) -> Option<(&'static str, String)> {
        Some(match self {
            Self::None => return None,
            Self::Weight(weight) => ("aws-weight", weight.to_string()),
            Self::Primary => ("aws-failover", "PRIMARY".to_owned()),
            Self::Secondary => ("aws-failover", "SECONDARY".to_owned()),
            Self::Region(region) => ("aws-region", region.to_owned()),
            Self::Continent(code) => ("aws-geolocation-continent-code", code.to_owned()),
            Self::Country(code) => ("aws-geolocation-country-code", code.to_owned()),
            Self::Multivalue => ("aws-multi-value-answer", "true".to_owned()),
        })
    }

    /// Returns a word that is the same for one kind of routing.
    pub(super) fn kind(self) -> Option<&'static str> {
        let (key, _) = self.annotation()?;
        key.split('-').nth(1)
    }

    pub(super) fn is_location(self) -> bool {
        matches!(self, Self::Continent(_) | Self::Country(_))
    }
}

impl Object {
    pub(super) fn new(day: u8, shape: Shape, routing: Routing) -> Self {
        Self {
            day,
            shape,
            generation: 0,
            routing,
            extra: Extra::None,
            is_ready: true,
            failures: 0,
            has_pods: true,
            has_external_path: false,
            passes: true,
        }
    }

    fn with_readiness(self, is_ready: bool) -> Self {
        Self { is_ready, failures: self.failures + u8::from(self.is_ready && !is_ready), ..self }
    }

    /// request-path.md, "Crash loops": it may still be out after it has failed twice.
    pub(super) fn may_be_held_down(&self) -> bool {
        self.failures >= 2
    }

    /// Whether the value of its routing annotation is invalid. Only AWS knows its regions, and any value turns on
    /// multivalue routing.
    pub(super) fn has_typo(&self) -> bool {
        self.extra == Extra::Typo && !matches!(self.routing, Routing::None | Routing::Region(_) | Routing::Multivalue)
    }
}

impl Name {
    pub(super) fn apply(&mut self, edit: &Edit) {
        let mut change =
            |cluster: usize, change: &dyn Fn(&mut Object)| self.objects[cluster].iter_mut().for_each(change);
        match *edit {
            Edit::None => {}
            Edit::Create(cluster, object) => _ = self.objects[cluster].get_or_insert(object),
            Edit::Delete(cluster) => self.objects[cluster] = None,
            Edit::Ready(cluster, is_ready) => {
                change(cluster, &|object| *object = Object { has_pods: true, ..object.with_readiness(is_ready) });
            }
            Edit::ScaleToZero(cluster) => {
                change(cluster, &|object| *object = Object { has_pods: false, ..object.with_readiness(false) });
            }
            Edit::AddExternalPath(cluster) => change(cluster, &|object| object.has_external_path = true),
            Edit::AddForeignRecord => self.has_foreign_record = true,
            Edit::Passes(cluster, passes) => change(cluster, &|object| object.passes = passes),
            Edit::NewLoadBalancer(cluster, shape) => change(cluster, &|object| {
                *object = Object { shape, generation: object.generation + 1, passes: true, ..*object };
            }),
            Edit::Route(cluster, routing) => change(cluster, &|object| object.routing = routing),
            Edit::Annotate(cluster, extra) => change(cluster, &|object| object.extra = extra),
        }
    }

    /// Returns each object with the index of its cluster.
    pub(super) fn all(&self) -> impl Iterator<Item = (usize, &Object)> + Clone {
        self.objects.iter().enumerate().filter_map(|(cluster, object)| Some((cluster, object.as_ref()?)))
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?}", self.setup)?;
        for History { start, edits } in &self.histories {
            writeln!(f, "policy {:?}, check {}, Ingresses {}", start.policy, start.has_check, start.has_ingresses)?;
            for (cluster, object) in start.all() {
                writeln!(f, "  cluster {cluster}: {object:?}")?;
            }
            for ((event, edit), step) in self.events.iter().zip(edits).zip(1..) {
                match event {
                    Event::None => writeln!(f, "  step {step}: {edit:?}")?,
                    _ => writeln!(f, "  step {step}: {event:?}")?,
                }
            }
        }
        Ok(())
    }
}
