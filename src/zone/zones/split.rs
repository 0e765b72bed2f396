//! Split-horizon DNS: each entry of `serve.views` has its own snapshot, a complete set of served zones.
//!
//! A query is answered only from the snapshot of its view, which has no reference to the others. So no alias,
//! additional record or denial can reveal another view.

use std::{net::IpAddr, sync::Arc};

use mcdns_model::view::View;

use super::{Generation, Snapshot};

/// The views in order, each with its snapshot.
pub(super) type ViewSnapshots = Arc<[(Arc<View>, Snapshot)]>;

impl Snapshot {
    /// Combines the snapshots of all views. The result lists the zones and serials of the last one. Its generation
    /// (version number) is the sum of theirs, so it rises when any view changes.
    pub fn of_views(views: impl IntoIterator<Item = (Arc<View>, Self)>) -> Self {
        let numbered = |(view_index, (view, mut snapshot)): (usize, (Arc<View>, Self))| {
            snapshot.view_index = view_index;
            (view, snapshot)
        };
        let views: ViewSnapshots = views.into_iter().enumerate().map(numbered).collect();
        let mut combined = views.last().map_or_default(|(_, last)| last.clone());
        combined.generation = Generation(views.iter().map(|(_, one)| one.generation.0).sum());
        combined.views = Some(views);
        combined
    }

    /// True if this combines views. No query may be answered from its own zones.
    #[inline]
    pub fn is_split(&self) -> bool {
        self.views.is_some()
    }

    /// The position of this snapshot's view in the settings; 0 without views.
    pub fn view_index(&self) -> usize {
        self.view_index
    }

    /// The snapshot for queries from this source address; `None` if no view matches.
    #[inline(never)]
    pub fn for_client(&self, source: IpAddr) -> Option<&Self> {
        let Some(views) = &self.views else { return Some(self) };
        views.iter().find(|(view, _)| view.has_client(source)).map(|(_, snapshot)| snapshot)
    }

    /// The snapshot of the view with this name.
    pub fn in_view(&self, name: &str) -> Option<&Self> {
        self.views.as_ref()?.iter().find(|(view, _)| *view.name == *name).map(|(_, snapshot)| snapshot)
    }

    /// Changes the snapshot of every view, or this one if there are no views.
    #[must_use]
    pub fn map_views(self, change: impl Fn(Self) -> Self) -> Self {
        match &self.views {
            Some(views) => Self::of_views(views.iter().map(|(view, one)| (Arc::clone(view), change(one.clone())))),
            None => change(self),
        }
    }
}
