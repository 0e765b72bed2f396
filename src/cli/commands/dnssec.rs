//! `mcdns dnssec`: the keys of zones that are signed online.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use mcdns_dns::OwnerName;
use mcdns_dynamic_zones::DnssecStatus;
use mcdns_model::check::{OneLine, with_help};

use super::{
    Outcome,
    admin_port::{LONG_TIMEOUT, SHORT_TIMEOUT, escape},
    server_choice::ServerChoice,
};
use crate::{
    args::{self, DnssecAction},
    output::{Output, Paint},
    settings::Settings,
};

pub(super) fn dnssec(arguments: &args::Dnssec, settings: &Settings, output: Output) -> Result<Outcome> {
    let parse = |zone: &String| OwnerName::parse(zone).with_context(|| format!("`{}` is not a zone", OneLine(zone)));
    let apex = arguments.zone.as_ref().map(parse).transpose()?.map(|apex| apex.to_string());
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    let change = match arguments.action {
        DnssecAction::Status | DnssecAction::Ds => None,
        DnssecAction::Rollover => Some("rollover"),
        DnssecAction::NewKey => Some("new-key"),
        DnssecAction::Adopt => Some("adopt"),
    };
    let zones = if let Some(change) = change {
        let route = format!("dnssec/{}/{change}", escape(&apex.context("name the zone whose key is to be replaced")?));
        vec![choice.preferred_only()?.request(Method::POST, &route, &[], LONG_TIMEOUT)?]
    } else {
        let port = choice.cluster_first()?;
        let mut zones: Vec<DnssecStatus> = port.request(Method::GET, "dnssec", &[], SHORT_TIMEOUT)?;
        zones.retain(|status| apex.as_ref().is_none_or(|apex| *apex == status.zone));
        ensure!(
            !zones.is_empty(),
            with_help(
                format!(
                    "{} signed online at {}",
                    apex.map_or_else(|| "no zone is".to_owned(), |apex| format!("{apex} is not")),
                    port.describe()
                ),
                "set dnssec: {enabled: true} in serve.zones"
            )
        );
        zones
    };
    output.print(&match (arguments.output.notation(), arguments.action) {
        (Some(notation), _) => notation.format(&zones)?,
        (_, DnssecAction::Ds) => zones.iter().filter_map(|status| Some(status.ds.clone()? + "\n")).collect(),
        _ => zones.iter().map(|status| render(status, output)).collect::<Vec<_>>().join("\n"),
    })?;
    if arguments.action == DnssecAction::Ds {
        for DnssecStatus { zone, summary, problem, ds, .. } in &zones {
            if ds.is_none() {
                output.say(&format!("{zone} has no DS: {}", OneLine(problem.as_ref().unwrap_or(summary))));
            } else if let Some(problem) = problem {
                output.say(&format!("warning: {zone}: {}", OneLine(problem)));
            }
        }
    } else if arguments.action == DnssecAction::NewKey {
        output.say("give the parent the new DS now: until then, validating resolvers fail for the zone");
    }
    let is_bad = |status: &DnssecStatus| {
        status.ds.is_none() || arguments.action == DnssecAction::Status && status.problem.is_some()
    };
    Ok(if zones.iter().any(is_bad) { Outcome::Findings } else { Outcome::Fine })
}

fn render(status: &DnssecStatus, output: Output) -> String {
    let mut lines = vec![format!("{}: {}", output.paint(Paint::Strong, &status.zone), status.summary)];
    lines.extend(
        status.problem.iter().map(|problem| format!("  {} {}", output.paint(Paint::Bad, "problem:"), OneLine(problem))),
    );
    for (key, role) in status.keys.iter().zip(["key:    ", "new key:"]) {
        lines.push(format!("  {role} {}, {}, created {}", key.tag, key.algorithm.as_str(), key.created));
    }
    lines.extend(status.ds.iter().map(|ds| format!("  parent:  {ds}")));
    lines.push(format!("  storage: {}\n", OneLine(&status.storage)));
    lines.join("\n")
}
