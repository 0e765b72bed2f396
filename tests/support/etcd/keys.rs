//! Helpers that read and write the keys of a test etcd. They work only while authentication is off.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use data_encoding::BASE64;
use etcd_client::{DeleteOptions, GetOptions, PutOptions};
use serde_json::{Value, json};

use super::Etcd;
use crate::process::{TIMEOUT, wait_for};

impl Etcd {
    /// The current revision.
    #[track_caller]
    pub fn revision(&self) -> u64 {
        let counted = self.range(0, true);
        counted["header"]["revision"].as_str().and_then(|revision| revision.parse().ok()).expect("a revision")
    }

    /// All values that are JSON, as they were at a revision.
    #[track_caller]
    pub fn values_at(&self, revision: u64) -> Vec<Value> {
        let parse =
            |pair: &Value| serde_json::from_slice(&BASE64.decode(pair["value"].as_str()?.as_bytes()).ok()?).ok();
        self.range(revision, false)["kvs"].as_array().into_iter().flatten().filter_map(parse).collect()
    }

    /// Reads all keys through etcd's JSON gateway. Revision 0 is the current one.
    #[track_caller]
    fn range(&self, revision: u64, count_only: bool) -> Value {
        let body =
            json!({"key": "AA==", "range_end": "AA==", "revision": revision, "count_only": count_only}).to_string();
        wait_for("etcd answers", || {
            let (mut stream, mut response) = (TcpStream::connect(self.address)?, String::new());
            stream.set_read_timeout(Some(TIMEOUT))?;
            let request = format!("POST /v3/kv/range HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            stream.write_all(request.as_bytes())?;
            stream.read_to_string(&mut response)?;
            match response.split_once("\r\n\r\n") {
                Some((head, body)) if head.starts_with("HTTP/1.0 200") => Ok(serde_json::from_str(body)?),
                _ => Err(std::io::Error::other(response)),
            }
        })
    }

    /// Writes keys, and returns the revision of the last write.
    pub async fn put(&self, pairs: &[(&str, &str)]) -> i64 {
        let mut client = self.client().await;
        let mut revision = 0;
        for (key, value) in pairs {
            revision = revision_of(client.put(*key, *value, None).await.expect("a put").header());
        }
        revision
    }

    /// Returns the keys and values under a prefix, and the revision of the read.
    pub async fn below(&self, prefix: &str) -> (Vec<(String, String)>, i64) {
        let found = self.client().await.get(prefix, Some(GetOptions::new().with_prefix())).await.expect("a get");
        let text = |octets: &[u8]| String::from_utf8_lossy(octets).into_owned();
        let pairs = found.kvs().iter().map(|pair| (text(pair.key()), text(pair.value()))).collect();
        (pairs, revision_of(found.header()))
    }

    /// Writes a key with a lease that expires after `seconds`.
    pub async fn put_leased(&self, key: &str, value: &str, seconds: i64) -> i64 {
        let mut client = self.client().await;
        let lease = client.lease_grant(seconds, None).await.expect("a lease").id();
        let put = client.put(key, value, Some(PutOptions::new().with_lease(lease))).await;
        revision_of(put.expect("a put").header())
    }

    /// Deletes all keys under a prefix.
    pub async fn delete_below(&self, prefix: &str) -> i64 {
        let deleted = self.client().await.delete(prefix, Some(DeleteOptions::new().with_prefix())).await;
        revision_of(deleted.expect("a delete").header())
    }

    /// Writes the key `keep` and deletes all others under a prefix. One key must remain, because mcdns treats the loss
    /// of all keys of a zone as a mass deletion and keeps serving them.
    pub async fn delete_others(&self, prefix: &str, keep: &str) {
        self.put(&[(keep, r#"{"host":"192.0.2.200"}"#)]).await;
        let mut client = self.client().await;
        for (key, _) in self.below(prefix).await.0 {
            if key != keep {
                client.delete(key, None).await.expect("a delete");
            }
        }
    }

    /// Compacts the history before this revision.
    pub async fn compact(&self, revision: i64) {
        self.client().await.compact(revision, None).await.expect("a compaction");
    }
}

fn revision_of(header: Option<&etcd_client::ResponseHeader>) -> i64 {
    header.expect("a header").revision()
}
