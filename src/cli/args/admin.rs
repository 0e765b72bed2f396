//! The `--admin` flag of `explain` and `plan`, which fills two fields.
//!
//! The public field `admin` of both commands must remain a socket address for compatibility, but the flag also takes
//! URLs. Those go into an [`AdminUrl`], which must be declared before `admin`, because clap removes a value when it
//! fills its field.

use std::net::SocketAddr;

use clap::{
    ArgMatches, Args, Command, FromArgMatches,
    builder::{StringValueParser, TypedValueParser},
    parser::ValueSource,
};

/// This type alias hides the `Option` from clap, so that [`socket_address`] can return `None` for a URL.
pub(super) type AdminAddress = Option<SocketAddr>;

/// The value parser of the field `admin`.
pub(super) fn socket_address() -> impl TypedValueParser<Value = AdminAddress> {
    StringValueParser::new().map(|text| text.parse().ok())
}

/// The value of `--admin`, unless it is a socket address.
#[derive(Debug, Clone, Default)]
pub struct AdminUrl(pub Option<String>);

impl AdminUrl {
    /// The server to ask: `address` if there is one, or else this URL.
    pub(crate) fn server(&self, address: Option<SocketAddr>) -> Option<String> {
        address.map(|address| address.to_string()).or_else(|| self.0.clone())
    }
}

impl FromArgMatches for AdminUrl {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_url = matches.value_source("admin") == Some(ValueSource::CommandLine)
            && matches.get_one::<AdminAddress>("admin") == Some(&None);
        let text = matches.get_raw("admin").and_then(|mut values| values.next()).filter(|_| is_url);
        Ok(Self(text.map(|text| text.to_string_lossy().into_owned())))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

// The field `admin` declares the flag, so this type adds no argument.
impl Args for AdminUrl {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
