//! `mcdns explain`: why a name has the answer it has, and what changed when.

use std::{net::IpAddr, sync::Arc};

use anyhow::Result;
use http::Method;
use mcdns_admin::{
    explain::{Changed, ExplainedName, Question, RrsetText, add_answers, in_views},
    objects::{Selection, suggested_service},
};
use mcdns_daemon::publishers::publisher_views;
use mcdns_engine::{
    AddressExplanation, ClusterExplanation, Engine, Explanation, PoolExplanation, RecordExplanation, ServedView,
    TrafficExplanation,
};
use mcdns_model::{
    Timestamp,
    check::{Help, OneLine, with_help},
    traffic::{AddressVerdict, pool_label},
};
use mcdns_publish::delegation::Delegation;
use mcdns_sources::read_geoip;
use mcdns_zone::clients::ClientMap;

use super::{
    Outcome,
    admin_port::{AdminPort, SHORT_TIMEOUT},
    explain_object, live, load,
    server_choice::ServerChoice,
};
use crate::{
    args,
    output::{Output, Paint},
    settings::Settings,
};

/// Prints the explanation of a name, or its history.
pub(super) fn explain(
    arguments: &args::Explain,
    common: &args::Common,
    settings: &Settings,
    output: Output,
) -> Result<Outcome> {
    let view = arguments.view.as_deref();
    let choice = ServerChoice { admin: arguments.admin.as_deref(), host: &arguments.host, settings, output };
    if let Some(selector) = explain_object::selector(arguments, settings)? {
        return explain_object::explain(arguments, common, &selector, choice);
    }
    if arguments.history {
        anyhow::ensure!(
            view.is_none(),
            with_help("--history shows all views", "leave out --view; each change names its view")
        );
        return history(arguments, &choice.local_first()?, output);
    }
    let question = Question { name: &arguments.name, record_type: arguments.record_type, client: arguments.client };
    let computed = |loaded: &load::Federation, knows_zones, explain: &dyn Fn(&ServedView<'_>) -> Explanation| {
        let clients = Arc::new(client_map(&loaded.engine, settings, arguments.client, output));
        let mut explained = in_views(&loaded.engine, view, arguments.client, |engine| {
            let mut explanation = explain(&engine.for_client(&clients, arguments.client));
            let views = publisher_views(settings);
            for one in settings.publish.value.to.iter().filter(|one| views.reads(engine, &one.name)) {
                let zones = one.delegate.iter();
                explanation
                    .add_hints(zones.filter_map(|zone| Delegation::hint(engine, &one.name, zone, question.name)));
            }
            add_answers(question, engine, engine.snapshot(), &clients, knows_zones, explanation, &loaded.diagnostics)
        })?;
        explained.add_findings(&loaded.engine, loaded.diagnostics.iter());
        anyhow::Ok(explained)
    };
    let query = [
        ("name", Some(arguments.name.to_string())),
        ("type", arguments.record_type.map(|one| one.to_string())),
        ("client", arguments.client.map(|one| one.to_string())),
        ("view", view.map(str::to_owned)),
    ];
    let ask = |port: &AdminPort| port.request(Method::GET, "explain", &query, SHORT_TIMEOUT);
    let explained = match &arguments.directory {
        Some(path) => {
            let loaded = load::load(path, settings, output)?;
            let mut explained = computed(&loaded, false, &|engine| engine.explain(&arguments.name))?;
            if let Some(service) = suggested_service(&arguments.name) {
                explain_object::compute(&loaded, &service, &Selection::new(settings))?
                    .add_hints(&mut explained.explanation);
            }
            explained
        }
        None if arguments.admin.is_none() && live::is_requested(&arguments.host) => {
            if let Some(explained) = AdminPort::query_replica(&arguments.host, settings, output, ask)? {
                explained
            } else {
                let (loaded, conditions) = live::load_with_conditions(&arguments.host, settings, output)?;
                computed(&loaded, true, &|engine| {
                    live::explain(engine, &loaded.sites, &arguments.name, &conditions, settings)
                })?
            }
        }
        None => ask(&choice.with_flags(choice.local_first()?))?,
    };
    if let Some(notation) = arguments.output.notation() {
        output.print_data(notation, &explained)?;
    } else {
        let views = explained.other_views.iter().chain([&explained]);
        output.print(&views.map(|one| render(one, output)).collect::<Vec<_>>().join("\n"))?;
    }
    Ok(Outcome::Fine)
}

/// Locates clients as a server with these settings would. The database is read only if there is a client to locate.
fn client_map(engine: &Engine, settings: &Settings, client: Option<IpAddr>, output: Output) -> ClientMap {
    let file = if client.is_some() { settings.clients.geoip_database.value.as_deref() } else { None };
    let geoip = file.and_then(|file| read_geoip(file).map_err(|finding| output.findings(&[*finding])).ok());
    engine.facts().client_map(&settings.client_options(), geoip.map(Arc::new))
}

fn render(explained: &ExplainedName, output: Output) -> String {
    let explanation = &explained.explanation;
    let heading = |text: &str| vec![String::new(), output.paint(Paint::Strong, text)];
    let view = explained.view.iter().map(|view| output.paint(Paint::Strong, &format!("== View {view} ==")));
    let mut lines: Vec<_> = view.chain([output.paint(Paint::Strong, &explanation.verdict)]).collect();
    lines.extend(explanation.zone.as_ref().map(|zone| format!("zone {zone}")));
    lines.extend(heading("Answer"));
    for answered in &explained.answers {
        lines.push(format!("  {} {}", answered.asked, answered.rcode));
        lines.extend(answered.records.iter().map(|record| format!("    {record}")));
    }
    if let Some(record) = &explanation.record {
        let origin = record.origin.as_ref().map_or_default(|origin| format!(" ({})", OneLine(origin)));
        lines.extend(heading(&record.record));
        if let Some(line) = lines.last_mut() {
            line.push_str(&origin);
        }
        lines.push(format!("  this name: {}, {}", OneLine(&record.role), OneLine(&record.holds)));
        lines.extend(record.conditions.iter().map(|condition| format!("  {}", OneLine(condition))));
        lines.extend(heading("Clusters"));
        let table = clusters_table(record, output);
        lines.extend(table.lines().map(str::to_owned));
    }
    if let Some(traffic) = &explained.traffic {
        lines.extend(heading(&traffic.policy_title().unwrap_or_else(|| "Traffic".to_owned())));
        for step in &traffic.steps {
            lines.push(format!("  {:<13} {}", OneLine(&step.step).to_string(), OneLine(&step.summary)));
            let removed = step.removed.iter().map(|(pool, why)| format!("removed {pool}: {why}"));
            lines.extend(removed.map(|line| format!("{:16}{}", "", output.paint(Paint::Odd, &line))));
        }
        lines.extend(heading("Pools"));
        lines.extend(pools_table(traffic, output).lines().map(str::to_owned));
    }
    let differences = explained.traffic.as_ref().map_or(&[][..], |traffic| &traffic.differences);
    let publishers =
        explained.publishers.iter().map(|one| format!("{}: {}; {}", one.publisher, one.state, one.message));
    let publishers: Vec<_> = publishers.map(|line| line.trim_end_matches("; ").to_owned()).collect();
    let texts = |helps: &[Help]| helps.iter().map(|help| help.as_str().to_owned()).collect::<Vec<_>>();
    for (title, texts) in [
        ("Differences from the published zone", differences),
        ("Publishers", &publishers),
        ("Conflicting objects", &explanation.losers),
        ("Findings", &texts(&explained.findings)),
        ("Hints", &texts(&explanation.hints)),
    ] {
        if !texts.is_empty() {
            lines.extend(heading(title));
            lines.extend(texts.iter().map(|text| format!("  {}", OneLine(text))));
        }
    }
    lines.join("\n") + "\n"
}

fn clusters_table(record: &RecordExplanation, output: Output) -> String {
    let row = |one: &ClusterExplanation| {
        let paint = if one.is_last_resort { Paint::Bad } else { Paint::Good };
        let used = if one.used { output.paint(paint, "used") } else { output.paint(Paint::Faint, "-") };
        let targets = if one.targets.is_empty() { "-".to_owned() } else { one.targets.join(" ") };
        vec![one.cluster.clone(), one.locality.clone(), used, targets, one.reason.clone()]
    };
    let rows: Vec<Vec<String>> = record.clusters.iter().map(row).collect();
    output.table(&["CLUSTER", "LOCALITY", "USED", "TARGETS", "WHY"], &rows)
}

/// Renders one row for each address. Only the first row of a pool shows its name, tier, weight and share.
fn pools_table(traffic: &TrafficExplanation, output: Output) -> String {
    let or_dash = |text: Option<String>| text.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned());
    let rows = |pool: &PoolExplanation| {
        let shares = pool.shares.iter().map(|(record_type, percent)| format!("{record_type} {percent:.1}%"));
        let mut head = vec![
            pool_label(&pool.name, pool.set.as_deref()),
            or_dash(pool.tier.map(|tier| tier.to_string())),
            or_dash(pool.weight.map(|weight| weight.to_string())),
            or_dash(Some(shares.collect::<Vec<_>>().join(" "))),
        ];
        let addresses = pool.addresses.iter().map(Some).chain(pool.addresses.is_empty().then_some(None));
        let row = |address: Option<&AddressExplanation>| {
            let mut row = std::mem::replace(&mut head, vec![String::new(); 4]);
            row.extend(
                [address.map(|one| one.address.to_string()), address.and_then(|one| health(one, output))].map(or_dash),
            );
            row
        };
        addresses.map(row).collect::<Vec<_>>()
    };
    let rows: Vec<_> = traffic.detailed_pools().iter().flat_map(rows).collect();
    output.table(&["POOL", "TIER", "WEIGHT", "SHARE", "ADDRESS", "HEALTH"], &rows)
}

/// `failing: connection refused (ohio: failing, tokyo: passing)`; `None` without a check.
fn health(address: &AddressExplanation, output: Output) -> Option<String> {
    let (paint, verdict) = match address.verdict? {
        AddressVerdict::Passing => (Paint::Good, "passing"),
        AddressVerdict::Failing => (Paint::Bad, "failing"),
        AddressVerdict::Pending => (Paint::Odd, "pending"),
        AddressVerdict::Unknown => (Paint::Faint, "unknown"),
    };
    let reason = if address.reason.is_empty() { String::new() } else { format!(": {}", address.reason) };
    let votes = address
        .votes
        .iter()
        .map(|vote| format!("{}: {}", vote.vantage_point, if vote.healthy { "passing" } else { "failing" }));
    let votes = if votes.len() > 1 { format!(" ({})", votes.collect::<Vec<_>>().join(", ")) } else { String::new() };
    Some(output.paint(paint, &format!("{verdict}{reason}{votes}")))
}

fn history(arguments: &args::Explain, port: &AdminPort, output: Output) -> Result<Outcome> {
    let mut changes: Vec<Changed> =
        port.request(Method::GET, "history", &[("name", Some(arguments.name.to_string()))], SHORT_TIMEOUT)?;
    if let Some(wanted) = arguments.record_type {
        let only = |rrsets: &mut Vec<RrsetText>| rrsets.retain(|(record_type, ..)| *record_type == wanted);
        for change in &mut changes {
            only(&mut change.before);
            only(&mut change.after);
        }
        changes.retain(|change| change.before != change.after);
    }
    if let Some(notation) = arguments.output.notation() {
        output.print_data(notation, &changes)?;
        return Ok(Outcome::Fine);
    }
    if changes.is_empty() {
        output.say(&format!("no changes recorded for {}", arguments.name));
    }
    let rows: Vec<Vec<String>> = changes
        .iter()
        .map(|change| {
            vec![
                format_time(change.at),
                format_rrsets(&change.before),
                format_rrsets(&change.after),
                change.reason.clone(),
            ]
        })
        .collect();
    output.print(&output.table(&["WHEN", "BEFORE", "AFTER", "BECAUSE"], &rows))?;
    Ok(Outcome::Fine)
}

/// `A 192.0.2.1 192.0.2.2, AAAA 2001:db8::1`, or `-` for a name that did not exist.
fn format_rrsets(rrsets: &[RrsetText]) -> String {
    let texts: Vec<_> =
        rrsets.iter().map(|(record_type, _, data)| format!("{record_type} {}", data.join(" "))).collect();
    let text = texts.join(", ");
    if text.is_empty() { "-".to_owned() } else { text }
}

/// RFC 3339 in UTC, to the second.
fn format_time(at: Timestamp) -> String {
    jiff::Timestamp::from_millisecond(at.0)
        .map_or_else(|_| at.0.to_string(), |at| at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())
}
