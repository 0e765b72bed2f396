//! Reads and writes the `ConfigMap` in which replicas share their *holds*: the mass deletions that the deletion guard
//! has held back, with the deleted objects.

use std::io;

use flate2::Compression;
use k8s_openapi::{ByteString, api::core::v1::ConfigMap};
use kube::Api;
use mcdns_config::Settings;
use mcdns_engine::SharedHolds;
use mcdns_model::holders::NameMemory;
use mcdns_sites::report::gzip;
use thiserror::Error;

use crate::named::NamedObject;

/// The key of the holds in the `ConfigMap`. A new format must use a new key.
const DATA_KEY: &str = "holds.v1.json.gz";
/// Key of the human-readable summary.
const SUMMARY_KEY: &str = "summary";
/// The size limit of the compressed holds. A `ConfigMap` can have 1 MiB, which leaves room for the summary.
const MAX_COMPRESSED: usize = 960 << 10;
const MAX_UNCOMPRESSED: usize = 32 << 20;
const MAX_SUMMARY_LINES: usize = 100;

/// Why holds cannot be read or written.
#[derive(Debug, Error)]
pub enum StoreError {
    /// The host refused a request.
    #[error("{0}; mcdns needs to create ConfigMaps in the system namespace, and to list, watch and update this one")]
    Refused(String),
    /// The host did not answer, or not with a result.
    #[error("{0}")]
    Unavailable(String),
    /// Another replica wrote first.
    #[error("another replica has changed it")]
    Conflict,
    /// The contents cannot be parsed.
    #[error("its contents cannot be read: {0}; delete it, and the leader writes it again")]
    Damaged(io::Error),
    /// The held objects do not fit.
    #[error("the held objects exceed {} KiB compressed or {} MiB in all", MAX_COMPRESSED >> 10, MAX_UNCOMPRESSED >> 20)]
    TooLarge,
}

impl StoreError {
    /// Whether operators must hear of it, given what the replica has to share. A host that is down has its own finding.
    pub(super) fn matters(&self, has_holds: bool, names: &NameMemory) -> bool {
        match self {
            Self::Conflict => false,
            Self::Damaged(_) | Self::TooLarge => true,
            Self::Refused(_) => has_holds || *names != NameMemory::default(),
            Self::Unavailable(_) => has_holds,
        }
    }
}

impl From<kube::Error> for StoreError {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.code == 409 => Self::Conflict,
            kube::Error::Api(status) if matches!(status.code, 403 | 404) => Self::Refused(status.message),
            error => Self::Unavailable(error.to_string()),
        }
    }
}

pub(super) struct Store {
    pub(super) object: NamedObject<ConfigMap>,
}

/// The `ConfigMap` as it was read.
pub(super) struct Stored {
    object: Option<ConfigMap>,
    /// The resource version from which to watch.
    pub(super) version: String,
    pub(super) holds: SharedHolds,
}

impl Store {
    pub(super) fn new(client: kube::Client, namespace: &str, settings: &Settings) -> Self {
        let name = format!("{}-holds", settings.kubernetes.lease_name.value);
        Self { object: NamedObject { api: Api::namespaced(client, namespace), name } }
    }

    pub(super) async fn read(&self) -> Result<Stored, StoreError> {
        let (object, version) = self.object.read().await?;
        let data = object.as_ref().and_then(|object| object.binary_data.as_ref()?.get(DATA_KEY));
        let holds = data.map(|data| decode(&data.0)).transpose().map_err(StoreError::Damaged)?.unwrap_or_default();
        Ok(Stored { object, version, holds })
    }

    /// Writes the holds. Fails with a conflict if the `ConfigMap` has changed since `before` was read.
    pub(super) async fn write(&self, before: &Stored, holds: &SharedHolds) -> Result<(), StoreError> {
        let mut object = before.object.clone().unwrap_or_default();
        object.binary_data.get_or_insert_default().insert(DATA_KEY.to_owned(), ByteString(encode(holds)?));
        let summary = holds.lines().take(MAX_SUMMARY_LINES).map(|line| line + "\n").collect();
        object.data.get_or_insert_default().insert(SUMMARY_KEY.to_owned(), summary);
        Ok(self.object.write(object).await?)
    }
}

fn encode(holds: &SharedHolds) -> Result<Vec<u8>, StoreError> {
    let data = gzip::encode(holds, MAX_UNCOMPRESSED, Compression::default());
    data.filter(|data| data.len() <= MAX_COMPRESSED).ok_or(StoreError::TooLarge)
}

fn decode(data: &[u8]) -> io::Result<SharedHolds> {
    gzip::decode(data, MAX_UNCOMPRESSED)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use mcdns_engine::{Engine, Setup};
    use mcdns_model::{IngressRecordFact, Object, ObjectKey, Observation, Resource, ResourceKind, Timestamp};

    use super::*;

    /// Returns a hold of `count` deleted records. Their UIDs look random, so that the compressed size is realistic.
    fn held(count: u32) -> SharedHolds {
        let record = |index: u32| {
            let hosts = vec![format!("web-{index}.example.com")];
            let uid = u128::from(index + 1).wrapping_mul(0x2360_ed05_1fc6_5da4_4385_df64_9fcc_f645);
            let object = Object {
                uid: Some(format!("{uid:032x}").into()),
                created: Some(Timestamp(i64::from(index) * 1000)),
                ..Object::new(Resource::IngressRecord(IngressRecordFact { hosts, ttl: 0 }))
            };
            let key = ObjectKey::host(ResourceKind::IngressRecord, "shop", &format!("web-{index}"));
            Observation { key, object: Some(Arc::new(object)) }
        };
        let records: Vec<_> = (0..count).map(record).collect();
        let mut engine = Engine::new(Setup::default());
        engine.step(&records, None);
        engine.step(&records.into_iter().map(|one| Observation { object: None, ..one }).collect::<Vec<_>>(), None);
        engine.inspect().shared_holds()
    }

    #[test]
    fn ten_thousand_records_fit_and_more_than_a_config_map_is_refused() {
        let holds = held(scale::size(1_000, 10_000));
        assert_eq!(holds.checksums().count(), 1);
        assert!(decode(&encode(&holds).expect("they fit")).expect("valid") == holds);
        if scale::is_full() {
            assert!(matches!(encode(&held(35_000)), Err(StoreError::TooLarge)));
        }
    }

    #[test]
    fn a_refusal_matters_whenever_there_is_something_to_share() {
        let refusal = StoreError::Refused("forbidden".to_owned());
        let names = serde_json::from_str(r#"{"holders": {"": {"www.example.com": "shop"}}}"#).expect("valid");
        assert!(refusal.matters(false, &names));
        assert!(refusal.matters(true, &NameMemory::default()));
        assert!(!refusal.matters(false, &NameMemory::default()));
    }

    #[test]
    fn damaged_data_is_an_error_and_not_an_empty_list() {
        let data = encode(&held(10)).expect("they fit");
        for data in [&data[..data.len() / 2], b"", b"{}"] {
            assert!(decode(data).is_err());
        }
    }
}
