//! Public functions of earlier mcdns versions, kept for compatibility. The program itself does not use them.

#![allow(deprecated, reason = "this module implements the released interface")]

use futures::future::BoxFuture;
use mcdns_config::Settings;
use mcdns_runtime::{RuntimeHandle, Setup, internal};

use crate::{Authority, NoStorage};

impl Authority {
    /// Like [`Authority::add_to`], for an installation that is not linked to other sites.
    pub fn open(
        settings: &Settings,
        host: Option<&kube::Client>,
        runtime: &RuntimeHandle,
        setup: &mut Setup,
    ) -> Result<(Self, Vec<BoxFuture<'static, ()>>), NoStorage> {
        let mut added = internal::Setup::default();
        let state = setup.state.as_ref().map(|(state, _)| state);
        let opened = Self::open_zones(settings, host, runtime, state, None, &mut added);
        setup.dynamic_records.extend(added.dynamic_records);
        setup.events.extend(added.events.into_iter().map(Into::into));
        opened
    }
}
