//! The overview, and the page of one cluster.

use std::{collections::BTreeMap, sync::Arc};

use axum::http::StatusCode;
use maud::{Markup, html};
use mcdns_model::check::{OneLine, checklist::Verdict};

use super::{
    Query, View, link,
    widgets::{self, Tone, card, percent, prose},
};
use crate::{
    Admin,
    error::{ApiError, Result},
    overview::{self, ClusterStatus, ClusterSummary, Overview},
    sites::SiteSummary,
    views::ViewSummary,
};

/// With more clusters, the picture uses small tiles.
const FEW_CLUSTERS: usize = 24;
/// The width of a branch that carries all answers, in pixels.
const TRUNK: f64 = 26.0;

pub(super) async fn overview(admin: Arc<Admin>, query: Query) -> Result<View> {
    let overview = overview::overview(&admin, query.view()).await?;
    let ready = overview.clusters.iter().filter(|cluster| cluster.health == "Ready").count();
    let live = html! {
        (problems(&overview))
        (widgets::view_tabs(overview.views.iter().map(|one| &one.name), overview.view.as_deref(), "/", &query))
        dl.figures {
            @if admin.has_federation {
                div { dt { "Clusters ready" } dd { (ready) small { " of " (overview.clusters.len()) } } }
                div { dt { "Names healthy" } dd { (overview.healthy_names) small { " of " (overview.names) } } }
            }
            div { dt { "Zones" } dd { (overview.zones) } }
            div {
                dt { "This server" }
                dd {
                    @if overview.ready { "Ready" } @else { "Not ready" }
                    @if admin.host.is_some() { small { @if overview.leader { " leader" } @else { " follower" } } }
                }
            }
        }
        section.card #traffic {
            h2 { "Where traffic goes" }
            @if !admin.has_federation {
                (widgets::empty("No federation", "This server has only master files. Names lists their records."))
            } @else if overview.clusters.is_empty() && overview.external_targets.is_empty() {
                (widgets::empty("No clusters yet", "Add one with mcdns join NAME."))
            } @else {
                (picture(&overview))
                p.note { "Shares of the answers at global names and hosts, with every record counted equally." }
            }
        }
        @if !overview.views.is_empty() { section.card #views { h2 { "Views" } (view_table(&overview.views)) } }
        @if !overview.sites.is_empty() { section.card #sites { h2 { "Sites" } (site_table(&overview.sites)) } }
    };
    Ok(View::new("Overview", html! {}).live(live))
}

/// The verdicts, and each cause with its owner, its consequences and its fix.
fn problems(Overview { verdict, verdicts, attention, .. }: &Overview) -> Markup {
    let badge =
        |scope: &str, verdict: Verdict| Tone::of_verdict(verdict).badge(&format!("{scope}: {}", verdict.as_str()));
    html! {
        section.card #attention {
            div.verdicts {
                h2 { "Verdict: " (verdict.as_str()) }
                @if let Some(verdicts) = verdicts {
                    (badge("Installation", verdicts.installation))
                    (badge("Namespaces", verdicts.namespaces))
                }
            }
            @if *verdict == Verdict::Ok { p.calm { (Tone::Good.icon()) "Nothing needs attention." } }
            ul.findings {
                @for item in attention {
                    li {
                        (widgets::severity(item.severity))
                        div {
                            // An item without a fix may only count others, whose owners differ.
                            @if let Some(namespace) = &item.namespace { p.note { "Namespace " (namespace) } }
                            @else if item.help.is_some() { p.note { "Installation · " (item.check) } }
                            a.cause href=(item.link) { (prose(&item.message)) }
                            @if !item.consequences.is_empty() {
                                ul.consequences aria-label="Consequences" {
                                    @for consequence in &item.consequences { li { (prose(consequence)) } }
                                }
                            }
                            @if let Some(help) = &item.help { (widgets::remedy(item.severity, help)) }
                        }
                    }
                }
            }
        }
    }
}

fn view_table(views: &[ViewSummary]) -> Markup {
    let rows = html! {
        @for view in views {
            tr {
                td { a href=(link("/ui/names", &[("view", &view.name)])) { (view.name) } }
                @for ranges in [&view.clients, &view.addresses] {
                    td { @if let Some(ranges) = ranges { (ranges.join(", ")) } @else { "All" } }
                }
                td { @if view.publishers.is_empty() { span.faint { "None" } } @else { (view.publishers.join(", ")) } }
            }
        }
    };
    html! {
        (widgets::table(&["View", "Clients", "Addresses", "Publishers"], &rows))
        p.note { "A query gets the first view whose clients include its source address, and is refused if there is none." }
    }
}

fn site_table(sites: &[SiteSummary]) -> Markup {
    let rows = html! {
        @for site in sites {
            @let [name, role, state, rest @ ..] = site.cells(mcdns_runtime::now());
            tr {
                td { (name) }
                td { (role) }
                td { (if site.problem().is_some() { Tone::Bad } else { Tone::Good }.badge(&state)) }
                @for cell in &rest { td { (cell) } }
            }
        }
    };
    widgets::table(&SiteSummary::COLUMNS, &rows)
}

/// A tree from the answers to the regions and their clusters. A branch is as wide as its share.
fn picture(overview: &Overview) -> Markup {
    let mut regions = BTreeMap::<Option<&str>, Vec<&ClusterSummary>>::new();
    for cluster in &overview.clusters {
        regions.entry(cluster.region.as_deref()).or_default().push(cluster);
    }
    let is_dense = overview.clusters.len() > FEW_CLUSTERS;
    // Among many clusters, bars are relative to the largest share, or none would be visible.
    let largest = overview.clusters.iter().map(|cluster| cluster.share).fold(f64::EPSILON, f64::max);
    let scale = if is_dense { 100.0 / largest } else { 1.0 };
    let tile = |href: String, tone: Tone, name: &str, status: &str, share: f64| {
        html! {
            a.tile.(tone.class()) href=(href) data-pool=(name) {
                b { (name) }
                span.share { (percent(share)) }
                span.state { (tone.icon()) (status) }
                (widgets::bar(share * scale))
            }
        }
    };
    let view = ("view", overview.view.as_deref().unwrap_or_default());
    let mut left = 100.0;
    html! {
        div.tree.dense[is_dense] {
            div.root { "All answers" }
            @for (region, clusters) in &regions {
                @let share: f64 = clusters.iter().map(|cluster| cluster.share).sum();
                div.region {
                    (branch(share, &mut left))
                    div.label {
                        h3 { (region.unwrap_or("No region")) }
                        span.share { (percent(share)) }
                        @if let Some(region) = region {
                            a href=(link("/ui/what-if", &[("region", region)])) aria-label={ "What if " (region) " fails?" } {
                                "What if it fails?"
                            }
                        }
                    }
                    div.tiles {
                        @for ClusterSummary { name, status, share, .. } in clusters {
                            (tile(link("/ui/cluster", &[("name", name), view]), Tone::of_cluster(*status), name, status.label(), *share))
                        }
                    }
                }
            }
            @if !overview.external_targets.is_empty() {
                @let share: f64 = overview.external_targets.values().sum();
                div.region {
                    (branch(share, &mut left))
                    div.label { h3 { "External targets" } span.share { (percent(share)) } }
                    div.tiles {
                        @for (name, share) in &overview.external_targets {
                            (tile(link("/ui/names", &[("cluster", name), view]), Tone::Neutral, name, "External", *share))
                        }
                    }
                }
            }
        }
    }
}

/// Draws a branch off the trunk, and takes its share from what the trunk has `left`.
fn branch(share: f64, left: &mut f64) -> Markup {
    *left = (*left - share).max(0.0);
    let (trunk, width) = (TRUNK * *left / 100.0, TRUNK * share / 100.0);
    html! {
        svg.branch.idle[share <= 0.0] aria-hidden="true" {
            rect x="8" width=(format!("{:.1}", trunk.max(1.0))) height="100%" {}
            path d=(format!("M{:.1} 0v12q0 24 24 24H80", 8.0 + trunk + width / 2.0))
                stroke-width=(format!("{:.1}", (width + 0.5).max(1.5))) {}
        }
    }
}

pub(super) async fn cluster(admin: Arc<Admin>, query: Query) -> Result<View> {
    let name = query.get("name");
    let Overview { clusters, view, views, .. } = overview::overview(&admin, query.view()).await?;
    let found = clusters.into_iter().find(|cluster| cluster.name == name);
    let missing = || ApiError::new(StatusCode::NOT_FOUND, format!("there is no cluster {}", OneLine(name)));
    let cluster = found.ok_or_else(|| missing().help("the overview lists all clusters"))?;
    let preview = |action, label| {
        html! { a.button href=(link("/ui/what-if", &[("action", action), ("cluster", name)])) { (label) } }
    };
    let names = link("/ui/names", &[("cluster", name), ("view", query.get("view"))]);
    let drains = html! {
        @for drain in &cluster.drains {
            tr {
                td { (drain) }
                td { (if drain.is_stuck() { Tone::Warn } else { Tone::Paused }.badge(&drain.phase)) }
                td { div.meter { (widgets::bar(drain.percent.into())) (drain.percent) "%" } }
                td { (drain.message) }
            }
        }
    };
    let live = html! {
        (widgets::view_tabs(views.iter().map(|one| &one.name), view.as_deref(), "/ui/cluster", &query))
        dl.figures {
            div { dt { "State" } dd { (Tone::of_cluster(cluster.status).badge(cluster.status.label())) } }
            div { dt { "Share of answers" } dd { (percent(cluster.share)) } }
            div { dt { "Records" } dd { a href=(names) { (cluster.records) } } }
            div { dt { "Down for" } dd { (cluster.records_down) small { " of them" } } }
        }
        (card("Details", &html! {
            dl.facts {
                dt { "Health" } dd { (cluster.health) @if let Some(reason) = &cluster.reason { " (" (reason) ")" } }
                dt { "Region" } dd { (cluster.region.as_deref().unwrap_or("None")) }
                dt { "Availability zones" }
                dd { @if cluster.availability_zones.is_empty() { "None" } @else { (cluster.availability_zones.join(", ")) } }
            }
            @if cluster.status == ClusterStatus::InGrace { p.note { "It keeps its targets until its grace period ends." } }
        }))
        @if !cluster.drains.is_empty() { (card("Drains", &widgets::table(&["Drain", "Phase", "Moved", "Message"], &drains))) }
        (card("Actions", &html! {
            div.buttons {
                (preview("fail", "What if it fails?"))
                (preview("drain", "Drain…"))
                @if !cluster.drains.is_empty() { (preview("undrain", "Undrain…")) }
                @if cluster.cordoned { (preview("uncordon", "Uncordon…")) } @else { (preview("cordon", "Cordon…")) }
            }
            p.note { "Each action first shows which names it moves." }
        }))
    };
    Ok(View::new(&format!("Cluster {name}"), html! {}).live(live))
}
