//! Log lines, and the file that they are written to.

use std::{fs, sync::Arc, time::Instant};

use mcdns_dns::RecordType;

use super::*;
use crate::{client::Transport, respond::Reply};

fn entry(name: &[u8], answer: &Answer<'_>) -> LogEntry {
    let request = [&[0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0], name, &[0, 28, 0, 1]].concat();
    let client = Client { address: "[2001:db8::7]:4242".parse().expect("an address"), transport: Transport::Tls };
    let received = SystemTime::UNIX_EPOCH + Duration::from_micros(1_795_266_237_162_657);
    LogEntry::new(received, Duration::from_nanos(3_900), &client, &request, Outcome { answer, limited: false })
}

fn reply(rcode: u16) -> Answer<'static> {
    let octets = &[0, 7, 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0];
    Answer::Message(Reply { record_type: RecordType::AAAA, zone: 1, ..Reply::new(octets, rcode) })
}

fn line(entry: &LogEntry, format: LineFormat) -> String {
    let mut out = Vec::new();
    line::append(entry, format, &mut out);
    String::from_utf8(out).expect("UTF-8")
}

#[test]
fn a_line_has_the_client_the_question_and_the_result() {
    let entry = entry(b"\x03wWw\x07example\x00", &reply(3));
    assert_eq!(
        line(&entry, LineFormat::Text),
        "2026-11-21T13:03:57.162657Z client=[2001:db8::7]:4242 transport=dot name=wWw.example. class=IN type=AAAA \
         rcode=NXDOMAIN flags=aa,rd,ra size=12 microseconds=3\n"
    );
    assert_eq!(
        line(&entry, LineFormat::Json),
        "{\"time\":\"2026-11-21T13:03:57.162657Z\",\"client\":\"[2001:db8::7]:4242\",\"transport\":\"dot\",\
         \"name\":\"wWw.example.\",\"class\":\"IN\",\"type\":\"AAAA\",\"rcode\":\"NXDOMAIN\",\"flags\":\"aa,rd,ra\",\
         \"size\":12,\"microseconds\":3}\n"
    );
}

#[test]
fn no_name_gets_a_control_character_a_space_or_a_quotation_mark_into_a_line() {
    for octet in 0..=255_u8 {
        let entry = entry(&[3, b'a', octet, b'b', 0], &reply(0));
        let text = line(&entry, LineFormat::Text);
        assert!(text.trim_end().bytes().all(|byte| (b' '..=b'~').contains(&byte)), "{text:?}");
        assert_eq!(text.split(' ').count(), 10, "{text:?}");
        let json = line(&entry, LineFormat::Json);
        assert_eq!(json.matches('"').count(), 4 * 8 + 2 * 2, "{json:?}");
        let lone = json.replace("\\\\", "");
        assert!(!lone.contains('\\'), "a backslash that JSON would take for an escape: {json:?}");
    }
    assert!(line(&entry(b"\x05a.\"\n\\\x00", &reply(0)), LineFormat::Text).contains(r" name=a\.\034\010\\. "));
}

#[test]
fn a_missing_question_or_answer_is_logged_as_a_dash() {
    let silent = line(&entry(b"\x3fshort", &Answer::Silence), LineFormat::Text);
    assert!(silent.contains(" name=- class=- type=- rcode=- flags=- size=0 "), "{silent}");
    let root = line(&entry(b"\x00", &reply(3_000)), LineFormat::Text);
    assert!(root.contains(" name=. class=IN type=AAAA rcode=RCODE3000 "), "{root}");
}

#[test]
fn rate_limited_queries_have_the_limited_flag() {
    let limited = |answer: &Answer<'_>| LogEntry { limited: true, ..entry(b"\x00", answer) };
    let slipped = line(&limited(&reply(0)), LineFormat::Text);
    assert!(slipped.contains(" rcode=NOERROR flags=aa,rd,ra,limited size=12 "), "{slipped}");
    let dropped = line(&limited(&Answer::Silence), LineFormat::Text);
    assert!(dropped.contains(" rcode=- flags=limited size=0 "), "{dropped}");
}

/// Logs a query for `name`, and waits until the line is written.
fn write_and_wait(queue: &SampleQueue<LogEntry>, counts: &QueueCounts, name: &[u8]) {
    let before = counts.written();
    queue.offer(LogEntry::OCTETS, || entry(name, &reply(0)));
    let deadline = Instant::now() + Duration::from_secs(30);
    while counts.written() == before {
        assert!(Instant::now() < deadline && counts.dropped() == 0, "{counts:?}");
        std::thread::yield_now();
    }
}

#[test]
fn a_rotated_file_is_reopened() {
    let directory = tempfile::tempdir().expect("a directory");
    let (path, renamed) = (directory.path().join("queries"), directory.path().join("queries.1"));
    fs::write(&path, "before\n").expect("written");
    let log = QueryLog { sample: NonZeroU32::MIN, file: Some(path.clone()), format: LineFormat::Text };
    let counts = Arc::default();
    let queue = start(&log, &counts).expect("the file is opened");

    write_and_wait(&queue, &counts, b"\x03one\x00");
    fs::rename(&path, &renamed).expect("renamed");
    queue.reopen();
    write_and_wait(&queue, &counts, b"\x03two\x00");
    fs::remove_file(&path).expect("removed");
    queue.reopen();
    write_and_wait(&queue, &counts, b"\x05three\x00");

    let old = fs::read_to_string(&renamed).expect("the old file");
    assert!(old.starts_with("before\n") && old.contains("name=one.") && !old.contains("name=two."), "{old}");
    let new = fs::read_to_string(&path).expect("the new file");
    assert!(new.contains("name=three.") && new.lines().count() == 1, "{new}");
}

#[test]
fn an_unopenable_file_is_an_error_and_a_full_disk_drops_lines() {
    let directory = tempfile::tempdir().expect("a directory");
    let log = |file: PathBuf| QueryLog { sample: NonZeroU32::MIN, file: Some(file), format: LineFormat::Text };
    let counts = Arc::default();
    let refused = start(&log(directory.path().join("missing/queries")), &counts).expect_err("no such directory");
    assert!(refused.to_string().ends_with("queries cannot be opened for the query log"), "{refused}");

    let queue = start(&log("/dev/full".into()), &counts).expect("it opens");
    let end = queue.end();
    for _ in 0..3 {
        queue.offer(LogEntry::OCTETS, || entry(b"\x00", &reply(0)));
    }
    drop(queue);
    end.wait_until(Instant::now() + Duration::from_secs(30));
    assert_eq!((counts.written(), counts.dropped()), (0, 3));
}
