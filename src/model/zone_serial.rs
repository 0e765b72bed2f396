//! The digests that identify the content of a zone, and the form in which the leader publishes them with a serial.

use std::{borrow::Cow, fmt, num::ParseIntError, str::FromStr};

use mcdns_dns::Serial;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

/// Two digests of everything in a zone but its serial. Each is a sum over the names of the zone.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ZoneDigest {
    /// The only digest that older releases know. The same change at two names often leaves it unchanged.
    pub weak: u128,
    /// The digest that tells contents apart.
    pub strong: u128,
}

impl ZoneDigest {
    /// Whether a digest from the state directory stands for this content. Older releases saved the weak one.
    pub fn matches_saved(self, saved: u128) -> bool {
        saved == self.strong || saved == self.weak
    }
}

/// A serial, and the digests of the content that it stands for. Its JSON is the annotation of a Domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PublishedSerial {
    /// The SOA serial.
    pub serial: Serial,
    /// [`ZoneDigest::weak`].
    pub digest: HexDigest,
    /// [`ZoneDigest::strong`]; `None` if an older release published the serial.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strong_digest: Option<HexDigest>,
}

impl PublishedSerial {
    /// A serial with both digests.
    pub fn new(serial: Serial, digest: ZoneDigest) -> Self {
        Self { serial, digest: HexDigest(digest.weak), strong_digest: Some(HexDigest(digest.strong)) }
    }

    /// Whether the serial stands for the content with this digest.
    pub fn stands_for(&self, content: ZoneDigest) -> bool {
        self.digest.0 == content.weak && self.strong_digest.is_none_or(|strong| strong.0 == content.strong)
    }
}

/// A digest that is written as hexadecimal text, because many JSON parsers cannot read 128-bit numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HexDigest(pub u128);

impl fmt::Display for HexDigest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", self.0)
    }
}

impl FromStr for HexDigest {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        u128::from_str_radix(text, 16).map(Self)
    }
}

impl Serialize for HexDigest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for HexDigest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Cow::<'de, str>::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const CONTENT: ZoneDigest = ZoneDigest { weak: 0xabc, strong: 1 };
    const COLLIDING: ZoneDigest = ZoneDigest { strong: 2, ..CONTENT };

    #[test]
    fn an_annotation_has_both_digests() {
        let published = PublishedSerial::new(Serial(7), CONTENT);
        let written = json!({"serial": 7, "digest": "00000000000000000000000000000abc",
            "strongDigest": "00000000000000000000000000000001"});
        assert_eq!(json!(published), written);
        assert_eq!(serde_json::from_value::<PublishedSerial>(written).unwrap(), published);
        assert!(published.stands_for(CONTENT) && !published.stands_for(COLLIDING));
    }

    #[test]
    fn an_annotation_of_an_older_release_is_compared_by_its_weak_digest() {
        let published: PublishedSerial = serde_json::from_str(r#"{"serial":7,"digest":"abc"}"#).unwrap();
        assert!(published.stands_for(CONTENT) && !published.stands_for(ZoneDigest { weak: 0, ..CONTENT }));
    }

    #[test]
    fn a_damaged_digest_is_an_error() {
        for text in [r#"{"serial":7,"digest":"x"}"#, r#"{"serial":7,"digest":"abc","strongDigest":""}"#] {
            assert!(serde_json::from_str::<PublishedSerial>(text).is_err(), "{text}");
        }
    }
}
