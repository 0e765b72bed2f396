//! NSD, Knot and BIND run the conformance cases too, which exposes a wrong case.

use conformance::{Who, controls::Control};

use crate::program::assert_conforms;

#[test]
fn nsd_answers_as_the_rfcs_say_where_no_case_says_otherwise() {
    assert_conforms(&Control::start(Who::Nsd).expect("NSD").target);
}

#[test]
fn knot_answers_as_the_rfcs_say_where_no_case_says_otherwise() {
    assert_conforms(&Control::start(Who::Knot).expect("Knot").target);
}

#[test]
fn bind_answers_as_the_rfcs_say_where_no_case_says_otherwise() {
    assert_conforms(&Control::start(Who::Bind).expect("BIND").target);
}
