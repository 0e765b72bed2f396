//! Reads a master file record by record.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{
    NameRef, OwnerName, RecordType, Ttl,
    lexer::{Lexer, LexerError, MAX_WORDS, Place, Word, is_class},
    rdata::{NameBuffer, period, read_into},
};
use mcdns_model::check::{Finding, FindingCode, LimitedFindings, said};

use super::{
    Record, Records,
    directives::Budget,
    mistakes::{is_ageing_mark, lacks_final_dot, unknown_type, with_invisible_cause},
    records::TooMany,
};

/// Longest word: the largest RDATA with each octet as `\DDD`.
const MAX_WORD: usize = 4 << 16;
/// Messages longer than this quote an oversized word, and are cut.
const MAX_MESSAGE: usize = 600;
/// Largest TTL (RFC 2181 section 8).
const MAX_TTL: u64 = 2_147_483_647;

/// The contents of a file that `$INCLUDE` names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Included {
    /// The file name as shown to users. It appears in findings, and detects a file that includes itself.
    pub file: Arc<str>,
    /// The text.
    pub text: String,
}

/// Loads another file for the caller: takes the name as written and the file that it is written in.
type Loader<'a> = dyn FnMut(&str, &Arc<str>) -> Result<Included, String> + 'a;

/// Reads `text`; relative names are below `origin` until an `$ORIGIN` says otherwise.
///
/// `include` opens what `$INCLUDE` names ([`refuse_includes`](super::refuse_includes) opens nothing). Records
/// come in the order of the text, findings too; a record with a finding of severity error is not among the
/// records. If `$INCLUDE` and `$GENERATE` exceed their limits, there are no records and one finding.
pub fn read(text: &str, file: &Arc<str>, origin: &OwnerName, include: &mut Loader<'_>) -> (Records, Vec<Finding>) {
    let mut reader = Reader::new(file, origin, include);
    reader.read_file(text, origin.clone(), Owner::None);
    match reader.refusal {
        Some(finding) => (Records::default(), vec![finding]),
        None => (reader.records, reader.findings.finish()),
    }
}

/// The apex, if the text states it: the owner of the first SOA, unless that depends on the origin given to [`read`].
pub fn stated_apex(text: &str, file: &Arc<str>, include: &mut Loader<'_>) -> Option<OwnerName> {
    let unknown = OwnerName::root().child(b"\0").ok()?;
    let mut reader = Reader { stops_at_soa: true, ..Reader::new(file, &unknown, include) };
    reader.read_file(text, unknown.clone(), Owner::None);
    if !reader.has_soa {
        return None;
    }
    let soa = reader.records.iter().next_back()?;
    Some(OwnerName::from(soa.owner)).filter(|apex| !apex.is_at_or_below(&unknown))
}

/// State that all files share.
pub(super) struct Reader<'r, 'i> {
    records: Records,
    pub(super) findings: LimitedFindings,
    /// `$TTL`, or the last field of an SOA that had no TTL.
    pub(super) default_ttl: Option<Ttl>,
    /// Last TTL that was written.
    last_ttl: Option<Ttl>,
    /// The owner of the first SOA, and the initial origin until then; without a final dot.
    pub(super) zone: String,
    pub(super) has_soa: bool,
    stops_at_soa: bool,
    /// The file being read, and the files that included it before it.
    pub(super) files: Vec<Arc<str>>,
    pub(super) budget: Budget,
    /// Why the whole text is refused.
    pub(super) refusal: Option<Finding>,
    /// The names that have a warning about a provider's comment.
    pub(super) commented: BTreeSet<OwnerName>,
    /// Reused for the data of every record.
    rdata: Vec<u8>,
    pub(super) include: &'r mut Loader<'i>,
}

/// State of one file.
pub(super) struct Scope<'a> {
    pub(super) file: Arc<str>,
    pub(super) origin: OwnerName,
    pub(super) owner: Owner,
    /// Line and column to report for everything in lines that a directive generated.
    pub(super) made_at: Option<(u32, u32)>,
    /// True for generated lines after the first, whose warnings would be the same.
    pub(super) is_repetition: bool,
    /// The comment of the record that is being read.
    pub(super) comment: &'a str,
    /// Reused for the fields of every record.
    pub(super) fields: Vec<&'a str>,
}

/// Owner of a line that starts with blanks.
#[expect(clippy::large_enum_variant, reason = "there is one, and it is never moved far")]
#[derive(Clone)]
pub(super) enum Owner {
    /// No record was read yet.
    None,
    /// The last owner name could not be read.
    Wrong,
    /// The last owner name.
    Known(NameBuffer),
}

/// The part of a record before its data.
struct Head {
    ttl: Option<Ttl>,
    record_type: RecordType,
    /// Index of the first word of the data.
    data_at: usize,
}

impl<'r, 'i> Reader<'r, 'i> {
    fn new(file: &Arc<str>, origin: &OwnerName, include: &'r mut Loader<'i>) -> Self {
        Self {
            records: Records::default(),
            findings: LimitedFindings::default(),
            default_ttl: None,
            last_ttl: None,
            zone: origin.to_string(),
            has_soa: false,
            stops_at_soa: false,
            files: vec![file.clone()],
            budget: Budget::default(),
            refusal: None,
            commented: BTreeSet::new(),
            rdata: Vec::with_capacity(512),
            include,
        }
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.refusal.is_some() || self.stops_at_soa && self.has_soa
    }

    pub(super) fn read_file(&mut self, text: &str, origin: OwnerName, owner: Owner) {
        let Some(file) = self.files.last().cloned() else { return };
        let mut scope =
            Scope { file, origin, owner, made_at: None, is_repetition: false, comment: "", fields: Vec::new() };
        self.budget.announce(text);
        let mut lexer = Lexer::new(text);
        let mut words = Vec::new();
        while !self.is_stopped() {
            match lexer.next_record(&mut words) {
                Ok(None) => return,
                Ok(Some(blank)) => {
                    scope.comment = lexer.comment();
                    let first = words[0];
                    let directive = !blank && !first.quoted && first.text.starts_with('$');
                    let read = if words.len() > MAX_WORDS || words.iter().any(|word| word.text.len() > MAX_WORD) {
                        scope.owner = Owner::Wrong;
                        let finding =
                            scope.finding(FindingCode::ZoneSyntax, first.place(), "the line is too long for a record");
                        Err(finding.help("check that this is a master file in text form").into())
                    } else if directive {
                        self.directive(&words, &mut scope)
                    } else {
                        self.record(&words, blank, &mut scope)
                    };
                    if let Err(finding) = read {
                        self.findings.push(with_invisible_cause(*finding, &words));
                    }
                }
                Err(error) => {
                    // The skipped text may have contained an owner name, so later lines cannot inherit the previous
                    // one.
                    scope.owner = Owner::Wrong;
                    self.findings.push(unlexed(&error, &scope));
                }
            }
        }
    }

    /// Reads one record. `blank` says that the line starts with a blank, and so inherits the previous owner name.
    ///
    /// The error is boxed to keep the result small, which makes valid records faster to read.
    pub(super) fn record<'a>(
        &mut self,
        words: &[Word<'a>],
        blank: bool,
        scope: &mut Scope<'a>,
    ) -> Result<(), Box<Finding>> {
        let first = words[0];
        if blank {
            let message = match &scope.owner {
                Owner::Known(_) => None,
                Owner::None => Some("the record has no owner name"),
                Owner::Wrong => Some("the record belongs to an owner name that could not be read"),
            };
            if let Some(message) = message {
                let finding = scope.finding(FindingCode::ZoneSyntax, first.place(), message);
                return Err(finding.help("a line that starts with a blank belongs to the owner name above it").into());
            }
        } else {
            scope.owner = Owner::Wrong;
            scope.owner = Owner::Known(scope.name_buffer(&first)?);
        }
        let head = self.head(words, usize::from(!blank), scope)?;
        scope.fields.clear();
        scope.fields.extend(words[head.data_at..].iter().map(Word::field));
        self.rdata.clear();
        if let Err(error) = read_into(head.record_type, &scope.fields, &scope.origin, &mut self.rdata) {
            let wrong =
                error.field().and_then(|field| words.get(head.data_at + field)).or(words.last()).unwrap_or(&first);
            let message = format!("{} data: {error}", head.record_type);
            let mut finding = scope.finding(FindingCode::ZoneRdata, wrong.place(), message);
            finding.help = error.suggestion().map(Into::into);
            return Err(finding.into());
        }
        let is_soa = head.record_type == RecordType::SOA;
        if is_soa && !blank && self.means_apex(&first, scope) {
            scope.owner = Owner::Known(scope.name_buffer(&first.as_origin())?);
        } else if !blank {
            self.check_name(&first, scope);
        }
        self.check_data(head.record_type, &words[head.data_at..], scope);
        if is_soa && self.default_ttl.or(self.last_ttl).is_none() {
            // As in BIND, the SOA minimum acts like `$TTL`. A value with the sign bit set is not a valid TTL (RFC 2181
            // section 8), and gives no default.
            let minimum = self.rdata.last_chunk().map(|octets| u32::from_be_bytes(*octets));
            self.default_ttl = minimum.filter(|&minimum| u64::from(minimum) <= MAX_TTL);
        }
        let ttl = head.ttl.or(self.default_ttl).or(self.last_ttl).ok_or_else(|| {
            scope
                .finding(
                    FindingCode::ZoneSyntax,
                    first.place(),
                    "the record has no TTL, and nothing before it gives one",
                )
                .help("write `$TTL 3600` at the top of the file")
        })?;
        let (line, column) = scope.position(first.place());
        // The owner is always known here: the other cases have returned an error above.
        let Owner::Known(owner) = &scope.owner else { return Ok(()) };
        let owner = NameRef::from_normal_wire(owner.as_wire());
        self.check_comment(owner, &first, scope);
        if words.last().is_some_and(|target| lacks_final_dot(head.record_type, target)) {
            self.records.mark_next_target_relative();
        }
        let rdata = self.rdata.as_slice();
        if is_soa && !self.has_soa {
            self.has_soa = true;
            self.zone = owner.to_string();
        }
        let record = Record { owner, ttl, record_type: head.record_type, rdata, line, column, file: &scope.file };
        self.records.push(record).map_err(|TooMany| {
            let message = "the zone has more than 4 GiB of names and data";
            scope.finding(FindingCode::ZoneSyntax, first.place(), message).help("split it into several zones").into()
        })
    }

    /// `[TTL] [class] type` in either order of the first two (RFC 1035 section 5.1).
    fn head(&mut self, words: &[Word<'_>], start: usize, scope: &Scope<'_>) -> Result<Head, Box<Finding>> {
        let mut ttl = None;
        let mut class = false;
        for (at, word) in words.iter().enumerate().skip(start) {
            if ttl.is_none()
                && word.text.starts_with(|first: char| first.is_ascii_digit())
                && let Some(seconds) = period(word.text)
            {
                ttl = Some(scope.ttl(word, seconds)?);
                self.last_ttl = ttl;
                continue;
            }
            if !class && is_class(word.text) {
                if !is_internet(word.text) {
                    let message = format!("the class is {}, and only IN is served", word.text.to_ascii_uppercase());
                    return Err(scope
                        .finding(FindingCode::ZoneSyntax, word.place(), message)
                        .help("write IN or nothing")
                        .into());
                }
                class = true;
                continue;
            }
            if is_ageing_mark(word.text) {
                continue;
            }
            let record_type: RecordType = word.text.parse().map_err(|_| {
                let (message, help) = unknown_type(word.text, words[0].text);
                scope.finding(FindingCode::ZoneSyntax, word.place(), message).help(help)
            })?;
            if record_type.is_meta() {
                let message = format!("{record_type} belongs in messages, not in zones");
                return Err(scope
                    .finding(FindingCode::ZoneSyntax, word.place(), message)
                    .help("remove the record")
                    .into());
            }
            return Ok(Head { ttl, record_type, data_at: at + 1 });
        }
        let last = words.last().map_or_else(|| words[0].place(), Word::place);
        Err(scope
            .finding(FindingCode::ZoneSyntax, last, "the record ends before its type")
            .help("a record is written `[owner] [TTL] [IN] type data`")
            .into())
    }
}

impl Scope<'_> {
    pub(super) fn position(&self, place: Place<'_>) -> (u32, u32) {
        self.made_at.unwrap_or_else(|| (place.line, place.column()))
    }

    pub(super) fn finding(&self, code: FindingCode, place: Place<'_>, message: impl Into<String>) -> Finding {
        let (line, column) = self.position(place);
        let message: String = message.into();
        Finding::new(code, if message.len() > MAX_MESSAGE { said(&message) } else { message })
            .at(&self.file, line, column)
    }

    pub(super) fn name(&self, word: &Word<'_>) -> Result<OwnerName, Box<Finding>> {
        Ok(NameRef::from_normal_wire(self.name_buffer(word)?.as_wire()).into())
    }

    fn name_buffer(&self, word: &Word<'_>) -> Result<NameBuffer, Box<Finding>> {
        NameBuffer::read(word.text, &self.origin).map_err(|error| {
            let message = format!("`{}` is not a valid domain name: {error}", word.text);
            Box::new(self.finding(FindingCode::ZoneSyntax, word.place(), message))
        })
    }

    pub(super) fn ttl(&self, word: &Word<'_>, seconds: u64) -> Result<Ttl, Box<Finding>> {
        match u32::try_from(seconds) {
            Ok(ttl) if seconds <= MAX_TTL => Ok(ttl),
            _ => {
                let message = format!("the TTL `{}` is above {MAX_TTL}", word.text);
                let finding = self.finding(FindingCode::TtlOutOfRange, word.place(), message);
                Err(Box::new(finding.help("write 0 to 2147483647 seconds (RFC 2181 section 8)")))
            }
        }
    }

    pub(super) fn nothing_more(&self, words: &[Word<'_>]) -> Result<(), Box<Finding>> {
        let Some(word) = words.first() else { return Ok(()) };
        let message = format!("`{}` is more than the directive takes", word.text);
        Err(self.finding(FindingCode::ZoneSyntax, word.place(), message).help("start a comment with `;`").into())
    }
}

fn is_internet(class: &str) -> bool {
    class.eq_ignore_ascii_case("IN") || class.eq_ignore_ascii_case("CLASS1")
}

pub(super) fn unlexed(error: &LexerError<'_>, scope: &Scope<'_>) -> Finding {
    scope.finding(FindingCode::ZoneSyntax, error.place, error.message).help(error.help)
}
