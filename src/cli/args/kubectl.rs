//! The conventions of kubectl, which are applied to all commands at once.
//!
//! * `--context` and `--kubeconfig` may precede the command.
//! * A command with `-n` has `-A`.

use std::ffi::{OsStr, OsString};

use clap::{Arg, ArgAction, Command, ValueHint, builder::TypedValueParser, error::ErrorKind, value_parser};
use mcdns_model::{check::Help, help};

/// The flags that may precede the command.
const LEADING_FLAGS: [&str; 2] = ["context", "kubeconfig"];

/// The commands that cover all namespaces without `-n`. Every other command with `-n` refuses `-A`.
const CLUSTER_WIDE_COMMANDS: [&str; 7] = ["try", "status", "history", "names", "findings", "drain", "undrain"];

/// Adds the flags to the parser of the program.
pub(super) fn add_conventions(program: Command) -> Command {
    // These two serve the help and the completions. `move_leading_flags` hands their values to the command.
    let context = Arg::new("context")
        .long("context")
        .value_name("CONTEXT")
        .value_hint(ValueHint::Other)
        .action(ArgAction::Append)
        .help("Context to use; the same as after the command");
    let kubeconfig = Arg::new("kubeconfig")
        .long("kubeconfig")
        .value_name("FILE")
        .value_hint(ValueHint::FilePath)
        .value_parser(value_parser!(OsString))
        .help("Kubeconfig to use; the same as after the command");
    program.args([context, kubeconfig]).mut_subcommands(add_all_namespaces)
}

/// Moves `--context` and `--kubeconfig` behind the name of the command, so that its own rules apply to them.
pub(super) fn move_leading_flags(program: &mut Command, words: Vec<OsString>) -> Result<Vec<OsString>, clap::Error> {
    let mut kept = Vec::new();
    let mut moved = Vec::new();
    let mut flags = Vec::new();
    let mut rest = words.iter().cloned().peekable();
    kept.extend(rest.next());
    while let Some(word) = rest.next_if(|word| word.as_encoded_bytes().starts_with(b"-")) {
        let text = word.to_string_lossy().into_owned();
        let long = text.strip_prefix("--").unwrap_or_default();
        let leading = LEADING_FLAGS.into_iter().find(|flag| long.split('=').next() == Some(*flag));
        flags.extend(leading);
        let target = if leading.is_some() { &mut moved } else { &mut kept };
        target.push(word);
        if find_flag(program, long).is_some_and(|flag| flag.get_action().takes_values()) {
            target.extend(rest.next());
        }
    }
    // The parser reports a missing or unknown command.
    let Some(command) = rest.next().and_then(|name| program.find_subcommand(name)) else { return Ok(words) };
    let name = command.get_name().to_owned();
    if let Some(flag) = flags.into_iter().find(|flag| find_flag(command, flag).is_none()) {
        let help = help!("leave out --{flag}");
        let message = format!("`mcdns {name}` uses no cluster, so it has no --{flag}{}", help.line());
        return Err(program.error(ErrorKind::UnknownArgument, message));
    }
    kept.push(name.into());
    kept.extend(moved);
    kept.extend(rest);
    Ok(kept)
}

fn find_flag<'c>(command: &'c Command, long: &str) -> Option<&'c Arg> {
    let has_alias = |flag: &Arg| flag.get_all_aliases().is_some_and(|aliases| aliases.contains(&long));
    command.get_arguments().find(|flag| flag.get_long() == Some(long) || has_alias(flag))
}

fn add_all_namespaces(command: Command) -> Command {
    let Some(namespace) = command.get_arguments().find(|flag| flag.get_short() == Some('n')) else { return command };
    let flag = Arg::new("all_namespaces")
        .short('A')
        .long("all-namespaces")
        .action(ArgAction::SetTrue)
        .help_heading(None::<&'static str>)
        .display_order(namespace.get_display_order());
    let flag = if CLUSTER_WIDE_COMMANDS.contains(&command.get_name()) {
        flag.help("All namespaces, which is the default").conflicts_with(namespace.get_id().clone())
    } else {
        flag.hide(true).value_parser(NeedsOneNamespace)
    };
    command.arg(flag)
}

/// Refuses `-A` for a command that takes one object.
#[derive(Clone)]
struct NeedsOneNamespace;

impl TypedValueParser for NeedsOneNamespace {
    type Value = bool;

    fn parse_ref(&self, command: &Command, _: Option<&Arg>, value: &OsStr) -> Result<bool, clap::Error> {
        // clap also parses the default of an absent flag.
        if value == "false" {
            return Ok(false);
        }
        let help = Help::from("leave out -A, and name the namespace of an object with -n NAMESPACE");
        let message = format!(
            "`mcdns {}` takes one object, so it cannot cover all namespaces{}",
            command.get_name(),
            help.line()
        );
        Err(command.clone().error(ErrorKind::ArgumentConflict, message))
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser as _};

    use super::*;
    use crate::args::command_line::CommandLine;

    /// Returns what a line means, or the message of its error.
    fn parsed(line: &str) -> Result<String, String> {
        let result = CommandLine::try_parse_from(["mcdns"].into_iter().chain(line.split_whitespace()));
        result.map(|parsed| format!("{parsed:?}")).map_err(|error| error.to_string())
    }

    /// The name of a command, followed by its required arguments.
    fn shortest_line(command: &Command) -> String {
        let arguments = match command.get_name() {
            "check" => "--delegation example.com",
            "serve" | "lookup" | "explain" | "join" | "unjoin" | "link" | "unlink" | "coordinator" | "cordon"
            | "uncordon" | "drain" | "undrain" | "failback" => "one",
            "pin" => "one --to two",
            "simulate" => "--fail-cluster one",
            "dnssec" => "status",
            "completions" => "bash",
            _ => "",
        };
        format!("{} {arguments}", command.get_name())
    }

    #[test]
    fn leading_flags_mean_the_same_as_after_the_command() {
        let mut refusing = Vec::new();
        for command in CommandLine::command().get_subcommands() {
            let line = shortest_line(command);
            for flags in ["--context a", "--kubeconfig=k", "--kubeconfig status --color never --context=run"] {
                let before = parsed(&format!("{flags} {line}"));
                assert_eq!(before.as_ref().ok(), parsed(&format!("{line} {flags}")).as_ref().ok(), "{flags} {line}");
                if let Err(message) = before {
                    assert!(message.contains("uses no cluster, so it has no --"), "{flags} {line}: {message}");
                    refusing.push(command.get_name().to_owned());
                }
            }
        }
        refusing.dedup();
        assert_eq!(refusing, ["demo", "serve", "completions"]);
    }

    #[test]
    fn leading_flags_follow_the_rules_of_the_command() {
        let expected = parsed("try --context a --context b --context c").expect("parsed");
        assert_eq!(parsed("--context a --context b try --context c"), Ok(expected));
        for (line, expected) in [
            ("--context a status --context b", "cannot be used multiple times"),
            ("--context a status --admin 127.0.0.1:1", "cannot be used with"),
            ("--context a stats", "status"),
            ("--context status", "requires a subcommand"),
            ("--context", "a value is required"),
        ] {
            let message = parsed(line).expect_err(line);
            assert!(message.contains(expected), "{line}: {message}");
        }
    }

    #[test]
    fn every_command_with_a_namespace_covers_all_or_says_that_it_needs_one() {
        let mut refusing = Vec::new();
        for command in CommandLine::command().get_subcommands() {
            if find_flag(command, "namespace").is_none() {
                continue;
            }
            let line = shortest_line(command);
            let without = parsed(&line).expect("parsed");
            assert_eq!(parsed(&format!("{line} -A")), parsed(&format!("{line} --all-namespaces")));
            assert!(parsed(&format!("{line} -A -n shop")).is_err(), "{line}");
            match parsed(&format!("{line} -A")) {
                Ok(with) => assert_eq!(with, without),
                Err(message) => {
                    assert!(message.contains("cannot cover all namespaces"), "{line}: {message}");
                    refusing.push(command.get_name().to_owned());
                }
            }
        }
        assert_eq!(refusing, ["explain", "pin", "failback"]);
    }

    #[test]
    fn every_command_with_json_has_yaml() {
        let mut count = 0;
        for command in CommandLine::command().get_subcommands() {
            let line = shortest_line(command);
            if let Ok(json) = parsed(&format!("{line} -o json")) {
                assert!(json.contains("output: Json"), "{json}");
                let yaml = parsed(&format!("{line} -oyaml")).expect("parsed");
                assert!(yaml.contains("output: Yaml"), "{yaml}");
                count += 1;
            }
        }
        assert!(count >= 15, "{count}");
    }
}
