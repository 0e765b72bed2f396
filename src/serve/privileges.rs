//! Drops root privileges once the sockets are bound.
//!
//! Ports below 1024 need root or the capability `CAP_NET_BIND_SERVICE`; answering needs neither. There are two ways:
//!
//! * Started as root with a user in the settings: bind, then [`drop_privileges`], then serve. All capabilities are
//!   lost, so a port below 1024 that is added later needs a restart (or a hand-over to a new process that starts as
//!   root).
//! * Started as that user, with this one capability. For systemd, in the unit:
//!
//! ```text
//!   [Service]
//!   User=mcdns
//!   AmbientCapabilities=CAP_NET_BIND_SERVICE
//!   CapabilityBoundingSet=CAP_NET_BIND_SERVICE
//!   NoNewPrivileges=yes
//!   StateDirectory=mcdns
//! ```
//!
//! Either way, the state directory and the directory of the hand-over socket must belong to the user. There is no
//! chroot, because certificates and master files are reread while the server runs.

use nix::{
    errno::Errno,
    unistd::{Gid, Group, Uid, User, getegid, geteuid, getgid, getuid, setgid, setuid},
};
use thiserror::Error;

/// Why privileges could not be dropped. Retrying does not help: the settings or the way the program is started must
/// change.
#[derive(Debug, Error)]
pub enum PrivilegeError {
    /// No such user.
    #[error("there is no user {0:?} on this machine; create it, or correct the settings")]
    NoUser(String),
    /// No such group.
    #[error("there is no group {0:?} on this machine; create it, or correct the settings")]
    NoGroup(String),
    /// The settings name root.
    #[error("{0:?} is root; name a user that has no privileges")]
    Root(String),
    /// Only root can change to another user.
    #[error("only root can become user {user:?}, and this process runs as user {uid}; start it as root or as {user:?}")]
    NotRoot {
        /// The user in the settings.
        user: String,
        /// The user ID of the process.
        uid: u32,
    },
    /// The system refused.
    #[error("the system does not let this process become user {user:?} ({call})")]
    Refused {
        /// The user in the settings.
        user: String,
        /// The system call that failed.
        call: &'static str,
        /// Why it failed.
        source: Errno,
    },
    /// Root could be regained, so it was not really dropped.
    #[error("root was given up for user {0:?}, but could be regained")]
    Regained(String),
}

/// Makes the whole process run as `user` and `group` (by default the user's own), with no other groups. Call it after
/// the sockets are bound and before anything is served or written; files of the state directory that belong to another
/// user can no longer be written. Does nothing if the process already runs as this user.
///
/// User and group are names or numbers.
pub fn drop_privileges(user: &str, group: Option<&str>) -> Result<(), PrivilegeError> {
    let (uid, gid) = find_account(user, group)?;
    if geteuid() == uid && getuid() == uid && getegid() == gid {
        return Ok(());
    }
    if !geteuid().is_root() {
        return Err(PrivilegeError::NotRoot { user: user.to_owned(), uid: geteuid().as_raw() });
    }
    let refused = |call| move |source| PrivilegeError::Refused { user: user.to_owned(), call, source };
    // In this order, because only root can change groups.
    keep_only_group(gid).map_err(refused("setgroups"))?;
    // For root, these POSIX calls set the real, effective and saved IDs.
    setgid(gid).map_err(refused("setgid"))?;
    setuid(uid).map_err(refused("setuid"))?;
    let is_done = getuid() == uid && geteuid() == uid && getgid() == gid && getegid() == gid;
    if !is_done || setuid(Uid::from_raw(0)).is_ok() {
        return Err(PrivilegeError::Regained(user.to_owned()));
    }
    tracing::info!(uid = uid.as_raw(), gid = gid.as_raw(), "privileges were dropped");
    Ok(())
}

/// Removes all supplementary groups except `gid`.
#[cfg(not(target_vendor = "apple"))]
fn keep_only_group(gid: Gid) -> Result<(), Errno> {
    nix::unistd::setgroups(&[gid])?;
    if nix::unistd::getgroups()?.iter().all(|&other| other == gid) { Ok(()) } else { Err(Errno::EPERM) }
}

/// On macOS a directory service decides group membership. Refusing to start is safer than keeping root's groups.
#[cfg(target_vendor = "apple")]
fn keep_only_group(_: Gid) -> Result<(), Errno> {
    Err(Errno::ENOTSUP)
}

/// Looks up the user and the group as [`drop_privileges`] does, and changes nothing. Not part of the public API.
pub fn find_account(user: &str, group: Option<&str>) -> Result<(Uid, Gid), PrivilegeError> {
    let (uid, own_group) = find_user(user)?;
    let gid = match group {
        Some(group) => find_group(group)?,
        None => own_group,
    };
    if uid.is_root() {
        return Err(PrivilegeError::Root(user.to_owned()));
    }
    Ok((uid, gid))
}

fn find_user(user: &str) -> Result<(Uid, Gid), PrivilegeError> {
    let found = match user.parse() {
        Ok(number) => User::from_uid(Uid::from_raw(number)),
        Err(_) => User::from_name(user),
    };
    match (found, user.parse()) {
        (Ok(Some(found)), _) => Ok((found.uid, found.gid)),
        // A number needs no entry in the user database, as in containers.
        (_, Ok(number)) => Ok((Uid::from_raw(number), Gid::from_raw(number))),
        _ => Err(PrivilegeError::NoUser(user.to_owned())),
    }
}

fn find_group(group: &str) -> Result<Gid, PrivilegeError> {
    if let Ok(number) = group.parse() {
        return Ok(Gid::from_raw(number));
    }
    match Group::from_name(group) {
        Ok(Some(found)) => Ok(found.gid),
        _ => Err(PrivilegeError::NoGroup(group.to_owned())),
    }
}
