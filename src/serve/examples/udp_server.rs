//! Serves one master file over UDP and TCP, with nothing else around it, to measure the cost of a query.
//!
//! ```text
//! cargo run --release -p mcdns-serve --example udp_server MASTER-FILE ADDRESS:PORT
//! ```
//!
//! Unlike the `hot_path` benchmark, this includes the time spent in the kernel; `cargo xtask bench dns` measures the
//! whole program.

use std::{
    env, fs,
    io::{self, Error},
    net::SocketAddr,
    sync::Arc,
    thread,
};

use mcdns_dns::OwnerName;
use mcdns_serve::{Listener, PolicyStore, Server, SnapshotStore};
use mcdns_zone::{
    Snapshot,
    assembly::{apex_of, assemble},
    master::{read, refuse_includes},
};

fn main() -> io::Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [file, address] = &arguments[..] else {
        return Err(Error::other("usage: udp_server MASTER-FILE ADDRESS:PORT"));
    };
    let address: SocketAddr = address.parse().map_err(Error::other)?;
    let path: Arc<str> = file.as_str().into();
    let (records, _) = read(&fs::read_to_string(file)?, &path, &OwnerName::root(), &mut refuse_includes);
    let apex = apex_of(&records).ok_or_else(|| Error::other("the file has no SOA"))?;
    let contents = assemble(&apex, records).0.ok_or_else(|| Error::other("the file is not a valid zone"))?;
    let snapshot = Snapshot::default().with_zone(&contents).map_err(Error::other)?;
    drop(contents);
    let store = Arc::new(SnapshotStore::new(snapshot));
    let _server =
        Server::bind(&[Listener::plain(address)], 1, &store, &PolicyStore::default()).map_err(Error::other)?;
    loop {
        thread::park();
    }
}
