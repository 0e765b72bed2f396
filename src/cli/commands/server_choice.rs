//! Finds the server that a command asks, and says which one it is.
//!
//! Flags take precedence. Without them, a read-only command tries its preferred server (the local one, or a replica in
//! the current context) and falls back to the other. A command that changes something never falls back.

use std::cell::RefCell;

use anyhow::Result;
use clap::{Command, CommandFactory as _};
use mcdns_admin::advice;
use mcdns_config::Settings;

use super::{admin_port::AdminPort, kube_clients, live};
use crate::{
    args::{Host, ServerFlags, command_line::CommandLine},
    output::{Output, quote},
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
                || kube_clients::has_default_host())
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
            let context = context.map(|name| format!(" in context {name}")).unwrap_or_default();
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
        self.output.say(&format!(
            "note: the current context cannot be asked: {}",
            error.to_string().lines().next().unwrap_or_default()
        ));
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
    pub(super) fn flags(self, port: Option<&AdminPort>) -> Flags {
        if let Some(port) = port.filter(|port| !port.is_in_cluster()) {
            return Flags(vec![(
                "--admin",
                port.describe().trim_start_matches("http://").trim_end_matches('/').to_owned(),
            )]);
        }
        let flags = [
            ("--kubeconfig", self.host.kubeconfig.as_ref().map(|path| path.display().to_string())),
            ("--context", kube_clients::context_name(self.host, self.settings)),
            ("--kubefed-namespace", self.host.kubefed_namespace.clone()),
        ];
        Flags(flags.into_iter().filter_map(|(flag, value)| Some((flag, value?))).collect())
    }
}

thread_local! {
    /// Building the parser costs far more than using it, and a command may print thousands of findings.
    static PARSER: RefCell<Command> = RefCell::new(CommandLine::command());
}

/// Flags with their values.
pub(super) struct Flags(Vec<(&'static str, String)>);

impl Flags {
    /// Appends the flags to each `mcdns`, kubectl or Helm command in backticks that accepts them, so that a user who
    /// copies the command reaches the same server.
    pub(super) fn complete(&self, help: &str) -> String {
        let complete = |text: &str| {
            if text.starts_with("helm upgrade ") {
                return self.complete_helm(text);
            }
            if text.starts_with("kubectl ") {
                return self.complete_any_kubectl(text);
            }
            match text.strip_prefix("mcdns ") {
                Some(arguments) => format!("mcdns {}", self.complete_own(arguments)),
                None => text.to_owned(),
            }
        };
        help.split('`').map(complete).collect::<Vec<_>>().join("`")
    }

    fn complete_own(&self, arguments: &str) -> String {
        if let Some((_, address)) = self.0.iter().find(|(flag, _)| *flag == "--admin") {
            return advice::with_address(arguments, &quote(address));
        }
        if arguments.contains("CONTEXT") || arguments.contains(advice::ONE_SERVER) {
            return arguments.to_owned();
        }
        let accepts = |flag: &str, value: &str| {
            let words = ["mcdns"].into_iter().chain(arguments.split(' ')).chain([flag, value]);
            PARSER.with_borrow_mut(|parser| parser.try_get_matches_from_mut(words).is_ok())
        };
        self.0.iter().filter(|(flag, value)| accepts(flag, value)).fold(arguments.to_owned(), append)
    }

    /// A command with a context is for a member, and any other with a namespace is for the host. The rest only name a
    /// subcommand.
    fn complete_any_kubectl(&self, command: &str) -> String {
        let has = |flags: &[&str]| command.split(' ').any(|word| flags.contains(&word));
        let missing: &[&str] = if has(&["--context"]) {
            &["--kubeconfig"]
        } else if has(&["-n", "--namespace"]) {
            &["--kubeconfig", "--context"]
        } else {
            &[]
        };
        self.0.iter().filter(|(flag, _)| missing.contains(flag)).fold(command.to_owned(), append)
    }

    fn complete_helm(&self, command: &str) -> String {
        self.0.iter().fold(command.to_owned(), |command, flag| match flag.0 {
            "--kubeconfig" => append(command, flag),
            "--context" => append(command, &("--kube-context", flag.1.clone())),
            _ => command,
        })
    }

    /// Like [`Flags::complete`], for a text that ends with a `kubectl` command for the host.
    pub(super) fn complete_kubectl(&self, help: &str) -> String {
        let flags = self.0.iter().filter(|(flag, _)| ["--kubeconfig", "--context"].contains(flag));
        help.replace("`kubectl", &flags.fold("`kubectl".to_owned(), append))
    }
}

fn append(command: String, (flag, value): &(&str, String)) -> String {
    command + " " + flag + " " + &quote(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kubectl_command_reaches_the_cluster_that_it_is_for() {
        let flags = Flags(vec![("--kubeconfig", "k".to_owned()), ("--context", "host".to_owned())]);
        for (command, added) in [
            ("kubectl describe kubefedcluster a -n b", " --kubeconfig k --context host"),
            ("kubectl --context ohio -n shop label", " --kubeconfig k"),
            ("kubectl describe", ""),
            ("mcdns uncordon a --admin ADDR:PORT", ""),
        ] {
            assert_eq!(flags.complete(&format!("run `{command}`")), format!("run `{command}{added}`"));
        }
    }

    #[test]
    fn only_advice_for_one_server_changes_it_through_its_admin_port() {
        let flags = Flags(vec![("--admin", "127.0.0.1:9".to_owned())]);
        for command in ["`mcdns cordon a`", "`mcdns uncordon a`", "`mcdns undrain a`"] {
            assert_eq!(flags.complete(command), command);
        }
        assert_eq!(flags.complete("`mcdns undrain a --admin ADDR:PORT`"), "`mcdns undrain a --admin 127.0.0.1:9`");
    }

    #[test]
    fn a_helm_command_reaches_the_same_host() {
        let flags = Flags(vec![("--context", "ohio".to_owned()), ("--kubefed-namespace", "dns".to_owned())]);
        assert_eq!(flags.complete("run `helm upgrade a b`"), "run `helm upgrade a b --kube-context ohio`");
        assert_eq!(flags.complete("use `helm upgrade`"), "use `helm upgrade`");
    }
}
