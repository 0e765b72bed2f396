//! Tests of the discovery sources that watch API servers. The other tests of discovery are in `src/engine/tests/discovery`.

mod inventories;
mod karmada;
mod suite;
