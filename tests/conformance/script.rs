//! Parses the case files.
//!
//! ```text
//! # A comment.
//! === Title: a sentence about behaviour
//! > RFC 1035 section 4.1.1: "The text that requires the behaviour."
//! ask www.plain.test A +rd +edns          a query with its options
//! rcode NOERROR                           required; `silence` means no response; `NOERROR|REFUSED` accepts either
//! flags aa tc?                            except QR and RD; `?` marks an optional flag; `any`; the default is none
//! answer in order                         no mode, `in order`, `some`, `at most`, `any`, `count N` or `transfer`
//!     www.plain.test. 300 A 192.0.2.1     class IN is omitted; `<word>` matches any one word
//! option NSID 636f                        `any`, `maybe`, `octets 16 32`, or hexadecimal digits
//! or                                      starts another acceptable response
//! rcode REFUSED
//! tsig none                               no TSIG record; or a TSIG error followed by `signed` or `unsigned`
//! deviates nsd, knot: why                 these servers respond differently; mcdns may deviate only from a SHOULD
//! differs: why mcdns differs from all reference servers
//! ```
//!
//! Anything that a case does not list must be absent from the response: by default, sections are empty and there are no
//! EDNS options. The response must use EDNS if and only if the query did, and must echo the RD flag and the exact
//! question section. A second `ask` starts the next step of the case. `and` sends another query on the same connection
//! without waiting for the previous response.

use std::fmt;

use anyhow::{Context, bail};
use data_encoding::HEXLOWER_PERMISSIVE;

use crate::{
    draft::Draft,
    question::{known, question, raw},
    words::{self, OPTIONS, RCODES},
};

/// TSIG error codes. Some of these numbers have a different meaning as RCODEs (RFC 8945 section 3).
const TSIG_ERRORS: words::Words = &[("NOERROR", 0), ("BADSIG", 16), ("BADKEY", 17), ("BADTIME", 18), ("BADTRUNC", 22)];

/// A name server implementation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Who {
    /// This project's own server.
    Mcdns,
    /// NSD.
    Nsd,
    /// Knot DNS.
    Knot,
    /// BIND 9.
    Bind,
}

/// A conformance test case.
#[derive(Debug, Clone)]
pub struct Case {
    /// The name of the case file.
    pub file: &'static str,
    /// The line on which the case starts.
    pub line: usize,
    /// A sentence that describes the behaviour.
    pub title: String,
    /// The RFC text that requires the behaviour, with the RFC and section numbers.
    pub quotation: String,
    /// The steps, in the order in which they run.
    pub steps: Vec<Step>,
    /// The servers that are known to deviate, with the reason.
    pub deviations: Vec<(Vec<Who>, String)>,
    /// Why mcdns differs from all reference servers.
    pub differs: Option<String>,
}

/// One query, or several that are sent together, and the acceptable responses.
#[derive(Debug, Clone)]
pub struct Step {
    /// The line on which the step starts.
    pub line: usize,
    /// The query lines from the case file.
    pub text: Vec<String>,
    /// The messages to send.
    pub drafts: Vec<Draft>,
    /// The transport for the messages.
    pub transport: Transport,
    /// The acceptable responses.
    pub expected: Vec<Expected>,
}

/// How messages are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    /// One UDP datagram for each message.
    Udp,
    /// One TCP connection for all messages of a step.
    Tcp {
        /// True to write one octet at a time.
        slowly: bool,
        /// True to close the client's side of the connection after sending.
        half_close: bool,
    },
    /// Raw bytes on a TCP connection, without the length prefix.
    Stream,
}

/// An acceptable response.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a line that a case may have or not")]
pub struct Expected {
    /// The lines from the case file that describe this response.
    pub text: Vec<String>,
    /// The acceptable RCODEs.
    pub rcodes: Vec<u16>,
    /// True if it is acceptable that the server does not respond.
    pub silence: bool,
    /// The expected flags, each with whether it is optional. `None` accepts any flags.
    pub flags: Option<Vec<(String, bool)>>,
    /// True if the question section is not checked.
    pub any_question: bool,
    /// The answer, authority and additional sections.
    pub sections: [Section; 3],
    /// True if the OPT record is optional.
    pub any_edns: bool,
    /// The expected DO bit. `None` accepts either value.
    pub dnssec_ok: Option<bool>,
    /// The EDNS options that the response must or may have.
    pub options: Vec<(u16, OptionTest)>,
    /// The maximum length of the message, in octets.
    pub size: Option<usize>,
    /// True if records are compared case-sensitively.
    pub exact: bool,
    /// The expected TSIG record. With `None`, the response must be signed if and only if the query was.
    pub tsig: Option<TsigTest>,
}

/// The expected contents of a section.
#[derive(Debug, Clone, Default)]
pub struct Section {
    /// How the records are compared.
    pub mode: Mode,
    /// The expected records.
    pub records: Vec<String>,
}

/// How the records of a section are compared.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Mode {
    /// The section has exactly the listed records, in any order.
    #[default]
    Exactly,
    /// The section has exactly the listed records, in the listed order.
    InOrder,
    /// The section has at least the listed records.
    Some,
    /// The section has no records other than the listed ones.
    AtMost,
    /// The section is not checked.
    Any,
    /// The section has this number of records.
    Count(usize),
    /// The section has exactly the listed records. Only the first and the last have a fixed position (RFC 5936 section
    /// 2.2).
    Transfer,
}

/// The expectation for an EDNS option.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OptionTest {
    /// The option must be present, with any data.
    Any,
    /// The option may be present.
    Maybe,
    /// The length of the option's data must be in this inclusive range.
    Octets(usize, usize),
    /// The option's data must start with these octets.
    Starts(Vec<u8>),
}

/// The expectation for the TSIG record of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TsigTest {
    /// The response must have no TSIG record.
    Absent,
    /// The response must have a TSIG record.
    Present {
        /// The expected TSIG error code.
        error: u16,
        /// True if the MAC must be valid, false if it must be empty.
        signed: bool,
    },
}

impl Case {
    /// Returns the file and line of the case, such as `rfc1035.txt:12`.
    pub fn place(&self) -> String {
        format!("{}:{}", self.file, self.line)
    }

    /// Returns the reason why a server deviates from this case, if it is known to.
    pub fn deviation(&self, who: Who) -> Option<&str> {
        self.deviations.iter().find(|(whose, _)| whose.contains(&who)).map(|(_, reason)| reason.as_str())
    }
}

/// Parses all cases of a file.
///
/// # Errors
/// Fails if a case is invalid. The error names the line.
pub fn read(file: &'static str, text: &str) -> anyhow::Result<Vec<Case>> {
    let mut reader = Reader { file, cases: Vec::new(), open: Open::Nothing };
    for (index, line) in text.lines().enumerate() {
        reader.line(index + 1, line).with_context(|| format!("line {}: {line}", index + 1))?;
    }
    for case in &reader.cases {
        case.check().with_context(|| format!("line {}: {}", case.line, case.title))?;
    }
    Ok(reader.cases)
}

impl Case {
    fn check(&self) -> anyhow::Result<()> {
        if self.quotation.is_empty() || self.steps.is_empty() {
            bail!("a case needs a sentence of an RFC and a question");
        }
        for step in &self.steps {
            if step.expected.iter().any(|expected| expected.rcodes.is_empty() && !expected.silence) {
                bail!("line {}: no `rcode`", step.line);
            }
        }
        let deviates = |who| self.deviation(who).is_some();
        if deviates(Who::Mcdns) && !self.quotation.contains("SHOULD") {
            bail!("mcdns does what it must; it deviates from what it SHOULD at most");
        }
        if [Who::Nsd, Who::Knot, Who::Bind].into_iter().all(deviates) != self.differs.is_some() {
            bail!("`differs` is for cases that every control deviates from, and needed there");
        }
        Ok(())
    }
}

/// The item that an indented line continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Open {
    Nothing,
    Octets,
    Section(usize),
    Deviation,
    Differs,
}

struct Reader {
    file: &'static str,
    cases: Vec<Case>,
    open: Open,
}

impl Reader {
    fn line(&mut self, number: usize, line: &str) -> anyhow::Result<()> {
        let content = line.trim();
        if content.is_empty() || content.starts_with('#') {
            self.open = Open::Nothing;
            return Ok(());
        }
        if let Some(title) = line.strip_prefix("=== ") {
            self.cases.push(Case {
                file: self.file,
                line: number,
                title: title.to_owned(),
                quotation: String::new(),
                steps: Vec::new(),
                deviations: Vec::new(),
                differs: None,
            });
            return Ok(());
        }
        let case = self.cases.last_mut().context("no case has begun")?;
        if let Some(quotation) = line.strip_prefix("> ") {
            if !case.quotation.is_empty() {
                case.quotation.push(' ');
            }
            case.quotation.push_str(quotation);
            return Ok(());
        }
        if line.starts_with(' ') {
            return go_on(case, self.open, content);
        }
        self.open = begin(case, number, content)?;
        Ok(())
    }
}

fn go_on(case: &mut Case, open: Open, content: &str) -> anyhow::Result<()> {
    match open {
        Open::Nothing => bail!("an indented line that belongs to nothing"),
        Open::Deviation => {
            let (_, reason) = case.deviations.last_mut().context("no deviation")?;
            reason.push(' ');
            reason.push_str(content);
        }
        Open::Differs => {
            let reason = case.differs.as_mut().context("no reason")?;
            reason.push(' ');
            reason.push_str(content);
        }
        Open::Octets => {
            let step = case.steps.last_mut().context("no step")?;
            step.text.push(format!("    {content}"));
            let Some(Draft::Raw(octets)) = step.drafts.last_mut() else { bail!("no octets") };
            octets.extend(raw(content)?);
        }
        Open::Section(index) => {
            let expected = case.steps.last_mut().and_then(|step| step.expected.last_mut()).context("no answer")?;
            expected.text.push(format!("    {content}"));
            expected.sections[index].records.push(content.split_whitespace().collect::<Vec<_>>().join(" "));
        }
    }
    Ok(())
}

fn begin(case: &mut Case, number: usize, content: &str) -> anyhow::Result<Open> {
    let (word, rest) = content.split_once(' ').unwrap_or((content, ""));
    match word {
        "ask" => {
            let mut transport = Transport::Udp;
            let query = question(rest, &mut transport)?;
            case.steps.push(Step::new(number, content, Draft::Query(Box::new(query)), transport));
            Ok(Open::Nothing)
        }
        "and" => {
            let step = case.steps.last_mut().context("`and` needs an `ask` before it")?;
            let query = question(rest, &mut step.transport)?;
            step.drafts.push(Draft::Query(Box::new(query)));
            step.text.push(content.to_owned());
            Ok(Open::Nothing)
        }
        "send" => {
            let transport = match rest {
                "udp" => Transport::Udp,
                "tcp" => Transport::Tcp { slowly: false, half_close: false },
                "stream" => Transport::Stream,
                other => bail!("`{other}` is not udp, tcp or stream"),
            };
            case.steps.push(Step::new(number, content, Draft::Raw(Vec::new()), transport));
            if let Some(expected) = case.steps.last_mut().and_then(|step| step.expected.last_mut()) {
                expected.any_question = true;
                expected.any_edns = true;
            }
            Ok(Open::Octets)
        }
        "deviates" => {
            let (who, reason) = rest.split_once(": ").context("`deviates WHO, WHO: reason`")?;
            let who = who.split(", ").map(Who::read).collect::<anyhow::Result<_>>()?;
            case.deviations.push((who, reason.to_owned()));
            Ok(Open::Deviation)
        }
        "differs:" => {
            case.differs = Some(rest.to_owned());
            Ok(Open::Differs)
        }
        "or" => {
            let step = case.steps.last_mut().context("`or` needs an answer before it")?;
            let raw = matches!(step.drafts.first(), Some(Draft::Raw(_)));
            step.expected.push(Expected {
                flags: Some(Vec::new()),
                any_question: raw,
                any_edns: raw,
                ..Expected::default()
            });
            Ok(Open::Nothing)
        }
        _ => {
            let expected = case.steps.last_mut().and_then(|step| step.expected.last_mut());
            let expected = expected.context("no question before the answer")?;
            expected.text.push(content.to_owned());
            expected.line(word, rest)
        }
    }
}

impl Expected {
    fn line(&mut self, word: &str, rest: &str) -> anyhow::Result<Open> {
        match word {
            "rcode" => {
                for rcode in rest.split('|') {
                    match rcode {
                        "silence" => self.silence = true,
                        _ => self.rcodes.push(known(RCODES, "RCODE", rcode)?),
                    }
                }
            }
            "flags" => {
                self.flags = (rest != "any").then(|| {
                    let flags = rest.split_whitespace();
                    flags.map(|flag| (flag.trim_end_matches('?').to_owned(), flag.ends_with('?'))).collect()
                });
            }
            "question" => self.any_question = rest == "any",
            "answer" | "authority" | "additional" => {
                let index = ["answer", "authority", "additional"].iter().position(|name| *name == word);
                let index = index.context("no section")?;
                self.sections[index].mode = match rest.split_once(' ') {
                    Some(("count", number)) => Mode::Count(number.parse()?),
                    _ => match rest {
                        "" => Mode::Exactly,
                        "in order" => Mode::InOrder,
                        "some" => Mode::Some,
                        "at most" => Mode::AtMost,
                        "any" => Mode::Any,
                        "transfer" => Mode::Transfer,
                        other => bail!("`{other}` is no way to compare"),
                    },
                };
                return Ok(Open::Section(index));
            }
            "edns" => match rest {
                "any" => self.any_edns = true,
                "do" => self.dnssec_ok = Some(true),
                "no do" => self.dnssec_ok = Some(false),
                other => bail!("`{other}` is nothing about EDNS"),
            },
            "option" => {
                let (option, test) = rest.split_once(' ').context("`option NAME test`")?;
                let words: Vec<&str> = test.split(' ').collect();
                let test = match words.as_slice() {
                    ["any"] => OptionTest::Any,
                    ["maybe"] => OptionTest::Maybe,
                    ["octets", from, to] => OptionTest::Octets(from.parse()?, to.parse()?),
                    [digits] => OptionTest::Starts(HEXLOWER_PERMISSIVE.decode(digits.as_bytes())?),
                    _ => bail!("`{test}` is nothing about an option"),
                };
                self.options.push((known(OPTIONS, "", option)?, test));
            }
            "size" => self.size = Some(rest.parse()?),
            "exact" => self.exact = true,
            "tsig" if rest == "none" => self.tsig = Some(TsigTest::Absent),
            "tsig" => {
                let (error, signed) = rest.split_once(' ').context("`tsig ERROR signed` or `tsig ERROR unsigned`")?;
                self.tsig =
                    Some(TsigTest::Present { error: known(TSIG_ERRORS, "", error)?, signed: signed == "signed" });
            }
            other => bail!("`{other}` is nothing that a case can say"),
        }
        Ok(Open::Nothing)
    }
}

impl Step {
    fn new(line: usize, text: &str, draft: Draft, transport: Transport) -> Self {
        let expected = Expected { flags: Some(Vec::new()), ..Expected::default() };
        Self { line, text: vec![text.to_owned()], drafts: vec![draft], transport, expected: vec![expected] }
    }
}

impl Who {
    fn read(text: &str) -> anyhow::Result<Self> {
        Ok(match text {
            "mcdns" => Self::Mcdns,
            "nsd" => Self::Nsd,
            "knot" => Self::Knot,
            "bind" => Self::Bind,
            other => bail!("`{other}` is no server of these tests"),
        })
    }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Mcdns => "mcdns",
            Self::Nsd => "NSD",
            Self::Knot => "Knot",
            Self::Bind => "BIND",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CASE: &str = "=== A title\n> RFC 1 section 2: \"A sentence.\"\nask a.test A +rd +edns +tcp\nrcode NOERROR|silence\n\
                        flags aa tc?\nanswer in order\n    a.test.  1 A  192.0.2.1\nor\nrcode REFUSED\n";

    fn refused(text: &str) -> String {
        read("x.txt", text).map_or_else(|error| format!("{error:#}"), |_| String::new())
    }

    #[test]
    fn a_case_is_read_as_it_is_written() {
        let cases = read("x.txt", CASE).expect("a case");
        let [case] = cases.as_slice() else { panic!("{cases:?}") };
        assert_eq!((case.title.as_str(), case.place().as_str()), ("A title", "x.txt:1"));
        let step = &case.steps[0];
        assert_eq!(step.transport, Transport::Tcp { slowly: false, half_close: false });
        let [first, second] = step.expected.as_slice() else { panic!("{step:?}") };
        assert!(first.silence && first.rcodes == [0] && second.rcodes == [5]);
        assert_eq!(first.flags, Some(vec![("aa".to_owned(), false), ("tc".to_owned(), true)]));
        assert_eq!(
            (first.sections[0].mode, first.sections[0].records[0].as_str()),
            (Mode::InOrder, "a.test. 1 A 192.0.2.1")
        );
    }

    #[test]
    fn what_a_case_cannot_say_is_refused_with_its_line() {
        assert!(
            refused(&CASE.replace("flags", "flog")).starts_with("line 5: "),
            "{}",
            refused(&CASE.replace("flags", "flog"))
        );
        assert!(refused(&CASE.replace("+rd", "+rx")).contains("+rx"));
        assert!(refused(&CASE.replace("rcode REFUSED", "")).contains("no `rcode`"));
        assert!(refused(&CASE.replace("> RFC", "# RFC")).contains("a sentence of an RFC"));
    }

    #[test]
    fn mcdns_deviates_from_no_more_than_a_should() {
        let deviates = format!("{CASE}deviates mcdns: because\n");
        assert!(refused(&deviates).contains("SHOULD"));
        assert_eq!(refused(&deviates.replace("A sentence.", "It SHOULD.")), "");
    }

    #[test]
    fn a_case_that_all_controls_deviate_from_needs_a_reason() {
        let deviates = format!("{CASE}deviates nsd, knot: because\ndeviates bind: too\n");
        assert!(refused(&deviates).contains("`differs`"));
        assert_eq!(refused(&format!("{deviates}differs: it is better\n")), "");
        assert!(refused(&format!("{CASE}differs: it is better\n")).contains("`differs`"));
    }
}
