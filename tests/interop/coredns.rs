//! A real CoreDNS with its plug-in `etcd`.

use std::{fs, net::SocketAddr, path::PathBuf, process::Command};

use hickory_proto::rr::RecordType;
use support::{etcd::Etcd, free_address, process::Process};
use tempfile::TempDir;

use crate::ask;

/// A CoreDNS that serves zones from keys.
#[derive(Debug)]
pub struct CoreDns {
    address: SocketAddr,
    _folder: TempDir,
    _process: Process,
}

impl CoreDns {
    /// Starts one for these zones.
    pub fn start(etcd: &Etcd, zones: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let address = free_address();
        let corefile = folder.path().join("Corefile");
        let text = format!(
            ".:{} {{\n  bind 127.0.0.1\n  etcd {} {{\n    endpoint {}\n  }}\n}}\n",
            address.port(),
            zones.join(" "),
            etcd.endpoint()
        );
        fs::write(&corefile, text).expect("a Corefile");
        let mut process = Process::start(Command::new(Self::program()).arg("-conf").arg(&corefile));
        process.wait_until("CoreDNS answers", |_| ask(address, zones[0], RecordType::SOA));
        Self { address, _folder: folder, _process: process }
    }

    /// The program, for who starts it in another way.
    pub fn program() -> PathBuf {
        tools::COREDNS.path()
    }

    /// Where it answers, over UDP and TCP.
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}
