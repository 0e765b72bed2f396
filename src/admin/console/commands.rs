//! Prepares the commands on a page for a shell: each gets a button that copies it, and `--admin` if it needs that.
//!
//! Only a server without a host cluster needs `--admin`. Otherwise, commands find a replica through the current context.

use std::{
    mem,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
};

use maud::{Markup, PreEscaped, html};

use crate::advice::with_address;

/// The programs that advice may name. Other code, such as a field or a label, is not a command.
const PROGRAMS: [&str; 9] = ["aws", "dig", "helm", "kubectl", "kubefedctl", "mcdns", "oc", "openssl", "ss"];

/// Completes each `code` element that is a command. Templates escape all text, so no text is mistaken for an element.
pub(super) fn complete(page: &Markup, admin: Option<SocketAddr>) -> Markup {
    let address = admin.map(shell_word);
    let mut completed = String::with_capacity(page.0.len());
    // A link must not contain a button, so the buttons of its commands follow it.
    let mut pending_buttons = String::new();
    let mut is_in_link = false;
    // Each part is one tag and the text before it.
    for part in page.0.split_inclusive('>') {
        if let Some(code) = part.strip_suffix("</code>")
            && is_command(code)
        {
            let command = match (code.strip_prefix("mcdns "), &address) {
                (Some(arguments), Some(address)) => format!("mcdns {}", with_address(arguments, address)),
                _ => code.to_owned(),
            };
            completed.extend([&command, "</code>"]);
            pending_buttons.push_str(&copy_button(&command).0);
        } else {
            completed.push_str(part);
            is_in_link = part.contains("<a ") || (is_in_link && !part.ends_with("</a>"));
        }
        if !is_in_link {
            completed.push_str(&mem::take(&mut pending_buttons));
        }
    }
    PreEscaped(completed)
}

/// A page does not show line breaks and other control characters, so text that has one is never offered for a shell.
fn is_command(code: &str) -> bool {
    code.split_once(' ').is_some_and(|(program, _)| PROGRAMS.contains(&program)) && !code.contains(char::is_control)
}

fn copy_button(escaped_command: &str) -> Markup {
    let command = PreEscaped(escaped_command);
    html! { button.copy type="button" data-copy=(command) title={ "Copy " (command) } aria-live="polite" { "Copy" } }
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
            assert_eq!(complete(&prose(text), address.parse().ok()).0, complete(&prose(expected), None).0);
        }
    }

    #[test]
    fn a_page_has_no_character_that_hides_or_reorders_text() {
        let page = crate::console::finish(&prose("1\u{202e}0\n\u{1b}[31m"), None);
        assert_eq!(page.0, "1\\u{202e}0\n\\u{1b}[31m");
    }

    #[test]
    fn a_command_is_followed_by_a_button_with_its_escaped_text() {
        let command = "kubectl get &quot;&lt;a&gt;&quot;";
        let button = copy_button(command).0;
        assert!(button.contains(&format!(" data-copy=\"{command}\" ")), "{button}");
        let text = prose("run `kubectl get \"<a>\"` now");
        assert_eq!(complete(&text, None).0, format!("run <code>{command}</code>{button} now"));
        assert_eq!(
            complete(&html! { a href="/" { (text) } "." }, None).0,
            format!("<a href=\"/\">run <code>{command}</code> now</a>{button}.")
        );
    }

    #[test]
    fn other_code_has_no_button() {
        for text in
            ["`publish.to`", "`ready: true`", "`mcdns`", "`kubectl get pods\nreboot`", "<code>mcdns plan</code>"]
        {
            assert_eq!(complete(&prose(text), None).0, prose(text).0);
        }
    }
}
