//! The console page that shows what the release of a hold would do, and asks for confirmation.

use std::sync::Arc;

use maud::{Markup, html};
use mcdns_dns::{Rrset, display_rdata};
use mcdns_engine::ReleasedName;
use mcdns_runtime::plural;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    Query, View, publishers,
    widgets::{self, Tone, abridged, card},
};
use crate::{
    Admin, Page,
    error::Result,
    paging::Limit,
    release::{self, Hold},
};

const PATH: &str = "/ui/hold";
const PAGE: usize = 100;
/// The maximum number of values that are shown of an RRset.
const VALUES: usize = 4;

pub(super) async fn hold(admin: Arc<Admin>, query: Query) -> Result<View> {
    // A publisher's hold may have changed since the link to this page was rendered.
    let current = release::current_checksum(&admin, query.get("checksum"));
    let checksum = current.as_deref().unwrap_or_else(|| query.get("checksum"));
    let offset = query.offset()?;
    let hold = release::list(&admin).await?.into_iter().find(|hold| hold.checksum == checksum);
    let live = if let Some(hold) = hold {
        html! {
            p.banner.bad { (Tone::Bad.icon()) span { (hold.message) } }
            (effect(&admin, &hold, offset, &query).await?)
        }
    } else {
        html! {
            section.card #ended {
                h2 { "This hold has ended" }
                p {
                    "It was released, what was deleted has returned, or further deletions have given it a new checksum. "
                    a href="/ui/findings" { "See what is held now" } "."
                }
            }
        }
    };
    // The form is not updated, so it releases nothing that is held later.
    let route = format!("/api/v1/holds/{}/release", utf8_percent_encode(checksum, NON_ALPHANUMERIC));
    let confirmation = html! {
        section.card #release {
            h2 { "Confirm" }
            @if current.is_some() {
                p { "Changes that were added or have changed since you opened this page stay held." }
            } @else {
                p { "What was deleted leaves the answers at once. If more was deleted meanwhile, nothing is released." }
            }
            (widgets::confirmation("POST", &route, "Release", &html! {}))
        }
    };
    Ok(View::new("Release a hold", html! {}).live(live).fixed(confirmation))
}

/// Renders the changes at a publisher, or else the affected names and the held objects.
async fn effect(admin: &Admin, hold: &Hold, offset: usize, query: &Query) -> Result<Markup> {
    if let Some(diff) = publishers::held_diff(admin, &hold.checksum) {
        return Ok(card("A release applies these changes", &diff));
    }
    let names = release::preview(admin, hold.checksum.clone()).await?;
    let objects = Page::of(&hold.objects, offset, Limit(PAGE), |object| object);
    Ok(html! {
        @if let Some(names) = names { (affected_names(&names, offset, query)) }
        @if !objects.items.is_empty() {
            (card(&format!("A release stops serving {}", plural(objects.total, "object")), &html! {
                ul.plain { @for object in &objects.items { li { (object) } } }
                (widgets::pager(&objects, offset, PAGE, PATH, query))
            }))
        }
    })
}

fn affected_names(names: &[ReleasedName], offset: usize, query: &Query) -> Markup {
    let lost = names.iter().filter(|name| name.after.is_empty()).count();
    let page = Page::of(names, offset, Limit(PAGE), |name| name);
    let rows = html! {
        @for name in &page.items {
            tr {
                td {
                    (widgets::name_link(&name.name.to_string(), name.view.as_deref()))
                    @if let Some(view) = &name.view { " " span.chip { "view " (view) } }
                }
                td { @if name.after.is_empty() { (Tone::Bad.badge("Lost")) } @else { (Tone::Warn.badge("Moves")) } }
                td.name { (records(&name.before)) }
                td.name { (records(&name.after)) }
            }
        }
    };
    html! {
        section.card #affected {
            h2 { (plural(lost, "name")) " would be lost, and " (names.len() - lost) " would move" }
            @if !page.items.is_empty() {
                (widgets::table(&["Name", "Result", "Now", "Then"], &rows))
                p.note { "Names that lead to these by a CNAME follow them." }
            }
            (widgets::pager(&page, offset, PAGE, PATH, query))
        }
    }
}

fn records(rrsets: &[Rrset]) -> Markup {
    html! {
        @for rrset in rrsets {
            @let values = rrset.data().iter().map(|value| display_rdata(rrset.record_type, value));
            p { (rrset.ttl) " " (rrset.record_type) " " (widgets::breakable(&abridged(values, VALUES, " "))) }
        }
    }
}
