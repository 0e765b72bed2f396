//! The core of mcdns as a library, without any I/O.
//!
//! The caller passes in *observations*: the latest state of each object that it has read, such as a Service. The
//! library returns DNS names, answers, and *plans*: the changes that bring a provider's zone up to date.
//!
//! ```text
//!   model::Observation ──► records::Engine ──┬─► answer::Snapshot
//!                                            ├─► statuses, DNSEndpoints, check::Finding
//!                                            └─► plan::WantedName ──► plan::Plan
//! ```
//!
//! This crate keeps the public API that earlier versions of mcdns published, and only re-exports items of internal
//! crates. The program does not use it.

#![allow(deprecated, reason = "the released types that have successors are part of the interface")]

/// Zones, the snapshot, and the lookups that answer queries.
pub mod answer {
    pub use mcdns_answer::{
        AuthoritativeZone, Chooser, Chosen, Claim, ClientView, Climb, Elsewhere, EncodedPool, EncodedRrset, Entry,
        Generation, Levels, Mark, Miss, Negative, OtherQuestion, OtherZone, Outcome, Part, Patch, PatchError,
        PoolShare, QueryName, RecordRef, Records, Requester, Signers, Snapshot, Steered, SteeringTable, Verdict, Views,
        Window, Zone, ZoneCursor, ZoneDifference, ZonePatch, ZoneRecord, ZoneSigner, explain_steering,
    };
    pub use mcdns_dns::Soa;
}

/// Reading with a size limit.
pub mod bounded {
    pub use mcdns_model::bounded::{PEM_LIMIT, SECRET_LIMIT, pem, text};
}

/// Findings: what is wrong, where, and what to do about it.
pub mod check {
    pub use mcdns_model::{
        check::{Finding, FindingCode, OneLine, Place, Severity, causes, nearest, said, shorten, suggestion},
        compat::{Diagnostic, LimitedFindings, hints},
    };

    /// Checks the delegation of a zone.
    pub mod delegation {
        pub use mcdns_model::check::delegation::{NameServers, ParentSays, ServerSays, SoaAnswer, ZoneSays, compare};
    }

    /// Makes a zone from records, and checks it.
    pub mod zone {
        pub use mcdns_answer::assembly::{ZoneContents, apex_of, assemble};
    }
}

/// Where clients are.
pub mod clients {
    pub use mcdns_answer::clients::{
        ClientMap, ClientNetwork, ClientOptions, Coordinates, GeoTable, GeoTableBuilder, Member, Proximity,
    };
}

/// The objects that names are discovered from, and the settings of discovery.
pub mod discovery {
    pub use mcdns_model::{
        Inventory, WorkloadKind, WorkloadRef,
        compat::{Inventories, TRAFFIC_CONTROL_LABEL, imports_listed},
        discovery::{
            Acceptance, AnnotatedService, Annotations, CLUSTER_NAME_LABEL, ClusterSetOptions, DiscoveryOptions,
            EarlierAttachment, FlomeshBalancing, FlomeshFact, FlomeshTarget, Gateway, GatewayFact, HeadlessPod,
            IMPORT_LABEL, INVENTORY_LABEL, ImportedPort, ImportedSlice, IngressFact, InventoryOptions, KarmadaBinding,
            KarmadaFact, KarmadaMembers, KarmadaService, KarmadaStatus, Listener, ListenerSet, McsFact,
            NAMESPACE_NAME_LABEL, NacosFact, NacosInstance, NodeAddresses, PUBLISH_LABEL, Parent, ParentRef, Route,
            RouteNamespaces, RouteRules, SOURCE_CLUSTER_LABEL, ServiceFact, ServiceType, SliceFact, SourceKind,
            normal_host, targets,
        },
    };
}

/// DNS names, RRsets, record data and serials.
pub mod dns {
    pub use mcdns_dns::{
        HostNameError, MAX_NAME, NameError, NameRef, OwnerName, RdataError, RecordType, RecordTypeError, Rrset, Serial,
        Ttl, display_rdata, parse_rdata, parse_rdata_text, parse_txt, rdata_target, record_ttl, to_ascii, write_rdata,
    };

    /// Master files (RFC 1035 section 5).
    pub mod master {
        pub use mcdns_answer::master::{
            Included, Record, Records, origin_of_file, read, refuse_includes, stated_apex, write, write_record,
        };
    }
}

/// The readiness of member clusters, and whether each takes part in answers.
pub mod health {
    /// The former name of [`Participation`], kept for compatibility.
    pub use mcdns_model::compat::Participation as Standing;
    pub use mcdns_model::{
        compat::Participation,
        health::{Health, Monitor, ProbeOutcome, Thresholds, Verdict, VerdictCondition},
    };
}

/// The objects that the engine takes as input, such as Services, Domains and clusters.
pub mod model {
    pub use mcdns_engine::compat::{IngressFacts, Model, RecordFacts, ServiceFacts, ServiceShard, Touched};
    pub use mcdns_model::{
        ClusterName, Condition, ConditionStatus, DomainFact, DomainRules, Endpoint, EndpointsFact, ForeignRrset,
        HostAddressesFact, IngressRecordFact, InvalidRule, LabelOperator, LabelRequirement, LabelSelector,
        LoadBalancerItem, Locality, MemberFacts, NamespaceRule, NamespacedName, NodeFact, Origin, PlacementFact,
        RESTORE_LABEL, RecordKey, RecordKind, Routing, Scope, ServiceRecordFact, Timestamp, Unreadable,
        compat::{
            ClusterFact, Extension, ExtensionKind, Fact, HostWord, Kind, Object, ObjectKey, ObjectRef, Observation,
            Restored, pack_endpoints, unpack_endpoints,
        },
        level_label,
    };
}

/// The changes that publishers apply.
pub mod plan {
    pub use mcdns_model::steering::ClusterTarget;
    /// The former name of [`CurrentName`], kept for compatibility.
    pub use mcdns_plan::CurrentName as Standing;
    pub use mcdns_plan::{
        Beside, Change, Content, CurrentName, CurrentZone, Desired, Group, Guard, GuardOptions, HeldChanges, HeldWhy,
        Infrastructure, ManagerId, ManagerIdError, Mark, Omission, Ownership, Plan, PlanOptions, PlanReport, Policy,
        RecordSet, RoutedSet, SkipReason, Skipped, WantedName, World, plan, plan_names, plan_with_omissions, to_json,
        to_markdown, to_text, type_family,
    };
}

/// The choice of an HTTP proxy.
pub mod proxy {
    pub use mcdns_model::proxy::{Proxy, select};
}

/// The engine, which computes names and answers from observations.
pub mod records {
    pub use mcdns_engine::{
        AddressExplanation, CORDON_ANNOTATION, Causes, ChangedNames, ClusterEntry, ClusterExplanation, DEFAULT_TTL,
        DeletionGuard, DrainCheckpoint, DrainedNames, DynamicRecords, EmptyLevels, EndpointRrset, Engine, Explanation,
        HoldSummary, Holds, INFRASTRUCTURE_TTL, LevelRouting, Memory, NameChange, NamePolicy, NameRouting, NameServer,
        NameState, Options, PoolExplanation, PoolSplit, PoolUsage, RELEASE_ANNOTATION, RecordCondition,
        RecordExplanation, RecordStatus, RecordSummary, RecordUsage, RoutedPool, Scenario, SharedHolds,
        SimulatedOutcome, Simulator, SoaOptions, StaticZone, StatusEntries, StepExplanation, TrafficCounts,
        TrafficEvent, TrafficEventKind, TrafficExplanation, TrafficMemory, TrafficOptions, UnknownLocation,
        UpdateTarget, ZoneDigests, ZoneOptions,
        compat::{
            ClusterState, DrainReport, PolicyReport, SimulatedName, Simulation, TrafficChanges, Update, WaitingNames,
        },
        zone_digest,
    };
    pub use mcdns_model::endpoint::{foreign_rrset, why_not_updatable};
}

/// Hides credentials in text.
pub mod redact {
    pub use mcdns_model::redact::{HIDDEN, urls};
}

/// Which targets of which clusters a record uses.
pub mod steering {
    pub use mcdns_model::{
        compat::{Candidate, Choice, Chosen, Contribution, Offer, choose},
        steering::{Target, TargetProblem},
    };
}

/// Decoding of text files.
pub mod text {
    pub use mcdns_model::text::{DecodeError, decode, transcode};
}

/// Policies, drains and health checks.
pub mod traffic {
    pub use mcdns_model::{
        compat::{
            Decision, Eligibility, Failover, HealthCheck, HealthView, PolicyStatus, Pool, PoolDecision, ProbeKey,
            RecordHealth, Removal, TargetRef, TrafficPolicy,
        },
        traffic::{
            AddressVerdict, Affinity, AnswerPool, Confirmation, Drain, DrainEffect, DrainPhase, DrainStatus,
            ExternalTarget, Location, ProbeLimits, ProbeResult, Protocol, ReadyEndpoints, ReportedPool, Selection,
            Stage, SteeredName, Tier, Vote, Weights,
        },
    };
}

/// Durations and sizes.
pub mod units {
    pub use mcdns_model::units::{ByteSize, TimeSpan, UnitError};
}
