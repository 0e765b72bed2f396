//! The commands that advice recommends, as values.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::shell_word;

/// Stands for the admin address in a command that changes one server.
const ANY_ADDRESS: &str = "ADDR:PORT";

/// Creates a [`Command`] from its words. Each `{}` takes the next value, which never becomes more than one word.
///
/// A test of the command line finds every use of this macro, and parses the `mcdns` commands.
#[macro_export]
macro_rules! command {
    ($words:literal $(, $value:expr)* $(,)?) => {
        $crate::check::Command::new($words, &[$(&$value),*])
    };
}

/// A command that mcdns recommends. It displays in backticks, quoted for a POSIX shell.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Command {
    program: &'static str,
    arguments: Vec<String>,
    target: Target,
}

/// The cluster or server that a command concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Target {
    /// The host cluster. At an admin address, a command such as `mcdns uncordon` would do something else.
    Host,
    /// The server that gave the advice, at its address or through its host cluster.
    AnyServer,
    /// The one server whose address replaces [`ANY_ADDRESS`].
    OneServer,
    /// The member whose context the command names.
    Member,
    /// The command names its target itself, or has none.
    Stated,
}

/// The flags with which a reader of advice reaches the server that gave it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandFlags {
    /// The admin address, if the reader does not go through the host cluster.
    pub admin: Option<String>,
    /// The kubeconfig of the host cluster.
    pub kubeconfig: Option<String>,
    /// The context of the host cluster.
    pub context: Option<String>,
    /// The system namespace.
    pub namespace: Option<String>,
}

impl Command {
    /// Use [`command!`](crate::command) instead.
    #[doc(hidden)]
    pub fn new(words: &'static str, values: &[&dyn fmt::Display]) -> Self {
        let words: Vec<&'static str> = words.split(' ').collect();
        let mut values = values.iter().map(ToString::to_string);
        let mut arguments = Vec::new();
        for word in &words[1..] {
            let mut pieces = word.split("{}");
            let mut argument = pieces.next().unwrap_or_default().to_owned();
            for piece in pieces {
                argument.extend(values.next());
                argument.push_str(piece);
            }
            arguments.push(argument);
        }
        Self { program: words[0], arguments, target: Target::of(&words) }
    }

    /// Appends arguments.
    #[must_use]
    pub fn with_arguments(mut self, arguments: impl IntoIterator<Item = impl fmt::Display>) -> Self {
        self.arguments.extend(arguments.into_iter().map(|argument| argument.to_string()));
        self
    }

    /// Makes an `mcdns` command change one server through its admin port, instead of the host cluster.
    #[must_use]
    pub fn at_one_server(self) -> Self {
        Self { target: Target::OneServer, ..self.with_arguments(["--admin", ANY_ADDRESS]) }
    }

    /// Runs an `mcdns` command as `kubectl mcdns`.
    #[must_use]
    pub fn as_kubectl_plugin(&self) -> Self {
        Self { program: "kubectl", arguments: self.words().map(str::to_owned).collect(), target: Target::Stated }
    }

    /// Adds those of the flags that lead the command to its target.
    #[must_use]
    pub fn with_flags(&self, flags: &CommandFlags) -> Self {
        let mut command = Self { target: Target::Stated, ..self.clone() };
        let kubeconfig = ("--kubeconfig", &flags.kubeconfig);
        let added = match (self.target, self.program) {
            (Target::Stated, _) => vec![],
            (Target::OneServer, _) => {
                if let (Some(address), Some(placeholder)) = (&flags.admin, command.arguments.last_mut()) {
                    placeholder.clone_from(address);
                }
                vec![]
            }
            (Target::AnyServer, _) if flags.admin.is_some() => vec![("--admin", &flags.admin)],
            (Target::Member, _) => vec![kubeconfig],
            (_, "mcdns") => vec![kubeconfig, ("--context", &flags.context), ("--kubefed-namespace", &flags.namespace)],
            (_, "helm") => vec![kubeconfig, ("--kube-context", &flags.context)],
            _ => vec![kubeconfig, ("--context", &flags.context)],
        };
        for (flag, value) in added {
            if let Some(value) = value {
                command = command.with_arguments([flag, value]);
            }
        }
        command
    }

    /// The program and its arguments.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        [self.program].into_iter().chain(self.arguments.iter().map(String::as_str))
    }

    /// The line to type into a POSIX shell.
    pub fn line(&self) -> String {
        self.words().map(shell_word).collect::<Vec<_>>().join(" ")
    }
}

impl Target {
    /// `words` are those in the source code, so no value can change the target.
    fn of(words: &[&str]) -> Self {
        let has = |flag| words.contains(&flag);
        match words {
            ["mcdns", ..] if has("--admin") || has("--context") || has("--help") => Self::Stated,
            ["mcdns", "link" | "run" | "records", ..] => Self::Stated,
            [
                "mcdns",
                "dashboard" | "dnssec" | "explain" | "findings" | "history" | "names" | "plan" | "release" | "simulate"
                | "sites" | "status",
                ..,
            ] => Self::AnyServer,
            ["kubectl", ..] if has("--context") => Self::Member,
            ["mcdns" | "kubectl" | "helm", ..] => Self::Host,
            _ => Self::Stated,
        }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`", self.line())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_one_word_whatever_it_contains() {
        let command = command!("kubectl label {}/{} a={}", "service", "*.apps", "b; reboot {} --context 'c'");
        assert_eq!(command.line(), r"kubectl label 'service/*.apps' 'a=b; reboot {} --context '\''c'\'''");
        assert_eq!(command.target, Target::Host);
    }

    #[test]
    fn a_command_gets_the_flags_of_the_cluster_that_it_is_for() {
        let some = |text: &str| Some(text.to_owned());
        let flags = CommandFlags { admin: None, kubeconfig: some("k"), context: some("host"), namespace: some("dns") };
        for (command, added) in [
            (command!("kubectl describe kubefedcluster a -n b"), " --kubeconfig k --context host"),
            (command!("kubectl --context ohio -n shop label"), " --kubeconfig k"),
            (command!("helm upgrade a b"), " --kubeconfig k --kube-context host"),
            (command!("mcdns status"), " --kubeconfig k --context host --kubefed-namespace dns"),
            (command!("mcdns status --context CONTEXT"), ""),
            (command!("mcdns uncordon a").at_one_server(), ""),
            (command!("openssl rand -hex 32"), ""),
        ] {
            assert_eq!(command.with_flags(&flags).line(), command.line() + added);
        }
    }

    #[test]
    fn only_advice_for_one_server_changes_it_through_its_admin_port() {
        let flags = CommandFlags { admin: Some("[::1]:9".to_owned()), ..CommandFlags::default() };
        for (command, expected) in [
            (command!("mcdns undrain a"), "mcdns undrain a"),
            (command!("mcdns undrain a").at_one_server(), "mcdns undrain a --admin '[::1]:9'"),
            (command!("mcdns plan"), "mcdns plan --admin '[::1]:9'"),
            (command!("mcdns status --context CONTEXT"), "mcdns status --context CONTEXT"),
        ] {
            assert_eq!(command.with_flags(&flags).line(), expected);
        }
    }
}
