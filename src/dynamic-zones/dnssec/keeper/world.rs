//! A host and state directories in memory, for tests of the real [`Keeper`].

use std::{
    cell::{Cell, RefCell},
    fmt,
    future::poll_fn,
    pin::pin,
    rc::Rc,
    task::{Context, Poll, Waker},
};

use mcdns_config::KeyType;
use mcdns_dns::OwnerName;

use super::{Keeper, Key, Keys};
use crate::store::{Storage, StoreError, Stored};

#[derive(Debug, Default)]
pub(super) struct Host {
    pub(super) secret: Option<String>,
    pub(super) marker: Option<String>,
    /// Every version of the Secret.
    pub(super) backups: Vec<String>,
    version: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Access {
    #[default]
    Full,
    Unreachable,
    Forbidden,
    /// The role of an older release.
    MarkerForbidden,
}

/// What outlives the process of a server.
#[derive(Debug, Clone, Default)]
pub(super) struct Machine {
    pub(super) host: Rc<RefCell<Host>>,
    pub(super) is_host_only: bool,
    pub(super) access: Rc<Cell<Access>>,
    pub(super) copy: Rc<RefCell<Option<String>>>,
}

pub(super) fn apex() -> OwnerName {
    "example.com".parse().expect("a name")
}

pub(super) fn unrelated_keys() -> Keys {
    Keys::new(apex(), Key::generate(KeyType::Ed25519, 0).expect("a key"))
}

/// Polls a future once.
pub(super) fn poll<T>(future: std::pin::Pin<&mut (impl Future<Output = T> + ?Sized)>) -> Poll<T> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

pub(super) fn finish<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(result) = poll(future.as_mut()) {
            return result;
        }
    }
}

/// Lets other servers run, or this one crash.
async fn pause() {
    let mut has_paused = false;
    poll_fn(|_| if std::mem::replace(&mut has_paused, true) { Poll::Ready(()) } else { Poll::Pending }).await;
}

impl Host {
    pub(super) fn set_secret(&mut self, text: Option<String>) {
        self.backups.extend(text.clone());
        (self.secret, self.version) = (text, self.version + 1);
    }

    /// As in Kubernetes, a missing object has no version.
    fn version(&self) -> String {
        self.secret.as_ref().map_or_default(|_| self.version.to_string())
    }
}

impl Machine {
    /// Another machine with the same host, and without state.
    pub(super) fn sibling(&self, is_host_only: bool) -> Self {
        Self { host: Rc::clone(&self.host), is_host_only, ..Self::default() }
    }

    pub(super) fn start(&self) -> Keeper<Self> {
        Keeper::open(self.clone(), apex(), KeyType::Ed25519)
    }

    /// Either the request or its response may be lost.
    async fn request<T>(
        &self,
        is_marker: bool,
        effect: impl FnOnce(&mut Host) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let unreachable = || Err(StoreError::Unavailable("unreachable".to_owned()));
        pause().await;
        let result = match (self.access.get(), is_marker) {
            (Access::Unreachable, _) => unreachable(),
            (Access::Forbidden, _) | (Access::MarkerForbidden, true) => {
                Err(StoreError::Refused("forbidden".to_owned()))
            }
            _ => effect(&mut self.host.borrow_mut()),
        };
        pause().await;
        if self.access.get() == Access::Unreachable { unreachable() } else { result }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the Secret")
    }
}

impl Storage for Machine {
    fn may_write(&self) -> bool {
        !self.is_host_only
    }

    async fn read(&self) -> Result<Stored, StoreError> {
        self.request(false, |host| Ok(Stored::new(Ok(host.secret.clone()), host.version()))).await
    }

    async fn write(&self, before: &Stored, text: &str) -> Result<(), StoreError> {
        assert!(!self.is_host_only);
        let write = |host: &mut Host| (host.version() == before.version).then(|| host.set_secret(Some(text.into())));
        self.request(false, |host| write(host).ok_or(StoreError::Conflict)).await
    }

    async fn read_marker(&self) -> Result<Option<String>, StoreError> {
        self.request(true, |host| Ok(host.marker.clone())).await
    }

    async fn write_marker(&self, before: Option<&str>, text: &str) -> Result<(), StoreError> {
        assert!(!self.is_host_only);
        let write = |host: &mut Host| {
            [before, Some(text)].contains(&host.marker.as_deref()).then(|| host.marker = Some(text.to_owned()))
        };
        self.request(true, |host| write(host).ok_or(StoreError::Conflict)).await
    }

    fn read_copy(&self) -> Result<Option<String>, StoreError> {
        Ok(self.copy.borrow().clone())
    }

    fn write_copy(&self, text: &str) {
        self.copy.replace(Some(text.to_owned()));
    }
}
