//! A real etcd cluster with JWT authentication, whose members can be killed and frozen.

use std::{
    fs,
    path::PathBuf,
    process::{Command, Stdio},
    time::Duration,
};

use etcd_client::{Client, ConnectOptions, Permission};
use support::free_address;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::{PATIENCE, Process};

/// Members on loopback ports. The user `mcdns` may read and write below `/skydns/`.
#[derive(Debug)]
pub struct EtcdCluster {
    program: PathBuf,
    members: Vec<Member>,
    folder: TempDir,
}

#[derive(Debug)]
struct Member {
    endpoint: String,
    peer: String,
    process: Option<Process>,
}

impl EtcdCluster {
    /// The password of all users.
    pub const PASSWORD: &str = "correct horse";

    /// Starts `size` instances of `program`. Tokens expire after 20 seconds.
    pub async fn start(program: PathBuf, size: usize) -> Self {
        let members = (0..size).map(|_| Member { endpoint: url(), peer: url(), process: None }).collect();
        let mut cluster = Self { program, members, folder: tempfile::tempdir().expect("a folder") };
        fs::write(cluster.folder.path().join("jwt"), "0123456789abcdef0123456789abcdef").expect("a key");
        // As PowerShell writes it.
        let text = format!("\u{feff}{}\r\n", Self::PASSWORD);
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(cluster.password_file(), utf16).expect("a password");
        (0..size).for_each(|index| cluster.spawn(index, &[]));
        let mut client = cluster.connect(0, ConnectOptions::new()).await;
        for user in ["root", "mcdns"] {
            client.user_add(user, Self::PASSWORD, None).await.expect("a user");
            client.role_add(user).await.expect("a role");
            client.user_grant_role(user, user).await.expect("a grant");
        }
        let keys = Permission::read_write("/skydns/").with_prefix();
        client.role_grant_permission("mcdns", keys).await.expect("a permission");
        client.auth_enable().await.expect("authentication");
        cluster
    }

    /// The client URL of each member.
    pub fn endpoints(&self) -> Vec<String> {
        self.members.iter().map(|member| member.endpoint.clone()).collect()
    }

    /// A file with [`Self::PASSWORD`].
    pub fn password_file(&self) -> PathBuf {
        self.folder.path().join("password")
    }

    /// A client of one member for the user `root`, once that member has a quorum.
    pub async fn root(&self, index: usize) -> Client {
        self.connect(index, ConnectOptions::new().with_user("root", Self::PASSWORD).with_auto_token_refresh(true)).await
    }

    /// Makes a member the leader. All members must be running.
    pub async fn elect(&self, index: usize) {
        let end = Instant::now() + PATIENCE;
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
        self.members[index].process = None;
    }

    /// Suspends a member. Its connections stay open.
    pub fn freeze(&mut self, index: usize) {
        let id = self.members[index].process.as_ref().expect("a running member").0.id();
        assert!(Command::new("sh").args(["-c", &format!("kill -STOP {id}")]).status().expect("a shell").success());
    }

    /// Restarts a member with its data.
    pub async fn restart(&mut self, index: usize) {
        self.spawn(index, &[]);
        self.root(index).await;
    }

    /// Restarts a member as a cluster of its own, which the others cannot reach.
    pub async fn secede(&mut self, index: usize) {
        self.members[index].peer = url();
        self.spawn(index, &["--force-new-cluster"]);
        self.root(index).await;
    }

    fn spawn(&mut self, index: usize, flags: &[&str]) {
        self.kill(index);
        let peers = self.members.iter().enumerate().map(|(index, member)| format!("m{index}={}", member.peer));
        let Member { endpoint, peer, .. } = &self.members[index];
        let jwt = format!("jwt,priv-key={},sign-method=HS256,ttl=20s", self.folder.path().join("jwt").display());
        let mut command = Command::new(&self.program);
        command.arg("--data-dir").arg(self.folder.path().join(format!("m{index}")));
        command.args(["--name", &format!("m{index}"), "--initial-cluster", &peers.collect::<Vec<_>>().join(",")]);
        command.args(["--listen-client-urls", endpoint, "--advertise-client-urls", endpoint]);
        command.args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]);
        command.args(["--heartbeat-interval", "200", "--election-timeout", "2000", "--pre-vote"]);
        command.args(["--auth-token", &jwt, "--bcrypt-cost", "4"]).args(flags);
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        self.members[index].process = Some(Process(child.expect("etcd starts")));
    }

    async fn connect(&self, index: usize, options: ConnectOptions) -> Client {
        let (end, options) = (Instant::now() + PATIENCE, options.with_timeout(Duration::from_secs(20)));
        loop {
            let attempt = async {
                let mut client = Client::connect([&self.members[index].endpoint], Some(options.clone())).await?;
                client.get("/", None).await.map(|_| client)
            };
            match attempt.await {
                Ok(client) => return client,
                Err(error) => assert!(Instant::now() < end, "member {index} does not answer: {error}"),
            }
            sleep(Duration::from_millis(50)).await;
        }
    }
}

fn url() -> String {
    format!("http://{}", free_address())
}
