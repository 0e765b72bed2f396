//! Adds `--admin` to the commands on a page, so that they reach this server when they are pasted into a shell.
//!
//! Only a server without a host cluster needs that. Otherwise, commands find a replica through the current context.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use maud::{Markup, PreEscaped};

use crate::advice::with_address;

const START: &str = "<code>mcdns ";
const END: &str = "</code>";

/// Completes each `code` element that is a command. Templates escape all text, so no text is mistaken for an element.
pub(super) fn complete(page: Markup, admin: Option<SocketAddr>) -> Markup {
    let Some(address) = admin.map(shell_word) else { return page };
    let complete_part = |part: &str| match part.rsplit_once(START) {
        Some((before, arguments)) => format!("{before}{START}{}", with_address(arguments, &address)),
        None => part.to_owned(),
    };
    PreEscaped(page.0.split(END).map(complete_part).collect::<Vec<_>>().join(END))
}

/// Formats the address for a shell on the same machine.
fn shell_word(mut address: SocketAddr) -> String {
    if address.ip().is_unspecified() {
        address.set_ip(if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() });
    }
    if address.is_ipv4() { address.to_string() } else { format!("'{address}'") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::widgets::prose;

    #[test]
    fn only_commands_that_ask_this_server_get_its_address() {
        for (text, address, expected) in [
            (
                "`mcdns status`, `mcdns plan`",
                "0.0.0.0:80",
                "`mcdns status --admin 127.0.0.1:80`, `mcdns plan --admin 127.0.0.1:80`",
            ),
            ("`mcdns uncordon a --admin ADDR:PORT`", "127.0.0.1:80", "`mcdns uncordon a --admin 127.0.0.1:80`"),
            ("`mcdns sites`", "[::]:80", "`mcdns sites --admin '[::1]:80'`"),
            ("`mcdns join a` mcdns status", "127.0.0.1:80", "`mcdns join a` mcdns status"),
            ("`mcdns status --context CONTEXT`", "127.0.0.1:80", "`mcdns status --context CONTEXT`"),
            ("<code>mcdns status</code>", "127.0.0.1:80", "<code>mcdns status</code>"),
        ] {
            assert_eq!(complete(prose(text), address.parse().ok()).0, prose(expected).0);
            assert_eq!(complete(prose(text), None).0, prose(text).0);
        }
    }
}
