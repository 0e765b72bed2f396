//! Recognises lines that are probably not what their author meant, and the dialects of other name servers.

use mcdns_dns::{NameRef, RecordType, lexer::Word, rdata::with_punycode};
use mcdns_model::check::{Finding, FindingCode, Severity, mistakes::octal_wildcard};

use super::reader::{Reader, Scope};

const COMMENT_HELP: &str = "start a comment with `;`";
/// The start of an ANSI escape sequence.
const COLOUR_CODE: &str = "\u{1b}[";
const COLOUR_HELP: &str = "remove the terminal's colour codes from this line, or save the file again without colours";

/// Comments in which exports keep what a master file cannot express: their mark, what is lost, and the help.
const PROVIDER_COMMENTS: [(&str, &str, &str); 2] = [
    (
        "AWS routing=",
        "has Route 53 routing in a comment, so all its records are served, standbys too",
        "move the name to a TrafficPolicy or a DNSEndpoint, or delete the unwanted records and the comments",
    ),
    (
        "cf-proxied:true",
        "is proxied at Cloudflare, but here it reveals the origin and bypasses the proxy",
        "point it to the proxy, or delete the comment; also replace a TTL of 1, which means 300 at Cloudflare",
    ),
];

impl Reader<'_, '_> {
    /// Returns true, and warns, if `word` is the name of the zone without its final dot. Before the SOA, such a name
    /// can only mean the apex. Cloudflare exports its SOA in this form.
    pub(super) fn means_apex(&mut self, word: &Word<'_>, scope: &Scope<'_>) -> bool {
        let means_apex = !self.has_soa
            && !scope.origin.is_root()
            && word.text.eq_ignore_ascii_case(&self.zone)
            && scope.origin.to_string() == self.zone;
        if means_apex {
            let message = format!("`{}` has no final dot, and is read as the apex", word.text);
            self.warn(word, scope, message, format!("write `{}.`", word.text));
        }
        means_apex
    }

    /// Checks the names in valid record data. Targets are checked further once the whole zone is known.
    pub(super) fn check_data(&mut self, record_type: RecordType, data: &[Word<'_>], scope: &Scope<'_>) {
        match (record_type, data) {
            (RecordType::SOA, [primary, contact, ..]) => {
                self.check_name(primary, scope);
                self.check_name(contact, scope);
            }
            (RecordType::TXT, _) => self.check_quotes(data, scope),
            (_, [.., target]) if has_target(record_type) => self.check_characters(target, scope),
            _ => {}
        }
    }

    pub(super) fn check_name(&mut self, word: &Word<'_>, scope: &Scope<'_>) {
        let text = word.text;
        self.check_characters(word, scope);
        if is_foreign_comment(text) && !text.ends_with('.') {
            self.warn(word, scope, format!("`{text}` is read as a name"), COMMENT_HELP.to_owned());
        } else if let Some(name) = text.strip_suffix(".@") {
            let message = format!("`{text}` has the label `@`, which means the origin only when it stands alone");
            self.warn(word, scope, message, format!("write `{name}`"));
        } else if let Some(mistake) = octal_wildcard(text) {
            self.warn(word, scope, mistake.message, mistake.help.unwrap_or_default());
        } else if ends_with_name(text, &self.zone) && self.zone.contains('.') && !scope.origin.is_root() {
            let message = format!("`{text}` has no final dot, so it means {text}.{}", scope.origin);
            self.warn(word, scope, message, format!("write `{text}.`"));
        }
    }

    /// Warns once for each name whose comment has a provider's setting.
    pub(super) fn check_comment(&mut self, owner: NameRef<'_>, first: &Word<'_>, scope: &Scope<'_>) {
        if let Some((_, loss, help)) = PROVIDER_COMMENTS.into_iter().find(|(mark, ..)| scope.comment.contains(mark))
            && self.commented.insert(owner.into())
        {
            self.warn(first, scope, format!("{owner} {loss}"), help.to_owned());
        }
    }

    /// Warns of a TXT value, such as that of SPF or DMARC, that was pasted without plain quotes.
    fn check_quotes(&mut self, data: &[Word<'_>], scope: &Scope<'_>) {
        let Some(first) = data.first().filter(|first| !first.quoted) else { return };
        let effect = if first.text.starts_with(['\u{201c}', '\u{201e}']) {
            "its typographic quotes are part of the text"
        } else if !first.text.contains('=') {
            return;
        } else if scope.comment.contains('=') {
            "it ends at the first `;`"
        } else if data.len() > 1 && data.iter().all(|word| !word.quoted) {
            "its words are separate strings, which receivers join without blanks"
        } else {
            return;
        };
        let message = format!("the TXT value is not in plain quotes, so {effect}");
        self.warn(first, scope, message, "put the whole value between two `\"`".to_owned());
    }

    fn check_characters(&mut self, word: &Word<'_>, scope: &Scope<'_>) {
        if word.text.bytes().any(|octet| octet.is_ascii_control()) {
            let message = format!("`{}` has a control character", word.text);
            let help = if word.text.contains(COLOUR_CODE) { COLOUR_HELP } else { "remove it, or write it as `\\DDD`" };
            self.warn(word, scope, message, help.to_owned());
        } else if let Some(ascii) = with_punycode(word.text, &scope.origin) {
            let message = format!("`{}` is read as `{ascii}`; other name servers do not convert it", word.text);
            self.warn(word, scope, message, format!("write `{ascii}`"));
        }
    }

    fn warn(&mut self, word: &Word<'_>, scope: &Scope<'_>, message: String, help: String) {
        if !scope.is_repetition {
            let finding = scope.finding(FindingCode::ZoneSyntax, word.place(), message).help(help);
            self.findings.push(Finding { severity: Severity::Warning, ..finding });
        }
    }
}

/// True if the last word of a record is a target with several labels and no final dot.
pub(super) fn lacks_final_dot(record_type: RecordType, last: &Word<'_>) -> bool {
    has_target(record_type) && !last.text.ends_with('.') && last.text.contains('.')
}

fn has_target(record_type: RecordType) -> bool {
    use RecordType as Type;
    matches!(record_type, Type::NS | Type::CNAME | Type::PTR | Type::DNAME | Type::MX | Type::SRV)
}

/// True for the time stamp that Windows DNS writes before the TTL of a dynamic record, such as `[AGE:3700000]`.
pub(super) fn is_ageing_mark(text: &str) -> bool {
    let mark = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')?.split_once(':'));
    mark.is_some_and(|(name, _)| name.eq_ignore_ascii_case("AGE") || name.eq_ignore_ascii_case("AGING"))
}

/// The message and the help for a word that stands where the type of a record belongs.
pub(super) fn unknown_type(text: &str, first: &str) -> (String, &'static str) {
    const ALIAS: &str = "write a CNAME, or at the apex A and AAAA records";
    const FORM: &str =
        "a record is written `[owner] [TTL] [IN] type data`; a line that starts with a blank has no owner";
    let (note, help) = match text.to_ascii_uppercase().as_str() {
        _ if is_foreign_comment(first) => ("", COMMENT_HELP),
        "AWS" => (": `AWS ALIAS` is Route 53's own kind of record", ALIAS),
        "AZURE" => (": `AZURE ALIAS` is Azure DNS's own kind of record", ALIAS),
        "ALIAS" | "ANAME" => (": it is an alias that Route 53 and some other providers resolve themselves", ALIAS),
        "WINS" | "WINSR" => (": it is a setting of Windows DNS", "remove the record"),
        "$TTL" | "$ORIGIN" | "$INCLUDE" | "$GENERATE" => ("", "start a directive in the first column"),
        _ => ("", FORM),
    };
    (format!("`{text}` is not an RR type{note}"), help)
}

/// Replaces the help of an error if the line contains invisible characters: colour codes or no-break spaces.
pub(super) fn with_invisible_cause(finding: Finding, words: &[Word<'_>]) -> Finding {
    let has = |part: &str| words.iter().any(|word| !word.quoted && word.text.contains(part));
    if has(COLOUR_CODE) {
        finding.help(COLOUR_HELP)
    } else if has("\u{a0}") {
        finding.help("replace the no-break spaces in this line with plain spaces")
    } else {
        finding
    }
}

fn is_foreign_comment(text: &str) -> bool {
    text.starts_with('#') || text.starts_with("//")
}

/// True if the last labels of `text` are `name`, and no dot follows them.
fn ends_with_name(text: &str, name: &str) -> bool {
    let parts = text.len().checked_sub(name.len()).and_then(|at| text.split_at_checked(at));
    parts.is_some_and(|(before, end)| end.eq_ignore_ascii_case(name) && (before.is_empty() || before.ends_with('.')))
}
