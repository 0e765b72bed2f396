//! `mcdns release`.

use std::time::Duration;

use anyhow::{Context, Result};
use mcdns_core::check::OneLine;
use serde::Deserialize;

use super::{Outcome, admin_port};
use crate::{args::Release, output::Output, settings::Settings};

const HELP: &str = "is `mcdns run` running there? Name its admin port with --admin ADDR:PORT";
/// A publisher applies released changes before it answers.
const TIMEOUT: Duration = Duration::from_mins(5);
/// Objects that are listed for each hold.
const LISTED: usize = 20;

/// An item of `/holds`.
#[derive(Deserialize)]
struct Hold {
    checksum: String,
    kind: String,
    message: String,
    objects: Vec<String>,
}

/// Lists the holds of a replica, or releases one.
pub(super) fn release(arguments: &Release, settings: &Settings, output: Output) -> Result<Outcome> {
    let admin = match &arguments.admin {
        Some(admin) => admin_port::address(admin)?,
        None => settings.admin.value,
    };
    if arguments.word.is_empty() {
        let holds: Vec<Hold> = serde_json::from_str(&admin_port::ask(admin, "GET", "/holds", HELP)?)
            .context("unexpected response from the admin port; check that the mcdns versions match")?;
        output.print(&render(&holds))?;
        output.say(if holds.is_empty() { "nothing is held" } else { "to release one: mcdns release CHECKSUM" });
    } else {
        let checksum: String = arguments.word.bytes().map(admin_port::escape).collect();
        let reply = admin_port::ask_patiently(admin, "POST", &format!("/release/{checksum}"), HELP, TIMEOUT)?;
        output.say(reply.trim_end());
    }
    Ok(Outcome::Fine)
}

fn render(holds: &[Hold]) -> String {
    let mut lines = Vec::new();
    for Hold { checksum, kind, message, objects } in holds {
        lines.push(format!("{}  {}: {}\n", OneLine(checksum), OneLine(kind), OneLine(message)));
        lines.extend(objects.iter().take(LISTED).map(|object| format!("  {}\n", OneLine(object))));
        if objects.len() > LISTED {
            lines.push(format!("  and {} more; GET /holds on the admin port lists all\n", objects.len() - LISTED));
        }
    }
    lines.concat()
}
