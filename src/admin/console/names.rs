//! The list of names.

use std::sync::Arc;

use maud::html;
use mcdns_runtime::plural;

use super::{
    Query, View,
    widgets::{self, NAME_STATES, Tone, percent},
};
use crate::{
    Admin,
    error::Result,
    names::{self, NamesQuery},
    paging::Limit,
};

const PAGE: usize = 50;
/// Most pools in a row.
const POOLS: usize = 6;

pub(super) async fn names(admin: Arc<Admin>, query: Query) -> Result<View> {
    let mut search = NamesQuery { limit: Limit(PAGE), ..query.parse(&[])? };
    search.q = search.q.trim().to_owned();
    let mut page = names::search(&admin, &search).await?;
    for name in &mut page.items {
        name.pools.sort_by(|one, other| other.down.cmp(&one.down).then(other.share.total_cmp(&one.share)));
    }
    let views = admin.view(|state| state.engine().views().to_vec()).await?;
    let shown = query.view().or(views.last().map(|view| &*view.name));
    let controls = html! {
        form.controls action="/ui/names" data-instant {
            label { "Search" input #search type="search" name="q" value=(search.q) placeholder="Name or namespace"; }
            label {
                "State"
                select name="state" {
                    option value="" { "Any" }
                    @for (state, _, label) in NAME_STATES {
                        option value=(format!("{state:?}")) selected[search.state == Some(state)] { (label) }
                    }
                }
            }
            label { "Cluster" input name="cluster" value=(query.get("cluster")) placeholder="Any"; }
            @if let Some(shown) = shown {
                label {
                    "View"
                    select name="view" { @for view in &views { option selected[*view.name == *shown] { (&*view.name) } } }
                }
            }
            button { "Search" }
        }
    };
    let rows = html! {
        @for name in &page.items {
            tr {
                td { (widgets::name_link(&name.name, shown)) }
                td {
                    @if let Some((_, tone, label)) = NAME_STATES.iter().find(|(state, ..)| Some(*state) == name.state) {
                        (tone.badge(label))
                    }
                }
                td {
                    @for pool in name.pools.iter().take(POOLS) {
                        span.chip.idle[pool.share <= 0.0] {
                            @if pool.down { (Tone::Bad.icon()) }
                            (pool.name) " " b { (percent(pool.share)) }
                            @if pool.down { " down" }
                        }
                    }
                    @if name.pools.len() > POOLS { span.note { "and " (name.pools.len() - POOLS) " more" } }
                }
                td.faint { (name.record.as_deref().unwrap_or("Static or DNSEndpoint")) }
            }
        }
    };
    let is_filtered = !search.q.is_empty() || search.state.is_some() || search.cluster.is_some();
    let live = html! {
        section.card {
            h2 { (plural(page.total, "name")) @if let Some(view) = shown { " in view " (view) } }
            @if !page.items.is_empty() {
                (widgets::table(&["Name", "State", "Traffic", "Source"], &rows))
            } @else if is_filtered || search.offset > 0 {
                (widgets::empty("No name matches", "Region, availability zone and SkyDNS names are not listed."))
            } @else {
                (widgets::empty("No names yet", "Findings says why an object gives no name."))
            }
            @if page.total == 0 && search.q.contains('.') && crate::explain::parse_name(&search.q).is_ok() {
                p.centre { "See what " (widgets::name_link(&search.q, shown)) " answers, and why." }
            }
            (widgets::pager(&page, search.offset, PAGE, "/ui/names", &query))
        }
    };
    Ok(View::new("Names", controls).live(live))
}
