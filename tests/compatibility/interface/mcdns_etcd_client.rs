//! The public items of `mcdns_etcd_client`.

use etcd_client::{Client, Event};
use futures::stream::BoxStream;
use mcdns_etcd_client::{Cluster, Error, Options, Password, Position, Update};
use std::fmt::{Debug, Display};
use std::path::PathBuf;
use std::time::Duration;
use crate::is;

const _: fn(&Cluster, Vec<u8>, Vec<u8>, Position) -> BoxStream<'static, Result<Update, Error>> = Cluster::watch;
const _: fn(Options) -> Cluster = Cluster::new;
fn call_cluster_call<T, F>(a0: &Cluster, a1: impl Fn(Client) -> F) -> impl Future<Output = Result<T, Error>> where F: Future<Output = Result<T, etcd_client::Error>> { Cluster::call::<T, F>(a0, a1) }
implements!(Cluster: Clone + Debug + Send + Sync);

fn match_error(this: &Error) { match this {
    Error::Timeout => {}
    Error::File { path, reason } => { is::<PathBuf>(path); is::<String>(reason); }
    Error::Status { code, name, message } => { is::<i32>(code); is::<String>(name); is::<String>(message); }
    Error::Connection(a0) => { is::<String>(a0); }
    Error::WatchCancelled(a0) => { is::<String>(a0); }
    _ => {}
} }
const _: fn(&Error) -> bool = Error::is_unauthenticated;
const _: fn(&Error) -> bool = Error::is_forbidden;
implements!(Error: Clone + Debug + Display + std::error::Error + From<etcd_client::Error> + Send + Sync);

fn construct_options(endpoints: Vec<String>, user: Option<(String, Password)>, ca: Option<PathBuf>, identity: Option<(PathBuf, PathBuf)>, server_name: Option<String>, timeout: Duration, probe_key: Vec<u8>) -> Options { Options { endpoints, user, ca, identity, server_name, timeout, probe_key } }
implements!(Options: Send + Sync);

fn match_password(this: &Password) { match this {
    Password::Text(a0) => { is::<String>(a0); }
    Password::File(a0) => { is::<PathBuf>(a0); }
} }
implements!(Password: Send + Sync);

fn construct_position(revision: i64, cluster: u64) -> Position { Position { revision, cluster } }
implements!(Position: Clone + Copy + Debug + Eq + PartialEq + Send + Sync);

fn match_update(this: &Update) { match this {
    Update::Opened => {}
    Update::Changes { events, revision } => { is::<Vec<Event>>(events); is::<i64>(revision); }
    Update::Reset(a0) => { is::<&'static str>(a0); }
} }
implements!(Update: Debug + Send + Sync);
