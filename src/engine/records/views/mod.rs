//! The views of `serve.views`.
//!
//! Objects, clusters, holds, probes and drains exist once. What follows from them exists once per [`Layer`]: the
//! engine's own layer is the union of all addresses, and each view has another. The same code computes and reads every
//! layer, with that layer's fields in place of the engine's own.

mod presence;
mod report;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::{swap, take},
    net::IpAddr,
    ops::Deref,
    sync::{Arc, OnceLock},
};

use mcdns_answer::{Snapshot, Views};
use mcdns_dns::OwnerName;
use mcdns_model::{RecordId, view::View};

pub(super) use self::presence::Presence;
use super::{
    Engine, Update,
    claims::Claims,
    foreign::Foreign,
    host_users::HostUsers,
    partial::KnownTargets,
    record_state::RecordState,
    traffic::TrafficLayer,
    unsettled::{WaitingNames, Waits},
    zones::Zones,
};
use crate::{shared::Shared, store::SharedHost};

/// The fields of [`Engine`] that differ by view.
#[derive(Debug, Clone, Default)]
pub(super) struct Layer {
    view: Option<Arc<View>>,
    shared_hosts: Shared<BTreeMap<Arc<str>, SharedHost>>,
    zones: Shared<Zones>,
    claims: Shared<Claims>,
    records: Shared<BTreeMap<RecordId, RecordState>>,
    foreign: Shared<Foreign>,
    pub(super) host_users: Shared<HostUsers>,
    pub(super) traffic: Shared<TrafficLayer>,
    cluster_views: Option<Arc<Views>>,
    resettled: BTreeSet<OwnerName>,
    waiting: Shared<BTreeSet<RecordId>>,
    waiting_names: Shared<OnceLock<Arc<WaitingNames>>>,
    pub(super) waits: Shared<Waits>,
    known_targets: Shared<KnownTargets>,
    pub(super) snapshot: Snapshot,
}

/// An engine whose methods answer for one view.
#[derive(Debug)]
pub struct ViewEngine<'a> {
    union: &'a Engine,
    view: Option<Box<Engine>>,
}

/// An engine with the layer of one view in place. Dropping it restores the union, also after a panic.
struct Entered<'a> {
    engine: &'a mut Engine,
    layers: Vec<Layer>,
    index: usize,
}

impl Engine {
    /// Sets the views of an engine that has not observed or remembered anything yet.
    #[must_use]
    pub fn with_views(mut self, views: &[View]) -> Self {
        self.configured_views = views.iter().cloned().map(Arc::new).collect();
        let layer = |(index, view): (usize, &Arc<View>)| Layer {
            view: Some(Arc::clone(view)),
            traffic: TrafficLayer::of_view(index).into(),
            ..Layer::default()
        };
        self.layers = self.configured_views.iter().enumerate().map(layer).collect();
        self
    }

    /// Returns the views in order; none in the engine of a view.
    pub fn views(&self) -> &[Arc<View>] {
        &self.configured_views[..self.layers.len()]
    }

    /// Returns the view that this engine answers for.
    pub fn view(&self) -> Option<&View> {
        self.model.view.as_deref()
    }

    /// Returns the view that a source address selects.
    pub fn view_of(&self, client: IpAddr) -> Option<&View> {
        self.views().iter().map(|view| &**view).find(|view| view.has_client(client))
    }

    /// Returns the engine of a view, or this engine without a name; `None` if there is no such view.
    pub fn in_view(&self, name: Option<&str>) -> Option<ViewEngine<'_>> {
        let Some(name) = name else { return Some(ViewEngine { union: self, view: None }) };
        self.views().iter().position(|view| *view.name == *name).map(|index| self.read(&self.layers[index]))
    }

    /// Returns what clients get: the engine of each view, or this engine if there are none.
    pub fn served(&self) -> impl Iterator<Item = ViewEngine<'_>> {
        self.view_engines().chain(self.in_view(None).filter(|_| self.layers.is_empty()))
    }

    pub(super) fn view_engines(&self) -> impl Iterator<Item = ViewEngine<'_>> {
        self.layers.iter().map(|layer| self.read(layer))
    }

    fn read(&self, layer: &Layer) -> ViewEngine<'_> {
        let mut engine = Box::new(self.lend());
        engine.exchange(&mut layer.clone());
        ViewEngine { union: self, view: Some(engine) }
    }

    /// Runs a step in each view.
    pub(super) fn in_each_view(&mut self, mut step: impl FnMut(&mut Self)) {
        for index in 0..self.layers.len() {
            let mut layers = take(&mut self.layers);
            self.exchange(&mut layers[index]);
            let entered = Entered { engine: self, layers, index };
            step(entered.engine);
        }
    }

    /// Runs a step in the union, and then in each view.
    pub(super) fn in_each_layer(&mut self, mut step: impl FnMut(&mut Self)) {
        step(self);
        self.in_each_view(step);
    }

    /// Returns the part of an update that has this engine's names.
    pub fn own_part<'u>(&self, update: &'u Update) -> &'u Update {
        let name = self.view().map(|view| &view.name);
        update.views.iter().find(|part| part.view.as_ref() == name).unwrap_or(update)
    }

    fn exchange(&mut self, layer: &mut Layer) {
        swap(&mut self.model.view, &mut layer.view);
        swap(&mut self.model.shared_hosts, &mut layer.shared_hosts);
        swap(&mut self.zones, &mut layer.zones);
        swap(&mut self.claims, &mut layer.claims);
        swap(&mut self.records, &mut layer.records);
        swap(&mut self.foreign, &mut layer.foreign);
        swap(&mut self.host_users, &mut layer.host_users);
        swap(&mut self.traffic.layer, &mut layer.traffic);
        swap(&mut self.cluster_views, &mut layer.cluster_views);
        swap(&mut self.resettled, &mut layer.resettled);
        swap(&mut self.waiting, &mut layer.waiting);
        swap(&mut self.waiting_names, &mut layer.waiting_names);
        swap(&mut self.waits, &mut layer.waits);
        swap(&mut self.known_targets, &mut layer.known_targets);
        swap(&mut self.snapshot, &mut layer.snapshot);
    }
}

/// Frees the views' own copies of what these records of the union want, if they are equal.
pub(super) fn share_wanted<'a>(layers: &mut [Layer], union: impl Iterator<Item = (&'a RecordId, &'a RecordState)>) {
    if layers.is_empty() {
        return;
    }
    for (key, shared) in union {
        for layer in &mut *layers {
            if let Some(own) = layer.records.get_mut(key).filter(|own| own.wanted == shared.wanted) {
                own.wanted = Arc::clone(&shared.wanted);
            }
        }
    }
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        self.engine.exchange(&mut self.layers[self.index]);
        self.engine.layers = take(&mut self.layers);
    }
}

impl Deref for ViewEngine<'_> {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        self.view.as_deref().unwrap_or(self.union)
    }
}

/// Keeps the engine borrowed until its state has no other owner.
impl Drop for ViewEngine<'_> {
    fn drop(&mut self) {
        self.view = None;
    }
}
