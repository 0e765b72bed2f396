//! `mcdns release`: lists held deletions, or releases one hold by its checksum.

use anyhow::Result;
use http::Method;
use mcdns_admin::release::{Hold, ReleaseResponse};
use mcdns_model::{check::OneLine, command};

use super::{
    Outcome,
    admin_port::{LONG_TIMEOUT, SHORT_TIMEOUT, escape},
    server_choice::ServerChoice,
};
use crate::{args::Release, output::Output, settings::Settings};

/// The maximum number of objects that are listed for each hold.
const MAX_LISTED_OBJECTS: usize = 20;

/// Lists the holds of a replica, or releases one.
pub(super) fn release(arguments: &Release, settings: &Settings, output: Output) -> Result<Outcome> {
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    if arguments.word.is_empty() {
        let port = choice.local_first()?;
        let command = command!("mcdns release CHECKSUM").with_flags(&choice.flags(Some(&port)));
        let help = format!("to release one: {}", command.line());
        let holds: Vec<Hold> = port.request(Method::GET, "holds", &[], SHORT_TIMEOUT)?;
        output.print(&render(&holds))?;
        output.say(if holds.is_empty() { "nothing is held" } else { &help });
    } else {
        let port = choice.local_only()?;
        let route = format!("holds/{}/release", escape(&arguments.word));
        output.say(&port.request::<ReleaseResponse>(Method::POST, &route, &[], LONG_TIMEOUT)?.message);
    }
    Ok(Outcome::Fine)
}

fn render(holds: &[Hold]) -> String {
    let mut lines = Vec::new();
    for Hold { checksum, kind, message, objects, .. } in holds {
        lines.push(format!("{}  {}: {}\n", OneLine(checksum), OneLine(kind), OneLine(message)));
        lines.extend(objects.iter().take(MAX_LISTED_OBJECTS).map(|object| format!("  {}\n", OneLine(object))));
        if objects.len() > MAX_LISTED_OBJECTS {
            lines.push(format!(
                "  and {} more; GET /api/v1/holds on the admin port lists all\n",
                objects.len() - MAX_LISTED_OBJECTS
            ));
        }
    }
    lines.concat()
}
