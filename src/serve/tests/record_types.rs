//! Compares the names of RR types with those of hickory-proto.

use hickory_proto::rr::RecordType as HickoryType;
use mcdns_dns::RecordType;

#[test]
fn every_type_that_hickory_knows_has_the_same_name_here() {
    let mut known = 0;
    for number in 0..=u16::MAX {
        // ANAME has no number assigned by IANA (vendors differ), and 0 is reserved (RFC 6895 section 3.1).
        let hickory = match HickoryType::from(number) {
            HickoryType::Unknown(_) | HickoryType::ANAME | HickoryType::ZERO => continue,
            hickory => hickory,
        };
        known += 1;
        assert_eq!(RecordType(number).to_string(), hickory.to_string());
        assert_eq!(hickory.to_string().parse(), Ok(RecordType(number)));
    }
    assert!(known > 35, "{known} types");
    assert_eq!("DNAME".parse(), Ok(RecordType::DNAME));
}
