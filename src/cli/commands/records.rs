//! `mcdns records`: computes once and prints zones or objects.

use anyhow::{Result, bail};
use mcdns_admin::select_view;
use mcdns_control::desired::host_objects;
use mcdns_dns::{OwnerName, Rrset};
use mcdns_engine::ServedView;
use mcdns_model::{check::with_help, collections::StableSort as _};
use mcdns_zone::master;

use super::{Outcome, live, load, report_ignored};
use crate::{
    args::{Records, RecordsOutput},
    output::{Notation, Output},
    settings::Settings,
};

/// Prints what would be served or written.
pub(super) fn print(arguments: &Records, settings: &Settings, output: Output) -> Result<Outcome> {
    let loaded = match live::directory_to_read(arguments.directory.as_deref(), &arguments.host, settings) {
        Some(path) => load::load(path, settings, output)?,
        None => live::load(&arguments.host, settings, output)?,
    };
    let view = arguments.view.as_deref();
    let view = if arguments.output == RecordsOutput::Zone { view } else { view.or(settings.dns_endpoint_view()) };
    let engine = select_view(&loaded.engine, view, None)?;
    let objects = || host_objects(&loaded.engine, view, &settings.dns_endpoint_groups.value);
    let text = match arguments.output {
        RecordsOutput::Zone => zones(&engine, &arguments.zone)?,
        RecordsOutput::Json => Notation::Json.format(&objects())?,
        RecordsOutput::Yaml => Notation::Yaml.format(&objects())?,
    };
    output.print(&text)?;
    if let Some(view) = engine.view() {
        let what = if arguments.output == RecordsOutput::Zone { "zones" } else { "DNSEndpoints" };
        output.say(&format!("the {what} are those of view {}; --view selects another", view.name));
    }
    report_ignored(output, &loaded.ignored);
    output.findings(&loaded.diagnostics);
    Ok(Outcome::of(&loaded.diagnostics))
}

/// One master file for each zone, in canonical order of the apexes.
fn zones(view: &ServedView<'_>, wanted: &[OwnerName]) -> Result<String> {
    let mut served: Vec<_> = view.snapshot().zones().collect();
    served.stable_sort_by(|a, b| a.apex().cmp(b.apex()));
    for apex in wanted {
        if !served.iter().any(|zone| zone.apex() == apex) {
            let all: Vec<String> = served.iter().map(|zone| zone.apex().to_string()).collect();
            bail!(with_help(format!("there is no zone {apex}"), format!("the zones are {}", all.join(", "))));
        }
    }
    let mut text = view.view().map_or_default(|view| format!("; view {}\n", view.name));
    for zone in served.into_iter().filter(|zone| wanted.is_empty() || wanted.contains(zone.apex())) {
        if !text.is_empty() {
            text.push('\n');
        }
        let names: Vec<(OwnerName, Vec<Rrset>)> = zone.expanded();
        let names = names.iter().map(|(owner, rrsets)| (owner, &rrsets[..]));
        master::write(&mut text, zone.soa(), zone.apex(), names)?;
    }
    Ok(text)
}
