//! The query log and dnstap.

use std::{fs, num::NonZeroU32};

use mcdns_serve::{DnstapOutput, LineFormat, QueryLog, TapTotals};

use crate::{
    fixtures::taps::{dnstap, exceed_rate_limit, server, tcp, udp, wait_for},
    support::query,
};

#[test]
fn a_sample_rate_of_one_logs_every_query() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("queries.json");
    let server = server();
    let counters = server.counters().clone();
    let log = QueryLog { sample: NonZeroU32::MIN, file: Some(file.clone()), format: LineFormat::Json };
    counters.taps().set(Some(&log), None).expect("the file is opened");
    for _ in 0..10 {
        udp(&server, "www.example.com", "A");
        tcp(&server, "a b\".example.com", "HTTPS");
    }
    // Changing only the sampling rate keeps the writer thread, so no queued line is lost.
    let rarely = QueryLog { sample: NonZeroU32::new(1_000_000_000).expect("positive"), ..log.clone() };
    counters.taps().set(Some(&rarely), None).expect("set");
    server.stop();
    assert_eq!(counters.taps().totals(), TapTotals { logged: 20, ..TapTotals::default() });
    let text = fs::read_to_string(&file).expect("the file");
    let count_lines = |fragment: &str| text.lines().filter(|line| line.contains(fragment)).count();
    assert_eq!(
        count_lines(r#""transport":"udp","name":"www.example.com.","class":"IN","type":"A","rcode":"NOERROR""#),
        10
    );
    assert_eq!(
        count_lines(r#""transport":"tcp","name":"a\\032b\\034.example.com.","class":"IN","type":"HTTPS""#),
        10,
        "{text}"
    );
}

#[test]
fn rate_limited_queries_are_marked_in_the_log_and_in_dnstap() {
    let directory = tempfile::tempdir().expect("a directory");
    let request = query("www.example.com", "A");
    for (slip, sent) in [
        (1, format!(r#""rcode":"NOERROR","flags":"aa,tc,rd,limited","size":{}"#, request.len())),
        (0, r#""rcode":"-","flags":"limited","size":0"#.to_owned()),
    ] {
        let (file, tap) =
            (directory.path().join(format!("queries-{slip}")), directory.path().join(format!("tap-{slip}")));
        let limited = exceed_rate_limit(slip, &file, &tap);
        let text = fs::read_to_string(&file).expect("the file");
        assert!(limited > 0 && text.lines().count() == 50, "{text}");
        assert_eq!(text.matches(&sent).count(), limited, "{text}");
        let complete = format!(r#""rcode":"NOERROR","flags":"aa,rd","size":{}"#, request.len() + 16);
        assert_eq!(text.matches(&complete).count(), 50 - limited, "{text}");

        let frames = fs::read(&tap).expect("the file");
        let marked = frames.windows(12).filter(|octets| octets == b"rate limited").count();
        assert_eq!(marked, if slip == 0 { limited } else { 2 * limited });
    }
}

#[test]
fn an_unwritable_output_is_rejected_and_the_previous_settings_stay() {
    let directory = tempfile::tempdir().expect("a directory");
    let server = server();
    let taps = server.counters().taps();
    let file = directory.path().join("queries");
    let log = QueryLog { sample: NonZeroU32::MIN, file: Some(file.clone()), format: LineFormat::Text };
    taps.set(Some(&log), None).expect("the file is opened");
    let wrong = dnstap(DnstapOutput::File(directory.path().join("missing/tap")));
    let refused = taps.set(None, Some(&wrong)).expect_err("no such directory");
    assert!(refused.to_string().ends_with("missing/tap cannot be opened for dnstap"), "{refused}");
    udp(&server, "www.example.com", "A");
    wait_for("written", server.counters(), |totals| totals.logged == 1);
}
