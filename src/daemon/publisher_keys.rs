//! Gives publishers the TSIG keys of `serve.keys`, and follows reloads.

use std::{future, pin::Pin, sync::Arc};

use mcdns_config::Settings;
use mcdns_runtime::{Source, SourceEvent};
use mcdns_serve::KeyRing;
use tokio::sync::watch;

/// The current keys. It implements [`Source`] only to be notified of reloads.
pub(super) struct PublisherKeys(watch::Sender<KeyRing>);

impl PublisherKeys {
    pub(super) fn new(settings: &Settings) -> Self {
        Self(watch::Sender::new(KeyRing::new(settings.keys.iter().cloned())))
    }

    pub(super) fn lookup(&self) -> mcdns_rfc2136::Keys {
        let keys = self.0.subscribe();
        Arc::new(move |name| {
            let key = keys.borrow().find(name)?.clone();
            Some(mcdns_rfc2136::Key { algorithm: key.algorithm().name().to_owned(), secret: key.secret().to_vec() })
        })
    }
}

impl Source for PublisherKeys {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = SourceEvent> + Send + '_>> {
        Box::pin(future::pending())
    }

    fn reload(&mut self, settings: &Settings) -> Option<SourceEvent> {
        self.0.send_replace(KeyRing::new(settings.keys.iter().cloned()));
        None
    }
}
