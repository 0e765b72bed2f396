//! Finds the flags that the commands in advice need, so that a reader who copies one reaches this server.

use std::{
    convert::Infallible,
    net::{Ipv4Addr, Ipv6Addr},
};

use axum::{extract::FromRequestParts, http::request::Parts};
use mcdns_model::check::CommandFlags;

use crate::Admin;

/// The header in which the command line sends its own [`CommandFlags`], URL-encoded.
pub const COMMAND_FLAGS_HEADER: &str = "mcdns-command-flags";

/// The flags in [`COMMAND_FLAGS_HEADER`]. Without it, commands get none.
pub(crate) struct CallerFlags(pub(crate) CommandFlags);

impl<S: Sync> FromRequestParts<S> for CallerFlags {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let header = parts.headers.get(COMMAND_FLAGS_HEADER);
        let flags = header.and_then(|value| serde_urlencoded::from_bytes(value.as_bytes()).ok());
        Ok(Self(flags.unwrap_or_default()))
    }
}

impl Admin {
    /// The flags for a reader of the console. Only a server without a host cluster needs any, for a shell on the same
    /// machine. Otherwise, commands find a replica through the current context.
    pub(crate) fn console_flags(&self) -> CommandFlags {
        let Some(mut address) = self.address.filter(|_| self.host.is_none()) else { return CommandFlags::default() };
        if address.ip().is_unspecified() {
            address.set_ip(if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
        }
        CommandFlags { admin: Some(address.to_string()), ..CommandFlags::default() }
    }
}
