//! `mcdns release`.

use anyhow::Result;
use http::Method;
use mcdns_admin::release::{Hold, ReleaseResponse};
use mcdns_model::check::OneLine;

use super::{
    Outcome,
    admin_port::{AdminPort, QUICK, SLOW, escape},
};
use crate::{args::Release, output::Output, settings::Settings};

/// Objects that are listed for each hold.
const LISTED: usize = 20;

/// Lists the holds of a replica, or releases one.
pub(super) fn release(arguments: &Release, settings: &Settings, output: Output) -> Result<Outcome> {
    let port = AdminPort::open(arguments.admin.as_deref(), &arguments.host, settings)?;
    if arguments.word.is_empty() {
        let holds: Vec<Hold> = port.ask(Method::GET, "holds", &[], QUICK)?;
        output.print(&render(&holds))?;
        output.say(if holds.is_empty() { "nothing is held" } else { "to release one: mcdns release CHECKSUM" });
    } else {
        let route = format!("holds/{}/release", escape(&arguments.word));
        output.say(&port.ask::<ReleaseResponse>(Method::POST, &route, &[], SLOW)?.message);
    }
    Ok(Outcome::Fine)
}

fn render(holds: &[Hold]) -> String {
    let mut lines = Vec::new();
    for Hold { checksum, kind, message, objects, .. } in holds {
        lines.push(format!("{}  {}: {}\n", OneLine(checksum), OneLine(kind), OneLine(message)));
        lines.extend(objects.iter().take(LISTED).map(|object| format!("  {}\n", OneLine(object))));
        if objects.len() > LISTED {
            lines.push(format!(
                "  and {} more; GET /api/v1/holds on the admin port lists all\n",
                objects.len() - LISTED
            ));
        }
    }
    lines.concat()
}
