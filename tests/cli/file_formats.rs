//! Files as people save them, and oversized ones.
