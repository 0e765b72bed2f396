//! State that the engine lends to a reader of one view.

use std::{
    ops::{Deref, DerefMut},
    sync::Arc,
};

/// A value whose clones refer to the same allocation. Only a [`ViewEngine`](crate::ViewEngine) holds clones, and it
/// borrows the engine, so none is left when the engine changes.
#[derive(Debug, Default)]
pub(crate) struct Shared<T>(Arc<T>);

impl<T> From<T> for Shared<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::get_mut(&mut self.0).expect("no view is read while the engine changes")
    }
}
