//! The additions to `mcdns_runtime`.

use mcdns_runtime::{RuntimeHandle, State};

const _: fn(&RuntimeHandle) -> Option<&'static str> = RuntimeHandle::unready_reason;
const _: fn(&RuntimeHandle) -> bool = RuntimeHandle::has_publishers;

const _: fn(&State) -> bool = State::awaits_probes;
const _: fn(&State) -> u64 = State::report_sequence;
const _: fn(&State) -> Option<&'static str> = State::unready_reason;
