//! Formats a query log entry as text or JSON.

use std::{fmt::Write as _, io::Write as _};

use jiff::Timestamp;
use mcdns_dns::RecordType;

use super::{Answered, LineFormat, LogEntry};
use crate::{rcode::rcode_name, request::HEADER};

/// Bits of the flags of a message with their names (RFC 1035 section 4.1.1, RFC 4035 section 3), except QR and Z.
const FLAGS: [(u16, &str); 6] =
    [(0x0400, "aa"), (0x0200, "tc"), (0x0100, "rd"), (0x0080, "ra"), (0x0020, "ad"), (0x0010, "cd")];

/// Appears among the flags if rate limiting has changed or dropped the answer; no message flag has this name.
const LIMITED: &str = "limited";

/// The fields of a line, as text; `-` for missing ones.
#[derive(Debug)]
struct Line {
    time: String,
    client: String,
    transport: &'static str,
    name: String,
    class: String,
    record_type: String,
    rcode: String,
    flags: String,
    size: usize,
    microseconds: u128,
}

/// Appends the line of a query, including the line feed.
pub(super) fn append(entry: &LogEntry, format: LineFormat, out: &mut Vec<u8>) {
    let Line { time, client, transport, name, class, record_type, rcode, flags, size, microseconds } = Line::of(entry);
    let written = match format {
        LineFormat::Text => writeln!(
            out,
            "{time} client={client} transport={transport} name={name} class={class} type={record_type} rcode={rcode} \
             flags={flags} size={size} microseconds={microseconds}"
        ),
        LineFormat::Json => {
            // The backslash is the only character in these texts that JSON needs escaped: quotation marks are already
            // escaped for DNS.
            let name = name.replace('\\', "\\\\");
            writeln!(
                out,
                "{{\"time\":\"{time}\",\"client\":\"{client}\",\"transport\":\"{transport}\",\"name\":\"{name}\",\
                 \"class\":\"{class}\",\"type\":\"{record_type}\",\"rcode\":\"{rcode}\",\"flags\":\"{flags}\",\
                 \"size\":{size},\"microseconds\":{microseconds}}}"
            )
        }
    };
    // Writing to a vector cannot fail.
    let _ = written;
}

/// Writes the line to the program's own log.
pub(super) fn trace(entry: &LogEntry) {
    let Line { client, transport, name, class, record_type, rcode, flags, size, microseconds, .. } = Line::of(entry);
    let microseconds = u64::try_from(microseconds).unwrap_or(u64::MAX);
    tracing::info!(
        target: "mcdns::queries",
        client, transport, name, class, r#type = record_type, rcode, flags, size, microseconds,
        "query"
    );
}

impl Line {
    fn of(entry: &LogEntry) -> Self {
        let time = Timestamp::try_from(entry.received);
        let time = time.map_or_else(|_| "-".to_owned(), |time| format!("{time:.6}"));
        let nothing = || "-".to_owned();
        let [name, class, record_type] = question(&entry.question).unwrap_or_else(|| [nothing(), nothing(), nothing()]);
        let (rcode, mut flags, size) = match entry.answered {
            Answered::Nothing => (nothing(), nothing(), 0),
            Answered::Transfer => ("NOERROR".to_owned(), "aa".to_owned(), 0),
            Answered::Message { rcode, flags, size } => (rcode_name(rcode).into_owned(), flag_names(flags), size),
        };
        if entry.limited {
            flags = if flags == "-" { LIMITED.to_owned() } else { flags + "," + LIMITED };
        }
        Self {
            time,
            client: entry.client.address.to_string(),
            transport: entry.client.transport.name(),
            name,
            class,
            record_type,
            rcode,
            flags,
            size,
            microseconds: entry.took.as_micros(),
        }
    }
}

/// Name, class and type of the first question, if it can be read completely.
fn question(request: &[u8]) -> Option<[String; 3]> {
    let mut at = HEADER;
    let mut name = String::new();
    loop {
        let length = usize::from(*request.get(at)?);
        at += 1;
        if length == 0 {
            break;
        }
        // A larger value is invalid: the first name of a message cannot contain a compression pointer.
        if length > 63 {
            return None;
        }
        escape(request.get(at..at + length)?, &mut name);
        name.push('.');
        at += length;
    }
    if name.is_empty() {
        name.push('.');
    }
    let &[type_high, type_low, class_high, class_low] = request.get(at..at + 4)? else { return None };
    let record_type = RecordType(u16::from_be_bytes([type_high, type_low]));
    Some([name, class_name(u16::from_be_bytes([class_high, class_low])), record_type.to_string()])
}

/// A label in presentation format (RFC 1035 section 5.1), in printable ASCII without spaces.
fn escape(label: &[u8], out: &mut String) {
    for &octet in label {
        match octet {
            b'.' | b'\\' | b'"' | b'(' | b')' | b';' | b'@' | b'$' => {
                // A quotation mark is written as its number, so that it needs no escaping in a JSON string.
                if octet == b'"' {
                    out.push_str("\\034");
                } else {
                    out.push('\\');
                    out.push(char::from(octet));
                }
            }
            b'!'..=b'~' => out.push(char::from(octet)),
            // Writing to a string cannot fail.
            _ => _ = write!(out, "\\{octet:03}"),
        }
    }
}

/// Mnemonics of RFC 6895 section 3.2, otherwise as in RFC 3597 section 5.
fn class_name(class: u16) -> String {
    match class {
        1 => "IN".to_owned(),
        3 => "CH".to_owned(),
        4 => "HS".to_owned(),
        254 => "NONE".to_owned(),
        255 => "ANY".to_owned(),
        other => format!("CLASS{other}"),
    }
}

fn flag_names(flags: [u8; 2]) -> String {
    let set = u16::from_be_bytes(flags);
    let names: Vec<&str> = FLAGS.iter().filter(|(bit, _)| set & bit != 0).map(|(_, name)| *name).collect();
    if names.is_empty() { "-".to_owned() } else { names.join(",") }
}
