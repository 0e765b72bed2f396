//! DNS queries in the syntax of `dig`, and their responses as data.

use std::net::SocketAddr;

use super::{finish, has_tools, tool};

/// A reply as `dig` shows it. Records have single spaces between their fields: `owner ttl class type data`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Dig {
    /// RCODE.
    pub(crate) status: String,
    /// Flags: `qr aa rd`.
    pub(crate) flags: String,
    /// Largest reply over UDP that the server takes, where the reply has EDNS.
    pub(crate) udp_size: Option<u16>,
    /// The question as it came back.
    pub(crate) question: String,
    pub(crate) answer: Vec<String>,
    pub(crate) authority: Vec<String>,
    pub(crate) additional: Vec<String>,
    /// Length of the message.
    pub(crate) size: usize,
    /// The whole text.
    pub(crate) text: String,
}

impl Dig {
    /// Asks `question`, which is what stands on dig's command line behind the server: `name type +options`.
    /// Under `cargo test`, a built-in client takes the place of `dig`.
    #[track_caller]
    pub(crate) fn ask(server: SocketAddr, question: &str) -> Self {
        if !has_tools() {
            return Self::ask_built_in(server, question);
        }
        let mut dig = tool("dig");
        // -r: without the ~/.digrc of whoever runs the tests.
        dig.arg("-r").arg(format!("@{}", server.ip())).args(["-p", &server.port().to_string()]);
        dig.args(["+time=5", "+tries=2"]).args(question.split(' '));
        let mut finished = finish(&mut dig);
        // dig sets SO_REUSEPORT, so it can get the server's port as its own, and then receives its own query.
        if finished.stdout.contains("query response not set") {
            finished = finish(&mut dig);
        }
        assert_eq!(finished.code, Some(0), "dig {question}\n{}", finished.summary());
        Self::read(&finished.stdout)
    }

    /// Translates the options for the client of the conformance suite, which rejects unknown ones.
    #[track_caller]
    fn ask_built_in(server: SocketAddr, question: &str) -> Self {
        let (question, key) = question.split_once(" -y hmac-sha256:").unwrap_or((question, ""));
        let (options, mut words): (Vec<_>, Vec<_>) = question.split(' ').partition(|word| word.starts_with('+'));
        if words.len() == 1 {
            words.push("A");
        }
        words.extend(["+rd", "+edns"]);
        for option in &options {
            match *option {
                "+norecurse" => words.retain(|word| *word != "+rd"),
                "+noedns" => words.retain(|word| *word != "+edns"),
                "+dnssec" => words.push("+do"),
                "+edns=1" => words.push("+version=1"),
                "+ignore" | "+keepopen" | "+noednsnegotiation" => {}
                other => words.push(other),
            }
        }
        let key = key.split_once(':').map(|(name, secret)| format!(" +key={name} +secret={secret}"));
        let query = words.join(" ") + &key.unwrap_or_default();
        let mut reply = conformance::client::query(server, &query).expect(&query);
        if reply.flag_names().contains(&"tc") && !options.contains(&"+ignore") {
            reply = conformance::client::query(server, &format!("{query} +tcp")).expect(&query);
        }
        let text = reply.to_string();
        let line = |start: &str| spaced(text.lines().find_map(|line| line.strip_prefix(start)).unwrap_or_default());
        let [answer, authority, additional] =
            [0, 1, 2].map(|section| reply.section(section).iter().map(|record| with_class(record)).collect());
        Self {
            status: line("rcode "),
            flags: spaced(&format!("qr {}", line("flags "))),
            udp_size: reply.edns.map(|edns| edns.size),
            question: line("question "),
            answer,
            authority,
            additional,
            size: reply.length,
            text,
        }
    }

    /// Data of the answer section without CNAMEs, sorted.
    pub(crate) fn data(&self) -> Vec<String> {
        let fields = self.answer.iter().map(|record| record.splitn(5, ' ').collect::<Vec<_>>());
        let mut data: Vec<String> = fields
            .filter(|fields| fields[3] != "CNAME")
            .filter_map(|fields| fields.get(4).map(ToString::to_string))
            .collect();
        data.sort();
        data
    }

    /// The answer section with each RRset in a fixed order; the order of RRsets, as of a chain, stays.
    pub(crate) fn ordered(&self) -> Vec<String> {
        let owner_and_type = |record: &str| record.split(' ').step_by(3).take(2).map(str::to_owned).collect::<Vec<_>>();
        let mut groups: Vec<Vec<String>> = Vec::new();
        for record in &self.answer {
            match groups.last_mut() {
                Some(group) if owner_and_type(&group[0]) == owner_and_type(record) => group.push(record.clone()),
                _ => groups.push(vec![record.clone()]),
            }
        }
        for group in &mut groups {
            group.sort();
        }
        groups.concat()
    }

    /// True if the server says that it is the authority.
    pub(crate) fn is_authoritative(&self) -> bool {
        self.flags.split(' ').any(|flag| flag == "aa")
    }

    /// A negative answer has the SOA alone in the authority section, with the smaller of its TTL and its last field
    /// (RFC 2308 section 3), which is 30 in every zone of the tests.
    #[track_caller]
    pub(crate) fn assert_negative(&self, apex: &str) {
        let [soa] = self.authority.as_slice() else { panic!("no SOA alone in {}", self.text) };
        assert!(soa.starts_with(&format!("{apex}. 30 IN SOA ")) && soa.ends_with(" 30"), "{}", self.text);
        assert!(self.is_authoritative(), "{}", self.text);
    }

    fn read(text: &str) -> Self {
        let mut reply = Self { text: text.to_owned(), ..Self::default() };
        let mut section = "";
        for line in text.lines() {
            let after = |mark: &str| line.split_once(mark).map(|(_, rest)| rest);
            let word = |rest: &str| rest.split([',', ';']).next().unwrap_or_default().to_owned();
            if line.starts_with(";; ->>HEADER") {
                reply.status = after("status: ").map_or_default(word);
            } else if let Some(flags) = line.strip_prefix(";; flags: ") {
                reply.flags = word(flags);
            } else if line.starts_with("; EDNS:") {
                reply.udp_size = after("udp: ").and_then(|size| size.trim().parse().ok());
            } else if let Some(name) = line.strip_prefix(";; ").and_then(|rest| rest.strip_suffix(" SECTION:")) {
                section = name;
            } else if let Some(size) = line.strip_prefix(";; MSG SIZE  rcvd: ") {
                reply.size = size.parse().expect("a size");
            } else if line.is_empty() {
                section = "";
            } else if let Some(question) = line.strip_prefix(';').filter(|_| section == "QUESTION") {
                reply.question = spaced(question);
            } else if !line.starts_with(';') {
                match section {
                    "ANSWER" => reply.answer.push(spaced(line)),
                    "AUTHORITY" => reply.authority.push(spaced(line)),
                    "ADDITIONAL" => reply.additional.push(spaced(line)),
                    _ => {}
                }
            }
        }
        reply
    }
}

fn spaced(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The conformance suite omits the class IN.
fn with_class(record: &str) -> String {
    let mut fields: Vec<_> = record.split(' ').collect();
    if fields[2] != "CH" {
        fields.insert(2, "IN");
    }
    fields.join(" ")
}
