//! Finds the server that a command asks, and says which one it is.
//!
//! Flags take precedence. Without them, a read-only command tries its preferred server (the local one, or a replica in
//! the current context) and falls back to the other. A command that changes something never falls back.

use anyhow::Result;
use mcdns_config::Settings;
use mcdns_daemon::has_default_host;
use mcdns_model::check::CommandFlags;

use super::{admin_port::AdminPort, kube_clients, live};
use crate::{
    args::{Host, ServerFlags},
    output::Output,
};

/// The flags and settings that select the server.
#[derive(Clone, Copy)]
pub(super) struct ServerChoice<'a> {
    pub(super) admin: Option<&'a str>,
    pub(super) host: &'a Host,
    pub(super) settings: &'a Settings,
    pub(super) output: Output,
}

impl<'a> ServerChoice<'a> {
    pub(super) fn of(flags: &'a ServerFlags, settings: &'a Settings, output: Output) -> Self {
        Self { admin: flags.admin.as_deref(), host: &flags.host, settings, output }
    }

    pub(super) fn has_flags(self) -> bool {
        self.admin.is_some() || live::is_requested(self.host)
    }

    /// Whether a host cluster may be asked.
    pub(super) fn has_cluster(self) -> bool {
        self.admin.is_none()
            && (live::is_preferred(self.host, self.settings)
                || live::is_configured(self.settings)
                || has_default_host())
    }

    /// Prefers the local server.
    pub(super) fn local_first(self) -> Result<AdminPort> {
        self.find(false).inspect(|port| self.announce(port))
    }

    /// Prefers a replica, if the environment points to a cluster.
    pub(super) fn cluster_first(self) -> Result<AdminPort> {
        self.find(self.prefers_cluster()).inspect(|port| self.announce(port))
    }

    /// Returns the server for an action: a replica if a flag names a host cluster, and otherwise the local server.
    pub(super) fn local_only(self) -> Result<AdminPort> {
        let port =
            if self.has_flags() { AdminPort::open(self.admin, self.host, self.settings) } else { self.checked_local() };
        port.inspect(|port| self.announce(port))
    }

    /// Like [`ServerChoice::local_only`], but also uses a replica if the environment or the settings point to a cluster.
    pub(super) fn preferred_only(self) -> Result<AdminPort> {
        if !self.prefers_cluster() {
            return self.local_only();
        }
        AdminPort::in_cluster(self.host, self.settings).inspect(|port| self.announce(port))
    }

    pub(super) fn prefers_cluster(self) -> bool {
        self.admin.is_none() && AdminPort::prefers_cluster(self.host, self.settings)
    }

    /// Returns the local server if it answers, and no flag names another.
    pub(super) fn local(self) -> Option<AdminPort> {
        if self.has_flags() { None } else { self.checked_local().ok() }
    }

    /// Says which server was found, unless a flag named it.
    pub(super) fn announce(self, port: &AdminPort) {
        if !self.is_named() {
            let context =
                if port.is_in_cluster() { kube_clients::context_name(self.host, self.settings) } else { None };
            let context = context.map_or_default(|name| format!(" in context {name}"));
            self.output.say(&format!("asking {}{context}", port.describe()));
        }
    }

    /// Says which host cluster a command reads or changes, unless a flag named it.
    pub(super) fn announce_host(self) {
        if !self.is_named()
            && let Some(context) = kube_clients::context_name(self.host, self.settings)
        {
            self.output.say(&format!("asking context {context}"));
        }
    }

    /// Unlike [`ServerChoice::has_flags`], this is false for a kubectl plugin without flags.
    fn is_named(self) -> bool {
        self.admin.is_some() || self.host.kubeconfig.is_some() || self.host.context.is_some()
    }

    /// Prints why the current context could not be used.
    pub(super) fn note_skipped(self, error: &anyhow::Error) {
        self.output.say(&format!("note: the current context cannot be asked: {error}"));
    }

    /// Returns the server at the admin address of the settings, unless another program has that port.
    pub(super) fn checked_local(self) -> Result<AdminPort> {
        let port = AdminPort::at(None, self.settings)?;
        port.check().map(|()| port)
    }

    /// Connects to the preferred server, or else to the other. If neither answers, returns the preferred one's error.
    fn find(self, prefers_cluster: bool) -> Result<AdminPort> {
        let in_cluster = || AdminPort::in_cluster(self.host, self.settings);
        if self.has_flags() {
            AdminPort::open(self.admin, self.host, self.settings)
        } else if prefers_cluster {
            in_cluster().or_else(|error| self.local().inspect(|_| self.note_skipped(&error)).ok_or(error))
        } else {
            self.checked_local().or_else(|error| match self.has_cluster().then(in_cluster) {
                Some(Ok(port)) => Ok(port),
                Some(Err(other)) => {
                    self.note_skipped(&other);
                    Err(error)
                }
                None => Err(error),
            })
        }
    }

    /// Returns the flags that make another command reach the same server. Without a `port`, they select the host
    /// cluster.
    pub(super) fn flags(self, port: Option<&AdminPort>) -> CommandFlags {
        if let Some(address) = port.and_then(AdminPort::address) {
            return CommandFlags { admin: Some(address), ..CommandFlags::default() };
        }
        CommandFlags {
            admin: None,
            kubeconfig: self.host.kubeconfig.as_ref().map(|path| path.display().to_string()),
            context: kube_clients::context_name(self.host, self.settings),
            namespace: self.host.kubefed_namespace.clone(),
        }
    }

    /// Makes the server add [`ServerChoice::flags`] to the commands in its advice.
    pub(super) fn with_flags(self, port: AdminPort) -> AdminPort {
        let flags = self.flags(Some(&port));
        port.with_flags(flags)
    }
}
