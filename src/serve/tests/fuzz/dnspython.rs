//! Checks that dnspython can parse the answers to fuzzed requests.

use std::{cell::RefCell, io::Write as _, panic::AssertUnwindSafe, path::Path, process::Command};

use bolero::produce;
use fuzzing::check;
use support::process::run;

use crate::fuzz::{exchange::Exchange, fixture::Fixture, harness::respond, invariants, strict};

/// Debian's Python, which has Debian's dnspython; elsewhere the one in PATH.
const DEBIAN_PYTHON: &str = "/usr/bin/python3";
/// Reads one message per line, strictly, and reports those that it rejects.
const SCRIPT: &str = "
import sys, dns.message, dns.rcode, dns.flags
count = 0
for line in sys.stdin:
    rcode, wire = line.split()
    try:
        message = dns.message.from_wire(bytes.fromhex(wire), ignore_trailing=False, raise_on_truncation=False)
        assert message.flags & dns.flags.QR, 'no answer'
        assert message.rcode() == int(rcode), 'RCODE %d' % message.rcode()
        message.to_text()
    except Exception as error:
        print(type(error).__name__, error, wire)
        sys.exit(1)
    count += 1
print('read', count)
";

#[test]
fn dnspython_reads_every_answer() {
    let fixture = Fixture::new();
    let responders = fixture.responders();
    let answers = RefCell::new(Vec::new());
    let mut all = AssertUnwindSafe((fixture, responders, &answers));
    check!(3_000, produce::<Exchange>(), |exchange| {
        let (fixture, responders, answers) = &mut *all;
        let Some(reply) = respond(fixture, responders, exchange) else { return };
        let read = strict::read(reply.octets).expect("a well-formed answer");
        // Skip the answers that dnspython cannot parse: signed messages, for which it needs the request's MAC;
        // unassigned opcodes; and UPDATE responses, whose echoed question may not be a valid zone section (RFC 2136
        // section 2.3).
        let is_known = matches!(reply.octets[2] >> 3 & 15, 0 | 1 | 2 | 4);
        if !read.tsig && is_known && !invariants::has_subnet_without_family(reply.octets, &read) {
            answers.borrow_mut().push((reply.rcode, reply.octets.to_vec()));
        }
    });
    let answers = answers.into_inner();
    // When bolero only lists its targets or replays one input, there may be no answers to check.
    if fuzzing::is_driven() && answers.is_empty() {
        return;
    }
    let least = scale::cases(1_000) as usize;
    assert!(fuzzing::is_driven() || answers.len() >= least, "only {} requests were answered", answers.len());
    assert_eq!(read_by_dnspython(&answers), format!("read {}", answers.len()));
}

fn read_by_dnspython(answers: &[(u16, Vec<u8>)]) -> String {
    let python = if Path::new(DEBIAN_PYTHON).exists() { DEBIAN_PYTHON } else { "python3" };
    let mut input = tempfile::NamedTempFile::new().expect("a file");
    for (rcode, octets) in answers {
        writeln!(input, "{rcode} {}", data_encoding::HEXLOWER.encode(octets)).expect("written");
    }
    let output = run(Command::new(python).args(["-c", SCRIPT]).stdin(input.reopen().expect("a file")));
    output.expect_code(0).stdout.trim().to_owned()
}
