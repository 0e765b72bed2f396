//! Stores equal large RRsets only once in a *shard*, a block of a zone's hash table that has a *node* for each of its
//! names. Otherwise each host name of an Ingress with 150 addresses would take 2.4 kB.
//!
//! The shared RRsets follow the last node. A node refers to them by their distance; see [`super::node`].

use hashbrown::HashMap;

use super::node::Node;

/// Nodes below this size keep their RRsets, so that a typical answer is read from one place in memory.
pub(super) const MIN_SHARED: usize = 256;

/// Appends `nodes` to `out`, with equal large RRsets stored once. Returns the offset of each node in `out`.
#[expect(clippy::cast_possible_truncation, reason = "a few hundred nodes take less than 4 GiB")]
pub(super) fn append_sharing(nodes: &[Node<'_>], out: &mut Vec<u8>) -> Vec<u32> {
    let mut offsets = Vec::with_capacity(nodes.len());
    let mut references: HashMap<&[u8], Vec<usize>, foldhash::fast::RandomState> = HashMap::default();
    for node in nodes {
        offsets.push(out.len() as u32);
        let records = node.records();
        out.extend_from_slice(node.before_records());
        if records.len() < MIN_SHARED {
            out.extend_from_slice(records);
        } else {
            references.entry(records).or_default().push(out.len());
            out.extend_from_slice(&[0; 6]);
        }
    }
    for (records, places) in references {
        let start = out.len();
        out.extend_from_slice(records);
        for place in places {
            out[place + 2..place + 6].copy_from_slice(&((start - place) as u32).to_le_bytes());
        }
    }
    offsets
}
