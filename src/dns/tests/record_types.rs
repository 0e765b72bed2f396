//! The presentation format of each record type.

use mcdns_dns::{OwnerName, RecordType, display_rdata, parse_rdata_text};

use crate::samples::{RECORDS, octets};

#[test]
fn every_record_of_the_table_is_in_the_form_that_we_write() {
    for (record_type, data) in RECORDS {
        let number: RecordType = record_type.parse().expect("a type");
        assert_eq!(display_rdata(number, &octets(record_type, data)), *data, "{record_type}");
    }
}

#[test]
fn every_type_with_a_text_form_is_in_the_table() {
    // Without data, a type that is known misses something, and one that is not known says so.
    let unknown = |number: u16| {
        parse_rdata_text(RecordType(number), "x", &OwnerName::root())
            .is_err_and(|error| error.to_string().contains("is not known"))
    };
    let shown: Vec<RecordType> = RECORDS.iter().map(|(name, _)| name.parse().expect("a type")).collect();
    let elsewhere: Vec<RecordType> =
        ["NS", "CNAME", "SOA", "DNAME", "SIG", "KEY", "NXT", "DS", "RRSIG", "NSEC", "DNSKEY", "NSEC3", "NSEC3PARAM"]
            .iter()
            .chain(&["CDS", "CDNSKEY", "DSYNC"])
            .map(|name| name.parse().expect("a type"))
            .collect();
    for number in (1..=u16::MAX).filter(|&number| !unknown(number)) {
        let record_type = RecordType(number);
        assert!(shown.contains(&record_type) || elsewhere.contains(&record_type), "{record_type} is not in the table");
    }
}
