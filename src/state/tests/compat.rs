//! The released methods of the state directory.

use std::{fs, sync::Arc};

use mcdns_model::{HostAddressesFact, Object, ObjectKey, Observation, compat::Fact};
use mcdns_state::{HistoryLimits, StateDirectory};

#[test]
fn released_observations_are_stored_and_recovered_unchanged() {
    let directory = crate::fuzz::directory();
    let open = || StateDirectory::open(directory.path(), HistoryLimits::default()).expect("it opens");
    let key = ObjectKey::host_addresses("lb.test");
    let object = Arc::new(Object::new(Fact::HostAddresses(HostAddressesFact { addresses: Vec::new(), ttl: Some(1) })));
    let (state, ..) = open();
    state.record_observations(&[Observation { key: key.clone(), object: Some(object.clone()) }]);
    state.shutdown().expect("a clean shutdown");
    drop(state);
    let journal = fs::read_to_string(directory.path().join("observations.journal")).expect("a journal");
    assert!(journal.contains(&serde_json::to_string(&(&key, &object)).expect("JSON")), "{journal}");
    assert_eq!(open().1.objects, [(key, object)]);
}
