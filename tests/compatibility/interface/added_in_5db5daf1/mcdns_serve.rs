//! The additions to `mcdns_serve`.

use mcdns_serve::PrivilegeError;
use nix::unistd::{Gid, Uid};

const _: fn(&str, Option<&str>) -> Result<(Uid, Gid), PrivilegeError> = mcdns_serve::find_account;
