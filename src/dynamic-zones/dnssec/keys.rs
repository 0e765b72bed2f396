//! The stored JSON form of a zone's DNSSEC keys, and the steps of a key rollover.
//!
//! A zone has one key, which signs everything. During a rollover two keys sign everything (RFC 6781 section 4.1.3), so
//! that a rollover can change the algorithm too. Linked sites that had different keys sign with all of them until the
//! next rollover.

use std::fmt;

use data_encoding::BASE64;
use hickory_proto::dnssec::{
    Algorithm, PublicKey as _, SigningKey,
    crypto::{EcdsaSigningKey, Ed25519SigningKey},
    rdata::DNSKEY,
};
use mcdns_config::KeyType;
use mcdns_dns::{OwnerName, Ttl};
use mcdns_model::collections::{SortedMap, SortedSet};
pub(super) use mcdns_model::site::records::KeyId;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use utoipa::ToSchema;

use crate::store::StoreError;

/// The upper limit of the margin that is added to each wait, so that a change reaches all servers first. In seconds.
const MAX_MARGIN: Ttl = 300;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Keys {
    zone: OwnerName,
    pub(super) key: Key,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rollover: Option<Rollover>,
    /// Further keys that linked sites had, sorted by ID. The parent may have the DS of any of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) additional: Vec<Key>,
    /// The wait of the rollover has not begun, because a site lacks the new key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) suspended: bool,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Key {
    pub(super) algorithm: KeyType,
    /// Unix time.
    pub(super) created: u64,
    /// PKCS #8 in Base64.
    #[serde(rename = "privateKey")]
    private: String,
    #[serde(skip)]
    pub(super) id: KeyId,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Rollover {
    /// The new key.
    pub(super) key: Key,
    pub(super) phase: Phase,
    /// When the wait of the phase ends, as Unix time.
    pub(super) until: u64,
    /// The longest TTL that the parent's DS was seen with.
    parent_ttl: Ttl,
}

/// What a rollover waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub enum Phase {
    /// For caches to drop what was signed without the new key.
    Publishing,
    /// For the parent to replace its DS.
    AwaitingDs,
    /// For caches to drop the old DS.
    Retiring,
}

/// The DS records at the name servers of the parent zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ParentView {
    /// Every server has the DS of the new key, and no server has the DS of an old key.
    pub(super) has_switched: bool,
    pub(super) ttl: Ttl,
}

impl Key {
    pub(super) fn generate(algorithm: KeyType, now: u64) -> Result<Self, StoreError> {
        let generated = match algorithm {
            KeyType::EcdsaP256 => EcdsaSigningKey::generate_pkcs8(Algorithm::ECDSAP256SHA256),
            KeyType::Ed25519 => Ed25519SigningKey::generate_pkcs8(),
        };
        let generated =
            generated.map_err(|error| StoreError::Unavailable(format!("no key can be generated: {error}")))?;
        let private = BASE64.encode(generated.secret_pkcs8_der());
        let mut key = Self { algorithm, created: now, private, id: KeyId::default() };
        key.identify()?;
        Ok(key)
    }

    /// Checks the private key, and derives the ID from it.
    fn identify(&mut self) -> Result<(), StoreError> {
        let invalid = || StoreError::Damaged("a privateKey is not a valid key of its algorithm".to_owned());
        let public = self.load().and_then(|key| key.to_public_key().ok()).ok_or_else(invalid)?;
        let tag = DNSKEY::from_key(&public).calculate_key_tag().map_err(|_| invalid())?;
        self.id = KeyId { tag, public_key: BASE64.encode(public.public_bytes()) };
        Ok(())
    }

    pub(super) fn load(&self) -> Option<Box<dyn SigningKey>> {
        let der = BASE64.decode(self.private.as_bytes()).ok()?.into();
        Some(match self.algorithm {
            KeyType::EcdsaP256 => Box::new(EcdsaSigningKey::from_pkcs8(&der, Algorithm::ECDSAP256SHA256).ok()?),
            KeyType::Ed25519 => Box::new(Ed25519SigningKey::from_pkcs8(&der).ok()?),
        })
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").field("algorithm", &self.algorithm).finish_non_exhaustive()
    }
}

impl Keys {
    pub(super) fn new(zone: OwnerName, key: Key) -> Self {
        Self { zone, key, rollover: None, additional: Vec::new(), suspended: false }
    }

    pub(super) fn parse(text: &str, apex: &OwnerName) -> Result<Self, StoreError> {
        from_json::<Self>(text)?.checked(apex)
    }

    /// Checks keys that were just read, and derives their IDs.
    pub(super) fn checked(mut self, apex: &OwnerName) -> Result<Self, StoreError> {
        if self.zone != *apex {
            return Err(StoreError::Damaged(format!("it has the keys of {}", self.zone)));
        }
        self.key.identify()?;
        self.rollover.iter_mut().try_for_each(|rollover| rollover.key.identify())?;
        self.additional.iter_mut().try_for_each(Key::identify)?;
        // An older release, or a crash between two files, can leave outdated values in `additional` and `suspended`,
        // which are stored apart from the other fields.
        let ids = self.ids();
        self.additional.retain(|key| !ids.contains(&key.id));
        self.suspended &= self.rollover.is_some();
        Ok(self)
    }

    /// All keys of the candidates that are not retired; `None` if none is left.
    ///
    /// The oldest current key stays the current one, with the first rollover that a candidate has for it.
    pub(super) fn unite(candidates: &[&Self], retired: &SortedSet<KeyId>) -> Option<Self> {
        let is_live = |key: &&Key| !retired.contains(&key.id);
        let live = || candidates.iter().flat_map(|keys| keys.all()).filter(is_live);
        let current = candidates.iter().map(|keys| &keys.key).filter(is_live);
        let key = current.min_by_key(|&key| (key.created, &key.id)).or_else(|| live().next())?;
        let rolling = candidates.iter().find(|keys| {
            keys.key.id == key.id && keys.rollover.as_ref().is_some_and(|rollover| !retired.contains(&rollover.key.id))
        });
        let (rollover, suspended) = rolling.map_or_default(|keys| (keys.rollover.clone(), keys.suspended));
        let united = Self { rollover, suspended, ..Self::new(candidates.first()?.zone.clone(), key.clone()) };
        let additional: SortedMap<_, _> = live().filter(|key| !united.has(&key.id)).map(|key| (&key.id, key)).collect();
        Some(Self { additional: additional.into_values().cloned().collect(), ..united })
    }

    pub(super) fn to_text(&self) -> String {
        format!("{:#}\n", serde_json::json!(self))
    }

    /// The current key, then the new one, then the additional ones.
    pub(super) fn all(&self) -> impl Iterator<Item = &Key> {
        std::iter::once(&self.key).chain(self.rollover.as_ref().map(|rollover| &rollover.key)).chain(&self.additional)
    }

    /// The IDs of the current key and the new one.
    pub(super) fn ids(&self) -> Vec<KeyId> {
        self.all().take(1 + usize::from(self.rollover.is_some())).map(|key| key.id.clone()).collect()
    }

    pub(super) fn has(&self, id: &KeyId) -> bool {
        self.all().any(|key| key.id == *id)
    }

    /// True if the parent should have the DS of this key.
    pub(super) fn wants_ds(&self, key: &Key) -> bool {
        self.rollover.as_ref().is_some_and(|rollover| rollover.key.id == key.id) == self.wants_new_ds()
    }

    /// Completes the rollover if its new key is the only key in `current`. This happens when the keys are restored from
    /// a backup that was taken during a rollover that has since finished.
    pub(super) fn without_retired_key(&self, current: &[KeyId]) -> Self {
        match (&self.rollover, current) {
            (Some(Rollover { key, .. }), [only]) if key.id == *only => Self::new(self.zone.clone(), key.clone()),
            _ => self.clone(),
        }
    }

    /// True if the parent should have the DS of the new key.
    pub(super) fn wants_new_ds(&self) -> bool {
        self.rollover.as_ref().is_some_and(|rollover| rollover.phase != Phase::Publishing)
    }

    pub(super) fn with_rollover(&self, key: Key, max_ttl: Ttl, now: u64) -> Self {
        let rollover = Rollover { key, phase: Phase::Publishing, until: after(now, max_ttl, max_ttl), parent_ttl: 0 };
        Self { rollover: Some(rollover), ..self.clone() }
    }

    /// Suspends the rollover, because a site lacks the new key. A timed wait starts again once that site has the key.
    pub(super) fn suspended(self) -> Self {
        Self { suspended: self.rollover.is_some(), ..self }
    }

    /// The keys after the step that is due. `parent` is `None` if it could not be asked.
    pub(super) fn advance(&self, parent: Option<ParentView>, max_ttl: Ttl, now: u64) -> Self {
        let Some(mut rollover) = self.rollover.clone() else { return self.clone() };
        rollover.parent_ttl = parent.map_or(0, |parent| parent.ttl).max(rollover.parent_ttl);
        if self.suspended {
            let parent_ttl = if rollover.phase == Phase::Retiring { rollover.parent_ttl } else { 0 };
            rollover.until = after(now, parent_ttl.max(max_ttl), max_ttl);
        }
        match (rollover.phase, parent.map(|parent| parent.has_switched), now >= rollover.until) {
            (Phase::Publishing, _, true) | (Phase::Retiring, Some(false), _) => rollover.phase = Phase::AwaitingDs,
            (Phase::AwaitingDs, Some(true), _) => {
                rollover.phase = Phase::Retiring;
                rollover.until = after(now, rollover.parent_ttl, max_ttl);
            }
            (Phase::Retiring, Some(true), true) => return Self::new(self.zone.clone(), rollover.key),
            _ => {}
        }
        Self { rollover: Some(rollover), suspended: false, ..self.clone() }
    }
}

/// Parses JSON that contains private keys. The error message therefore never quotes the text.
pub(super) fn from_json<T: DeserializeOwned>(text: &str) -> Result<T, StoreError> {
    serde_json::from_str(text).map_err(|error| {
        StoreError::Damaged(format!("line {} column {}: this is not a key file of mcdns", error.line(), error.column()))
    })
}

/// Returns the Unix time at which records with this TTL have left all caches. The extra second covers the rounding of
/// `now`.
fn after(now: u64, ttl: Ttl, max_ttl: Ttl) -> u64 {
    now + u64::from(ttl) + u64::from(max_ttl.min(MAX_MARGIN)) + 1
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::{collection::vec, option, prelude::*};

    use super::*;
    use crate::key_parts;

    fn rolling() -> (Keys, Key) {
        let old =
            Keys::new("example.com".parse().expect("a name"), Key::generate(KeyType::EcdsaP256, 0).expect("a key"));
        let new = Key::generate(KeyType::Ed25519, 0).expect("a key");
        (old.with_rollover(new.clone(), 100, 0), new)
    }

    #[test]
    fn a_rollover_waits_for_the_ttls_and_the_parent() {
        let (mut keys, new) = rolling();
        let (old_ds, new_ds) =
            (ParentView { has_switched: false, ttl: 500 }, ParentView { has_switched: true, ttl: 10 });
        for (now, parent, expected) in [
            (200, Some(new_ds), Some(Phase::Publishing)),
            (201, None, Some(Phase::AwaitingDs)),
            (9000, Some(old_ds), Some(Phase::AwaitingDs)),
            (9001, Some(new_ds), Some(Phase::Retiring)),
            (9002, Some(old_ds), Some(Phase::AwaitingDs)),
            (10_000, Some(new_ds), Some(Phase::Retiring)),
            (10_600, Some(new_ds), Some(Phase::Retiring)),
            (10_601, None, Some(Phase::Retiring)),
            (10_601, Some(new_ds), None),
        ] {
            keys = Keys::parse(&keys.advance(parent, 100, now).to_text(), &keys.zone).expect("what was written");
            assert_eq!(keys.rollover.as_ref().map(|rollover| rollover.phase), expected, "at {now}");
        }
        assert_eq!(keys.key, new);
    }

    #[test]
    fn the_main_part_has_only_the_released_fields() {
        let (plain, _) = rolling();
        assert_eq!(key_parts::split(&plain.to_text()), (plain.to_text(), None));
        let united = Keys { additional: vec![rolling().1], ..plain.clone() }.suspended();
        let (main, linked) = key_parts::split(&united.to_text());
        let fields: BTreeMap<String, serde_json::Value> = from_json(&main).expect("an object");
        assert!(fields.keys().eq(["key", "rollover", "zone"]));
        let read = |linked| Keys::parse(&key_parts::join(main.clone(), linked)?, &united.zone);
        assert_eq!(read(linked.as_deref()).as_ref(), Ok(&united));
        assert_eq!([read(None), read(Some("{}"))], [Ok(plain.clone()), Ok(plain)]);
        assert!(read(Some("")).is_err() && read(Some(&main)).is_err());
    }

    #[test]
    fn an_error_never_quotes_the_key() {
        let (keys, _) = rolling();
        let secret = &keys.key.private;
        let text = keys.to_text().replace("\"ecdsa-p256\"", &format!("{secret:?}"));
        let error = Keys::parse(&text, &keys.zone).expect_err("an unknown algorithm");
        assert!(!format!("{error} {keys:?}").contains(secret));
        let error = Keys::parse(&keys.to_text(), &OwnerName::root()).expect_err("another zone");
        assert_eq!(error.to_string(), "it has the keys of example.com");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn the_old_key_outlives_every_ds_that_was_seen_for_it(
            steps in vec((1..400_u64, option::of((prop::bool::weighted(0.8), 0..600_u32))), 0..40),
        ) {
            let (mut keys, mut now, mut cached_until) = (rolling().0, 0, 100);
            for (pause, parent) in steps {
                now += pause;
                if let Some((false, ttl)) = parent {
                    cached_until = (now + u64::from(ttl)).max(cached_until);
                }
                keys = keys.advance(parent.map(|(has_switched, ttl)| ParentView { has_switched, ttl }), 100, now);
                if keys.rollover.is_none() {
                    prop_assert!(now > cached_until && matches!(parent, Some((true, _))));
                    break;
                }
            }
        }
    }
}
