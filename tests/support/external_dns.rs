//! Runs the real external-dns with endpoints that a test supplies.
//!
//! Its `connector` source reads endpoints from a TCP server, here [`Connector`]. The encoding is Go's gob
//! (<https://pkg.go.dev/encoding/gob>): the type definitions, recorded from a Go program, followed by one value.

use std::{
    io::Write as _,
    net::{SocketAddr, TcpListener},
    path::PathBuf,
    process::{Command, Stdio},
    thread,
};

/// The gob type definitions of `[]*Endpoint`: `DNSName`, `Targets`, `RecordType`, `SetIdentifier`, `RecordTTL`,
/// `Labels`, and `ProviderSpecific`, a list of `Name` and `Value`.
const TYPES: &str = "0dff89020102ff8a0001ff800000757f030102ff800001070107444e534e616d65010c0001075461726765747301ff820001\
    0a5265636f726454797065010c00010d5365744964656e746966696572010c0001095265636f726454544c01040001064c61\
    62656c7301ff8400011050726f7669646572537065636966696301ff8800000015ff81020101075461726765747301ff8200\
    010c000016ff83040101064c6162656c7301ff8400010c010c00001fff870201011050726f76696465725370656369666963\
    01ff880001ff86000039ff850301011850726f7669646572537065636966696350726f706572747901ff8600010201044e61\
    6d65010c00010556616c7565010c000000";

/// The start of the value: the type ID of `[]*Endpoint`, and the zero byte that precedes a non-struct value.
const VALUE_HEADER: [u8; 3] = [0xff, 0x8a, 0x00];

/// An RRset for external-dns to publish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The DNS name in presentation format.
    pub name: String,
    /// The record type, such as `AAAA`.
    pub kind: String,
    /// In seconds; 0 for none.
    pub ttl: u32,
    /// The value of each record.
    pub targets: Vec<String>,
    /// Distinguishes sets with the same name and type. Empty for a simple set.
    pub set_identifier: String,
    /// The source object for the ownership record, such as `ingress/default/www`. May be empty.
    pub resource: String,
    /// Provider-specific properties, such as `aws/weight` with the value `10`.
    pub properties: Vec<(String, String)>,
}

/// A TCP server that sends the endpoints to every client.
#[derive(Debug, Clone, Copy)]
pub struct Connector {
    address: SocketAddr,
}

/// The result of a run of external-dns.
#[derive(Debug)]
pub struct Finished {
    /// The exit code, or `None` if a signal ended the process.
    pub code: Option<i32>,
    /// Its log.
    pub log: String,
}

impl Endpoint {
    /// A simple endpoint, without a set identifier or properties.
    pub fn new(name: &str, kind: &str, ttl: u32, targets: &[&str]) -> Self {
        Self {
            name: name.to_owned(),
            kind: kind.to_owned(),
            ttl,
            targets: targets.iter().map(|&target| target.to_owned()).collect(),
            set_identifier: String::new(),
            resource: String::new(),
            properties: Vec::new(),
        }
    }

    /// Parses `name TTL type target...`. The TTL may be `-` for none. Targets cannot contain spaces.
    ///
    /// # Panics
    ///
    /// If the line is malformed.
    pub fn parse(line: &str) -> Self {
        let words: Vec<&str> = line.split_whitespace().collect();
        let ([name, ttl, kind], targets) = words.split_first_chunk().expect("a name, a TTL and a type");
        let ttl = if *ttl == "-" { 0 } else { ttl.parse().expect("a TTL") };
        Self::new(name, kind, ttl, targets)
    }

    /// Adds a set identifier and a routing property such as `aws/weight`.
    #[must_use]
    pub fn routed(mut self, set_identifier: &str, property: &str, value: &str) -> Self {
        set_identifier.clone_into(&mut self.set_identifier);
        self.properties.push((property.to_owned(), value.to_owned()));
        self
    }

    /// Sets the source object.
    #[must_use]
    pub fn with_resource(mut self, resource: &str) -> Self {
        resource.clone_into(&mut self.resource);
        self
    }

    /// Encodes a gob struct: each non-empty field, preceded by the delta of its field number.
    fn encode(&self, into: &mut Vec<u8>) {
        let mut last = 0;
        let mut field = |number: u8, into: &mut Vec<u8>| {
            into.push(number - last);
            last = number;
        };
        field(1, into);
        string(&self.name, into);
        if !self.targets.is_empty() {
            field(2, into);
            unsigned(self.targets.len(), into);
            for target in &self.targets {
                string(target, into);
            }
        }
        field(3, into);
        string(&self.kind, into);
        if !self.set_identifier.is_empty() {
            field(4, into);
            string(&self.set_identifier, into);
        }
        if self.ttl > 0 {
            field(5, into);
            // The lowest bit is the sign.
            unsigned(2 * self.ttl as usize, into);
        }
        if !self.resource.is_empty() {
            field(6, into);
            unsigned(1, into);
            string("resource", into);
            string(&self.resource, into);
        }
        if !self.properties.is_empty() {
            field(7, into);
            unsigned(self.properties.len(), into);
            for (name, value) in &self.properties {
                into.push(1);
                string(name, into);
                into.push(1);
                string(value, into);
                into.push(0);
            }
        }
        into.push(0);
    }
}

impl Connector {
    /// Serves these endpoints until the process exits.
    ///
    /// # Panics
    ///
    /// If there is no port to listen on.
    pub fn start(endpoints: &[Endpoint]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        let message = message(endpoints);
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                // A client that disconnects early reports the error itself.
                let _ = stream.write_all(&message);
            }
        });
        Self { address }
    }

    /// A command with an empty environment that publishes these endpoints once. The caller adds the provider's flags.
    pub fn command(&self) -> Command {
        self.command_with_policy("sync")
    }

    /// Like `command`, with another `--policy`.
    pub fn command_with_policy(&self, policy: &str) -> Command {
        let mut command = command_with_policy(policy);
        command.args(["--source=connector", &format!("--connector-source-server={}", self.address)]);
        command
    }
}

/// A command with an empty environment that publishes once. The caller adds the source and the provider.
pub fn command() -> Command {
    command_with_policy("sync")
}

/// Like `command`, with another `--policy`.
pub fn command_with_policy(policy: &str) -> Command {
    let mut command = Command::new(program());
    command.env_clear().stdin(Stdio::null());
    command.args(["--once", "--log-level=debug", "--metrics-address=127.0.0.1:0"]);
    command.arg(format!("--policy={policy}"));
    command
}

/// Points a command at a fake [`Route53`](crate::route53::Route53).
pub fn with_route53(command: &mut Command, endpoint: &str) {
    command.arg("--provider=aws");
    command.envs([
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_REGION", "us-east-1"),
        ("AWS_ACCESS_KEY_ID", "AKIAIOSFODNN7EXAMPLE"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        // Ignore the developer's own AWS configuration.
        ("AWS_CONFIG_FILE", "/dev/null"),
        ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
    ]);
}

/// Runs a command to completion.
///
/// # Panics
///
/// If it cannot be started, or does not end in time.
#[track_caller]
pub fn finish(command: &mut Command) -> Finished {
    let finished = crate::process::run(command);
    Finished { code: finished.code, log: finished.stdout + &finished.stderr }
}

impl Finished {
    /// Asserts that the run succeeded.
    ///
    /// # Panics
    ///
    /// If the exit code is not 0.
    #[track_caller]
    #[allow(
        clippy::must_use_candidate,
        clippy::return_self_not_must_use,
        reason = "many callers need only the assertion"
    )]
    pub fn expect_success(self) -> Self {
        assert_eq!(self.code, Some(0), "{}", self.log);
        self
    }

    /// True if it found nothing to change.
    pub fn nothing_to_do(&self) -> bool {
        self.log.contains("All records are already up to date")
    }
}

/// The path of the external-dns binary.
///
/// # Panics
///
/// If it cannot be installed.
pub fn program() -> PathBuf {
    tools::EXTERNAL_DNS.path()
}

fn message(endpoints: &[Endpoint]) -> Vec<u8> {
    let mut message = octets(TYPES);
    let mut value = VALUE_HEADER.to_vec();
    unsigned(endpoints.len(), &mut value);
    for endpoint in endpoints {
        endpoint.encode(&mut value);
    }
    unsigned(value.len(), &mut message);
    message.extend(value);
    message
}

fn octets(hex: &str) -> Vec<u8> {
    let octet = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).expect("an octet");
    (0..hex.len()).step_by(2).map(octet).collect()
}

fn string(text: &str, into: &mut Vec<u8>) {
    unsigned(text.len(), into);
    into.extend(text.as_bytes());
}

/// Encodes a gob unsigned integer: one byte up to 127, otherwise the negated byte count and the big-endian bytes.
fn unsigned(number: usize, into: &mut Vec<u8>) {
    let octets = number.to_be_bytes();
    let octets: Vec<u8> = octets.into_iter().skip_while(|octet| *octet == 0).collect();
    match octets[..] {
        [] => into.push(0),
        [octet] if octet < 128 => into.push(octet),
        _ => {
            into.push(u8::try_from(octets.len()).expect("at most 8 bytes").wrapping_neg());
            into.extend(octets);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_encoded_as_go_encodes_them() {
        let endpoint = Endpoint::new("a.example", "A", 300, &["192.0.2.1"]).routed("s", "aws/weight", "10");
        let expected = "39ff8a00010109612e6578616d706c650101093139322e302e322e3101014101017301fe02580201010a6177732f77\
            656967687401023130 0000";
        let expected = octets(&format!("{TYPES}{}", expected.replace(' ', "")));
        assert_eq!(message(&[endpoint]), expected);
        assert_eq!(message(&[]), octets(&format!("{TYPES}04ff8a0000")));
    }
}
