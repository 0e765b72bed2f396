//! The console pages that show the publishers and their pending plans.

use std::sync::Arc;

use maud::{Markup, html};
use mcdns_plan::{Plan, to_text};

use super::{
    Query, View, link,
    widgets::{self, Tone},
};
use crate::{Admin, error::Result, publishers};

/// The maximum number of lines that are shown of a diff.
const MAX_LINES: usize = 1000;

pub(super) async fn publishers(admin: Arc<Admin>, _: Query) -> Result<View> {
    let all = publishers::list(&admin);
    let rows = html! {
        @for one in &all {
            @let view = admin.publisher_views.of(&one.publisher);
            tr {
                td { (one.publisher) @if let Some(view) = view { " " span.chip { "view " (view) } } }
                td { (badge(&one.state)) }
                td { (widgets::name_link(&one.zone, view)) }
                @let names = link("/ui/names", &[("q", &one.zone), ("view", view.unwrap_or_default())]);
                @for (count, page) in [(one.published, &*names), (one.pending, "#plan"), (one.held, "/ui/findings")] {
                    td { @if one.leading { a href=(page) { (count) } } @else { "–" } }
                }
                td {
                    (widgets::prose(&one.message))
                    @for zone in &one.delegations { p.hint { "Delegation of " (widgets::name_link(zone, view)) } }
                    @for (name, why) in &one.problems { p.hint { (widgets::name_link(name, view)) ": " (widgets::prose(why)) } }
                }
            }
        }
    };
    let live = html! {
        section.card {
            @if all.is_empty() {
                (widgets::empty("No publishers", "To copy names to Route 53, etcd or a webhook, set `publish.to` in the settings."))
            } @else {
                (widgets::table(&["Publisher", "State", "Zone", "Names", "Pending", "Held", "Detail"], &rows))
            }
        }
    };
    // A plan reads every zone from its provider, so the script loads it once, after the page.
    let plan = html! {
        @if !all.is_empty() {
            section.card #plan data-source="/ui/plan" {
                h2 { "Pending plan" }
                p.faint { "Reading the providers… " a href="/ui/plan" { "Open the plan" } }
            }
        }
    };
    Ok(View::new("Publishers", html! {}).live(live).fixed(plan))
}

pub(super) async fn plan(admin: Arc<Admin>, _: Query) -> Result<View> {
    let (plans, failed) = match admin.runtime.publishing() {
        Some(publishing) => publishing.plans(None).await,
        None => Default::default(),
    };
    let is_pending = |plan: &Plan| !plan.changes.is_empty() || !plan.held.is_empty() || !plan.skipped.is_empty();
    let pending: Vec<Plan> = plans.into_iter().filter(is_pending).collect();
    let content = html! {
        section.card #plan {
            h2 { "Pending plan" }
            @for (publisher, zone, error) in &failed {
                p.banner.bad { (Tone::Bad.icon()) (publisher) " cannot read " (zone) ": " (error) }
            }
            @if !pending.is_empty() { (diff(&pending)) }
            @else if admin.runtime.has_publishers() && admin.runtime.publishing().is_none() {
                p.banner.bad { (Tone::Bad.icon()) span { (widgets::prose(crate::plan::NOT_STARTED)) } }
            }
            @else if failed.is_empty() { p.calm { (Tone::Good.icon()) "Nothing to change." } }
            p.note {
                "Read from the providers at " (jiff::Timestamp::now().strftime("%H:%M:%S UTC")) ". "
                a href="/ui/plan" { "Read again" }
            }
        }
    };
    Ok(View::new("Plan", html! {}).fixed(content))
}

pub(super) fn badge(state: &str) -> Markup {
    match state {
        "Published" => Tone::Good.badge("In sync"),
        "Pending" => Tone::Neutral.badge("Pending"),
        "Omitted" => Tone::Neutral.badge("Omitted"),
        "DryRun" => Tone::Neutral.badge("Dry run"),
        "NotComparedYet" => Tone::Neutral.badge("Unknown"),
        "PublisherFailing" => Tone::Bad.badge("Failing"),
        "Held" => Tone::Bad.badge("Held"),
        _ => Tone::Warn.badge("Left out"),
    }
}

/// The changes that a publisher holds under this checksum.
pub(super) fn held_diff(admin: &Admin, checksum: &str) -> Option<Markup> {
    publishers::reports(admin).into_iter().find_map(|report| {
        let held = report.held.into_iter().find(|held| held.checksum == checksum)?;
        let publisher = report.publisher;
        let zone = report.zone;
        let changes = held.changes;
        let checksum = held.checksum;
        Some(diff(&[Plan { publisher, zone, changes, skipped: Vec::new(), held: Vec::new(), checksum }]))
    })
}

fn diff(plans: &[Plan]) -> Markup {
    let text = to_text(plans);
    let omitted = text.lines().count().saturating_sub(MAX_LINES);
    html! {
        pre.diff {
            @for line in text.lines().take(MAX_LINES) {
                span.added[line.trim_start().starts_with("+ ")].removed[line.trim_start().starts_with("- ")] { (line) }
            }
        }
        @if omitted > 0 { p.note { (omitted) " more lines; " code { "mcdns plan" } " prints all." } }
    }
}
