//! The public items that release 66c19f14 added or changed.

use mcdns_admin::names::NameSummary;
use mcdns_admin::overview::{ClusterSummary, MemberCheck};
use mcdns_control::join::Access;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use utoipa::ToSchema;
use crate::{hidden, is};

fn field_name_summary_health(x: &NameSummary) { is::<Option<hidden::WorkloadState>>(&x.health); }
fn field_cluster_summary_check(x: &ClusterSummary) { is::<Option<MemberCheck>>(&x.check); }
fn field_cluster_summary_cordon_reason(x: &ClusterSummary) { is::<Option<String>>(&x.cordon_reason); }
fn field_cluster_summary_workloads(x: &ClusterSummary) { is::<Option<hidden::ClusterWorkloads>>(&x.workloads); }

implements!(MemberCheck: Clone + Debug + DeserializeOwned + Eq + PartialEq + Send + Serialize + Sync + ToSchema);
fn field_member_check_keeps_targets(x: &MemberCheck) { is::<bool>(&x.keeps_targets); }
fn field_member_check_reason(x: &MemberCheck) { is::<Option<String>>(&x.reason); }
fn field_member_check_state(x: &MemberCheck) { is::<String>(&x.state); }
fn field_member_check_url(x: &MemberCheck) { is::<String>(&x.url); }

fn field_access_check(x: &Access) { is::<Option<String>>(&x.check); }
