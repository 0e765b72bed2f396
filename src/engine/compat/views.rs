//! Lets functions from earlier versions of mcdns accept either a whole engine or one of its views, so that their
//! callers still compile.

use std::ops::Deref;

use crate::{Engine, Inspector, ServedView};

/// An engine, which stands for all its views together, one of its views, or a pointer to either.
pub trait AsView {
    /// Returns the selected view.
    fn as_view(&self) -> ServedView<'_>;
}

impl AsView for Engine {
    fn as_view(&self) -> ServedView<'_> {
        self.released_view()
    }
}

impl AsView for Inspector<'_> {
    fn as_view(&self) -> ServedView<'_> {
        ServedView(*self)
    }
}

impl<T: Deref<Target: AsView>> AsView for T {
    fn as_view(&self) -> ServedView<'_> {
        (**self).as_view()
    }
}
