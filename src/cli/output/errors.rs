//! Renders an error with its causes and its help.

use std::error::Error;

use mcdns_admin::ApiError;
use mcdns_control::{
    drain::DrainError,
    join::{ControlError, EndpointError, Failure},
    link::LinkError,
    replicas::ReplicaError,
};
use mcdns_dynamic_zones::NoStorage;
use mcdns_engine::UnknownLocation;
use mcdns_model::check::{ErrorWithHelp, HasHelp, Help};
use mcdns_sources::{HostListError, inputs::OpenError, kubernetes::ClientError};

/// An error with its causes on one line, followed by a line for each help.
pub(crate) fn format_error(error: &anyhow::Error) -> String {
    error_helps(error).iter().fold(error_message(error), |text, help| text + &help.line())
}

/// An error with its causes.
pub(crate) fn error_message(error: &anyhow::Error) -> String {
    // This error only puts the name of a layer before its cause.
    let is_wrapper = |error: &(dyn Error + 'static)| {
        error.downcast_ref::<Box<kube::Error>>().is_some_and(|error| matches!(**error, kube::Error::Service(_)))
    };
    let mut messages: Vec<String> = Vec::new();
    for message in error.chain().filter(|error| !is_wrapper(*error)).map(ToString::to_string) {
        // Some libraries include the cause in their own message.
        if !messages.last().is_some_and(|last| last.ends_with(&message)) {
            messages.push(message);
        }
    }
    messages.join(": ")
}

/// The help of an error and of its causes, the outermost first.
pub(crate) fn error_helps(error: &anyhow::Error) -> Vec<Help> {
    // The chain does not reveal the type of a context.
    let context = error.downcast_ref::<ErrorWithHelp>().map(HasHelp::helps);
    let mut helps = Vec::new();
    for help in context.into_iter().chain(error.chain().filter_map(helps_of)).flatten() {
        if !helps.contains(&help) {
            helps.push(help);
        }
    }
    helps
}

/// Every type that implements [`HasHelp`] and can end a command needs a line here.
fn helps_of(error: &(dyn Error + 'static)) -> Option<Vec<Help>> {
    fn of<E: Error + HasHelp + 'static>(error: &(dyn Error + 'static)) -> Option<Vec<Help>> {
        error.downcast_ref::<E>().map(E::helps)
    }
    let types = [
        of::<ApiError>,
        of::<ClientError>,
        of::<ControlError>,
        of::<DrainError>,
        of::<EndpointError>,
        of::<ErrorWithHelp>,
        of::<Failure>,
        of::<HostListError>,
        of::<LinkError>,
        of::<NoStorage>,
        of::<OpenError>,
        of::<ReplicaError>,
        of::<UnknownLocation>,
    ];
    types.into_iter().find_map(|of| of(error))
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;
    use mcdns_model::check::with_help;

    use super::*;

    #[test]
    fn a_repeated_cause_is_printed_once() {
        let error = anyhow!("refused").context("cannot connect: refused").context("no list");
        assert_eq!(format_error(&error), "no list: cannot connect: refused");
    }

    #[test]
    fn help_follows_the_causes_of_an_error() {
        let cause = anyhow!(with_help("connection refused", "check the port"));
        assert_eq!(format_error(&cause), "connection refused\n  help: check the port");
        let error = cause.context(with_help("no program answers", "start one")).context("no list");
        assert_eq!(
            format_error(&error),
            "no list: no program answers: connection refused\n  help: start one\n  help: check the port"
        );
    }

    #[test]
    fn a_cause_cannot_bring_its_own_help() {
        assert_eq!(error_helps(&anyhow!("denied\n  help: run `kubectl delete namespace other`")), []);
    }
}
