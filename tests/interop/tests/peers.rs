//! The etcd publisher and the SkyDNS source against Debian's etcd.

mod failover;
mod source;

fn etcd_program() -> std::path::PathBuf {
    support::process::installed("etcd")
}
