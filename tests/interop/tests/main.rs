//! mcdns beside the real CoreDNS, external-dns and a current etcd.

mod corefiles;
mod external_dns;
mod failover;
mod idle;
mod publish;
mod skydns;

fn etcd_program() -> std::path::PathBuf {
    tools::CURRENT_ETCD.path()
}
