//! The directives of a master file, and the limits on how far they may expand it.

use std::{collections::BTreeSet, sync::Arc};

use mcdns_dns::{
    OwnerName,
    lexer::{Lexer, Place, Word, is_class},
    rdata::period,
};
use mcdns_model::check::{Finding, FindingCode};

use super::{
    generate::{expand, range},
    reader::{Owner, Reader, Scope, unlexed},
};

/// How deep files may include each other.
const MAX_DEPTH: usize = 16;
/// Most `$INCLUDE` directives that are followed for one zone.
const MAX_INCLUDES: usize = 10_000;
/// Most lines that `$GENERATE` and repeated `$INCLUDE`s of a file may add to one zone.
const MAX_ADDED_LINES: usize = 1 << 20;
/// Most octets in those lines.
const MAX_ADDED_OCTETS: usize = 64 << 20;
/// Longest template of a `$GENERATE`, in octets.
const MAX_TEMPLATE: usize = 65_535;

/// What directives have added to the text so far.
#[derive(Debug, Default)]
pub(super) struct Budget {
    includes: usize,
    included: BTreeSet<Arc<str>>,
    lines: usize,
    /// Lines that the `$GENERATE`s of the files opened so far ask for.
    announced: usize,
    octets: usize,
}

impl Budget {
    /// Adds up the lines that the `$GENERATE` ranges in a text ask for, so that an excess is refused before any range
    /// is expanded.
    pub(super) fn announce(&mut self, text: &str) {
        let starts =
            text.match_indices('$').map(|(at, _)| at).filter(|&at| at == 0 || text.as_bytes()[at - 1] == b'\n');
        for at in starts {
            let mut words = text[at..].split_ascii_whitespace();
            if words.next().is_some_and(|name| name.eq_ignore_ascii_case("$GENERATE"))
                && let Some(Ok(range)) = words.next().map(range)
            {
                self.announced += usize::try_from((range.stop - range.start) / range.step + 1).unwrap_or_default();
            }
        }
    }

    /// Describes the limit that is exceeded, if one is.
    fn excess(&self) -> Option<String> {
        const ADD: &str = "$GENERATE and repeated $INCLUDEs add more than";
        if self.includes > MAX_INCLUDES {
            Some(format!("files are included more than {MAX_INCLUDES} times"))
        } else if self.lines.max(self.announced) > MAX_ADDED_LINES {
            Some(format!("{ADD} {MAX_ADDED_LINES} lines"))
        } else {
            (self.octets > MAX_ADDED_OCTETS).then(|| format!("{ADD} {} MiB", MAX_ADDED_OCTETS >> 20))
        }
    }
}

impl Reader<'_, '_> {
    pub(super) fn directive<'a>(&mut self, words: &[Word<'a>], scope: &mut Scope<'a>) -> Result<(), Box<Finding>> {
        let name = words[0];
        let arguments = &words[1..];
        let form = |form: &str| {
            let finding =
                scope.finding(FindingCode::ZoneSyntax, name.place(), format!("{} is not complete", name.text));
            Box::new(finding.help(format!("write `{form}`")))
        };
        match name.text.to_ascii_uppercase().as_str() {
            "$ORIGIN" => {
                let [origin, rest @ ..] = arguments else { return Err(form("$ORIGIN example.com.")) };
                scope.nothing_more(rest)?;
                if !self.means_apex(origin, scope) {
                    let name = scope.name(origin)?;
                    self.check_name(origin, scope);
                    scope.origin = name;
                }
            }
            "$TTL" => {
                let [ttl, rest @ ..] = arguments else { return Err(form("$TTL 3600")) };
                scope.nothing_more(rest)?;
                let seconds = period(ttl.text).ok_or_else(|| {
                    scope
                        .finding(FindingCode::ZoneSyntax, ttl.place(), format!("`{}` is not a valid TTL", ttl.text))
                        .help("write seconds, or numbers with w, d, h, m and s: `1h30m`")
                })?;
                self.default_ttl = Some(scope.ttl(ttl, seconds)?);
            }
            "$INCLUDE" => {
                let [path, rest @ ..] = arguments else { return Err(form("$INCLUDE file [origin]")) };
                let origin = match rest {
                    [] => scope.origin.clone(),
                    [origin, rest @ ..] => {
                        scope.nothing_more(rest)?;
                        scope.name(origin)?
                    }
                };
                self.include(path, origin, scope)?;
            }
            // BIND writes it into dumps; it ages the TTLs of a cache, not those of a zone.
            "$DATE" => {}
            "$GENERATE" => self.generate(name, arguments, scope)?,
            _ => {
                let finding = scope.finding(
                    FindingCode::ZoneSyntax,
                    name.place(),
                    format!("`{}` is not a known directive", name.text),
                );
                return Err(finding.help("the directives are $ORIGIN, $TTL, $INCLUDE and $GENERATE").into());
            }
        }
        Ok(())
    }

    /// The origin and last owner name of an included file do not affect the including one (RFC 1035 section 5.1).
    fn include(&mut self, path: &Word<'_>, origin: OwnerName, scope: &Scope<'_>) -> Result<(), Box<Finding>> {
        self.budget.includes += 1;
        if self.enforce_limits(path.place(), scope) {
            return Ok(());
        }
        if self.files.len() >= MAX_DEPTH {
            let message = format!("files include each other more than {MAX_DEPTH} deep");
            return Err(scope.finding(FindingCode::ZoneSyntax, path.place(), message).into());
        }
        let included = (self.include)(path.text, &scope.file).map_err(|reason| {
            scope.finding(
                FindingCode::Unreadable,
                path.place(),
                format!("`{}` cannot be included: {reason}", path.text),
            )
        })?;
        if !self.budget.included.insert(included.file.clone()) {
            self.budget.lines += included.text.lines().count();
            self.budget.octets += included.text.len();
        }
        if self.enforce_limits(path.place(), scope) {
            return Ok(());
        }
        if self.files.contains(&included.file) {
            let message = format!("`{}` includes itself", included.file);
            return Err(scope.finding(FindingCode::ZoneSyntax, path.place(), message).into());
        }
        self.files.push(included.file);
        self.read_file(&included.text, origin, scope.owner.clone());
        self.files.pop();
        Ok(())
    }

    fn generate(&mut self, name: Word<'_>, arguments: &[Word<'_>], scope: &mut Scope<'_>) -> Result<(), Box<Finding>> {
        const FORM: &str = "write `$GENERATE 1-10 host-$ A 192.0.2.$`; see BIND's manual for `${offset,width,base}`";
        let finding =
            |place, message: String| Box::new(scope.finding(FindingCode::ZoneSyntax, place, message).help(FORM));
        let [numbers, template @ ..] = arguments else {
            return Err(finding(name.place(), "$GENERATE has no range".to_owned()));
        };
        let range = range(numbers.text).map_err(|message| finding(numbers.place(), message))?;
        // The template is limited because one line can grow 32-fold: the 8 octets of `${0,255}` expand to 255.
        if template.iter().map(|word| word.text.len() + 1).sum::<usize>() > MAX_TEMPLATE {
            return Err(finding(name.place(), format!("$GENERATE has more than {MAX_TEMPLATE} octets")));
        }
        let data_at = template.iter().skip(1).position(|word| !is_class(word.text) && period(word.text).is_none());
        let data_at = data_at.map_or(template.len(), |at| at + 2);
        let made_at = scope.position(name.place());
        let step = usize::try_from(range.step).unwrap_or(usize::MAX);
        for value in (range.start..=range.stop).step_by(step) {
            let mut line = String::new();
            for (index, word) in template.iter().enumerate() {
                // BIND requires data with several fields to be quoted as a whole, as in `"10 mail"`. Those quotes are
                // dropped.
                let keep_quotes = word.quoted && !(index == data_at && template.len() == data_at + 1);
                line.push_str(if keep_quotes { "\"" } else { "" });
                expand(word.text, value, &mut line).map_err(|message| finding(word.place(), message))?;
                line.push_str(if keep_quotes { "\" " } else { " " });
            }
            self.budget.lines += 1;
            self.budget.octets += line.len();
            if self.enforce_limits(name.place(), scope) {
                return Ok(());
            }
            let mut made = Scope {
                file: scope.file.clone(),
                origin: scope.origin.clone(),
                owner: Owner::None,
                made_at: Some(made_at),
                is_repetition: value != range.start,
                comment: "",
                fields: Vec::new(),
            };
            let mut words = Vec::new();
            let cut = Lexer::new(&line).next_record(&mut words);
            cut.map_err(|error| unlexed(&error, &made))?;
            if words.is_empty() {
                return Err(finding(name.place(), "$GENERATE has no owner name".to_owned()));
            }
            // The directive stops at its first invalid record, so that it causes only one finding.
            self.record(&words, false, &mut made).map_err(|finding| Box::new(finding.help(FORM)))?;
        }
        Ok(())
    }

    /// Refuses the whole text if a limit is exceeded. Returns true if reading must stop.
    fn enforce_limits(&mut self, place: Place<'_>, scope: &Scope<'_>) -> bool {
        if let Some(excess) = self.budget.excess() {
            let finding = scope.finding(FindingCode::Unreadable, place, format!("{excess}; the zone is not loaded"));
            self.refusal = Some(finding.help("write the records out, or split the zone"));
        }
        self.is_stopped()
    }
}
