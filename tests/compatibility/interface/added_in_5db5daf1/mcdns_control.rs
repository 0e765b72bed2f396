//! The additions to `mcdns_control`.

use futures::future::BoxFuture;
use mcdns_control::controller::Controller;
use mcdns_control::replicas::ReplicaError;
use crate::is;

fn call_controller_renew_health_with(a0: &mut Controller, a1: impl Fn() -> BoxFuture<'static, ()> + Send + Sync + 'static) { Controller::renew_health_with(a0, a1) }

fn match_replica_error(this: &ReplicaError) { match this {
    ReplicaError::Failed { action, cause, help, .. } => { is::<String>(action); is::<String>(cause); is::<&'static str>(help); }
    _ => {}
} }
