//! The additions to `mcdns_admin`.

use mcdns_admin::{Admin, ApiError};
use mcdns_admin::cordon::CordonResponse;
use mcdns_admin::explain::Answered;
use mcdns_admin::names::{NameDetail, NameSummary, ViewAnswers};
use mcdns_admin::overview::{ClusterSummary, Overview};
use mcdns_admin::publishers::PublisherSummary;
use mcdns_admin::traffic::ProbeSummary;
use mcdns_publish::Destination;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::error::Error;
use std::fmt::Debug;
use std::time::Duration;
use utoipa::ToSchema;
use crate::is;

fn fields_admin(x: &Admin) { is::<Duration>(&x.until_unready); is::<Vec<Destination>>(&x.destinations); }

implements!(ApiError: Error);

fn fields_cordon_response(x: &CordonResponse) { is::<Vec<String>>(&x.emptied_views); }

fn fields_name_detail(x: &NameDetail) { is::<Option<String>>(&x.view); is::<Vec<ViewAnswers>>(&x.views); }

fn fields_name_summary(x: &NameSummary) { is::<Option<String>>(&x.view); }

fn fields_view_answers(x: &ViewAnswers) { is::<String>(&x.view); is::<Vec<Answered>>(&x.answers); }
implements!(ViewAnswers: Debug + DeserializeOwned + Send + Serialize + Sync + ToSchema);

fn fields_cluster_summary(x: &ClusterSummary) { is::<Option<String>>(&x.view); }

fn fields_overview(x: &Overview) { is::<Option<String>>(&x.view); }

fn fields_publisher_summary(x: &PublisherSummary) { is::<Vec<String>>(&x.delegations); }

fn fields_probe_summary(x: &ProbeSummary) { is::<Option<String>>(&x.retry_interval); }
