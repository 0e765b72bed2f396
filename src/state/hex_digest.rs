//! Serialises 128-bit digests as hexadecimal strings, because most JSON readers support only 64-bit numbers.

use mcdns_model::zone_serial::HexDigest;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[allow(clippy::ref_option, reason = "the signature is serde's")]
pub(crate) fn serialize<S: Serializer>(digest: &Option<u128>, serializer: S) -> Result<S::Ok, S::Error> {
    digest.map(HexDigest).serialize(serializer)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u128>, D::Error> {
    Ok(Option::<HexDigest>::deserialize(deserializer)?.map(|digest| digest.0))
}
