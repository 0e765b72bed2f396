//! A real etcd cluster with JWT authentication, whose members can be killed and frozen.

use std::{fs, path::PathBuf, time::Instant};

use etcd_client::{Client, Permission};

use super::Etcd;
use crate::{free_address, process::TIMEOUT};

/// Members on loopback ports. The user `mcdns` may read and write below `/skydns/`.
#[derive(Debug)]
pub struct EtcdCluster {
    members: Vec<Etcd>,
}

impl EtcdCluster {
    /// The password of all users.
    pub const PASSWORD: &str = "correct horse";

    /// Starts `size` instances of `program`. Tokens expire after 20 seconds.
    pub async fn start(program: PathBuf, size: usize) -> Self {
        let mut cluster = Self { members: (0..size).map(|_| Etcd::on_disk(program.clone(), 200)).collect() };
        let key = cluster.members[0].directory.file("jwt");
        fs::write(&key, "0123456789abcdef0123456789abcdef").expect("a key");
        // UTF-16 with a byte order mark and CRLF, as PowerShell writes files.
        let text = format!("\u{feff}{}\r\n", Self::PASSWORD);
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(cluster.password_file(), utf16).expect("a password");
        let peers = cluster.members.iter().map(Etcd::member).collect::<Vec<_>>().join(",");
        let jwt = format!("jwt,priv-key={},sign-method=HS256,ttl=20s", key.display());
        for member in &mut cluster.members {
            member.flags = ["--pre-vote", "--auth-token", &jwt].map(str::to_owned).into();
            member.launch(&["--initial-cluster", &peers]);
        }
        cluster.members[0].enable_auth("mcdns", Self::PASSWORD, Permission::read_write("/skydns/").with_prefix()).await;
        cluster
    }

    /// The client URL of each member.
    pub fn endpoints(&self) -> Vec<String> {
        self.members.iter().map(Etcd::endpoint).collect()
    }

    /// A file with [`Self::PASSWORD`].
    pub fn password_file(&self) -> PathBuf {
        self.members[0].directory.file("password")
    }

    /// A client of one member for the user `root`, once that member has a quorum.
    pub async fn root(&self, index: usize) -> Client {
        self.members[index].root(Self::PASSWORD).await
    }

    /// Makes a member the leader. All members must be running.
    pub async fn elect(&self, index: usize) {
        let end = Instant::now() + TIMEOUT;
        loop {
            let status = self.root(index).await.status().await.expect("a status");
            let id = status.header().expect("a header").member_id();
            if status.leader() == id {
                return;
            }
            assert!(Instant::now() < end, "member {index} does not become the leader");
            for other in 0..self.members.len() {
                // Only the leader accepts this.
                let _ = self.root(other).await.move_leader(id).await;
            }
        }
    }

    /// Kills a member.
    pub fn kill(&mut self, index: usize) {
        self.members[index].kill();
    }

    /// Suspends a member. Its connections stay open.
    pub fn freeze(&mut self, index: usize) {
        self.members[index].suspend();
    }

    /// Restarts a member with its data.
    pub async fn restart(&mut self, index: usize) {
        self.members[index].launch(&[]);
        self.root(index).await;
    }

    /// Restarts a member as a cluster of its own, which the others cannot reach.
    pub async fn restart_as_new_cluster(&mut self, index: usize) {
        self.members[index].peer = free_address();
        self.members[index].launch(&["--force-new-cluster"]);
        self.root(index).await;
    }
}
