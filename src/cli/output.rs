//! Formats and writes the output of commands.
//!
//! Machine output goes to standard output, everything else to standard error. Colours and aligned tables are for
//! terminals; in a pipe, a table has one row per line with tabs between the cells. Coloured text and table cells may
//! come from Kubernetes objects, so their control characters are escaped.

#[path = "output/errors.rs"]
mod errors;
#[path = "output/notation.rs"]
mod notation;
#[path = "output/table.rs"]
mod table;

use std::{
    io::{self, IsTerminal, Write},
    iter, thread,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressStyle, WeakProgressBar};
use mcdns_kube_client::may_be_prompting;
pub(crate) use mcdns_model::check::shell_word as quote;
use mcdns_model::check::{Finding, Help, OneLine, Severity, escape_invisible};
pub use mcdns_runtime::plural;
use serde::Serialize;

pub(crate) use self::{
    errors::{error_helps, error_message, format_error},
    notation::Notation,
};

/// When to use colours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[expect(missing_docs, reason = "a documented value makes clap spread the whole help over more lines")]
pub enum Colour {
    Auto,
    Always,
    Never,
}

/// Writes to standard output and standard error, in a format that suits each stream.
#[derive(Debug, Clone, Copy)]
pub struct Output {
    colour_out: bool,
    stderr: Stderr,
    terminal: bool,
}

/// The format of standard error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stderr {
    Plain,
    Coloured,
    /// Messages become structured log lines.
    Log,
}

/// The colours, by meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Paint {
    /// Good results.
    Good,
    /// Warnings.
    Odd,
    /// Errors.
    Bad,
    /// Headings and names.
    Strong,
    /// Details.
    Faint,
}

/// The ANSI escape sequence that resets the colour.
const RESET: &str = "\u{1b}[0m";

impl Paint {
    /// The ANSI escape sequence that selects this colour.
    fn escape_code(self) -> &'static str {
        match self {
            Self::Good => "\u{1b}[32m",
            Self::Odd => "\u{1b}[33m",
            Self::Bad => "\u{1b}[1;31m",
            Self::Strong => "\u{1b}[1m",
            Self::Faint => "\u{1b}[2m",
        }
    }
}

/// A finding with its severity in colour.
fn format_finding(finding: &Finding, coloured: bool) -> String {
    let paint = match finding.severity {
        Severity::Error => Paint::Bad,
        Severity::Warning => Paint::Odd,
        Severity::Info => Paint::Faint,
    };
    finding.render(|tag| painted(coloured, paint, &tag))
}

impl Output {
    /// Detects whether the streams are terminals, and whether to use colours.
    pub fn new(colour: Colour) -> Self {
        let plain = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        let wanted = |terminal: bool| match colour {
            Colour::Always => true,
            Colour::Never => false,
            Colour::Auto => terminal && !plain,
        };
        let terminal = io::stdout().is_terminal();
        let stderr = if wanted(io::stderr().is_terminal()) { Stderr::Coloured } else { Stderr::Plain };
        Self { colour_out: wanted(terminal), stderr, terminal }
    }

    /// For programs that read standard error: every message there becomes a log line. Logging must have been started.
    #[must_use]
    pub(crate) fn for_programs(self) -> Self {
        Self { stderr: Stderr::Log, ..self }
    }

    /// True if standard output is a terminal.
    pub fn is_terminal(&self) -> bool {
        self.terminal
    }

    /// True if standard error has colours.
    pub(crate) fn colours_stderr(self) -> bool {
        self.stderr == Stderr::Coloured
    }

    /// Whether messages are written as log lines.
    pub(crate) fn is_log(self) -> bool {
        self.stderr == Stderr::Log
    }

    /// Escapes a line of text, and colours it if standard output has colours.
    pub(crate) fn paint(self, paint: Paint, text: &str) -> String {
        painted(self.colour_out, paint, &OneLine(text).to_string())
    }

    /// Writes text to standard output as it is.
    ///
    /// # Errors
    ///
    /// The stream cannot be written to. A broken pipe is not an error.
    pub fn print(&self, text: &str) -> io::Result<()> {
        self.print_if_read(text).map(drop)
    }

    /// Writes the result of `-o json` or `-o yaml` to standard output.
    pub(crate) fn print_data(self, notation: Notation, data: &impl Serialize) -> anyhow::Result<()> {
        Ok(self.print(&notation.format(data)?)?)
    }

    /// Like [`Output::print`], and returns false if the reader of a pipe has gone.
    #[expect(clippy::unused_self, reason = "all output goes through this type")]
    pub(crate) fn print_if_read(self, text: &str) -> io::Result<bool> {
        let mut out = io::stdout().lock();
        match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
            other => other.map(|()| true),
        }
    }

    /// Writes a line to standard error.
    pub fn say(&self, line: &str) {
        if self.stderr == Stderr::Log {
            tracing::info!(text = line, "notice");
            return;
        }
        // A failure to write to standard error cannot be reported anywhere.
        let _ = writeln!(io::stderr().lock(), "{}", escape_invisible(line));
    }

    /// Writes a line and its help to standard error.
    pub(crate) fn advise(self, line: &str, help: impl Into<Help>) {
        self.say(&format!("{line}{}", help.into().line()));
    }

    /// Writes an error with its causes to standard error, followed by any help on separate lines.
    pub fn error(&self, error: &anyhow::Error) {
        if self.stderr == Stderr::Log {
            tracing::error!(error = format_error(error), "the command failed");
            return;
        }
        let head = painted(self.stderr == Stderr::Coloured, Paint::Bad, "error:");
        self.say(&format!("{head} {}", format_error(error)));
    }

    /// Writes findings to standard error, followed by their counts.
    pub fn findings(&self, findings: &[Finding]) {
        if self.stderr == Stderr::Log {
            mcdns_runtime::log_findings(findings);
            return;
        }
        for finding in findings {
            self.say(&format_finding(finding, self.stderr == Stderr::Coloured));
        }
        if !findings.is_empty() {
            let count = |severity: Severity| findings.iter().filter(|one| one.severity == severity).count();
            let errors = count(Severity::Error);
            let warnings = count(Severity::Warning);
            self.say(&format!("{}, {}", plural(errors, "error"), plural(warnings, "warning")));
        }
    }

    /// A finding for standard output.
    pub fn finding(&self, finding: &Finding) -> String {
        format_finding(finding, self.colour_out)
    }

    /// A table: drawn on a terminal, tab-separated in a pipe.
    pub fn table(&self, headers: &[&str], rows: &[Vec<String>]) -> String {
        let cell = |text: &String| if painted_text(text).is_some() { text.clone() } else { OneLine(text).to_string() };
        let rows = rows.iter().map(|row| row.iter().map(cell).collect::<Vec<String>>());
        if !self.terminal {
            let body: String = rows.map(|row| row.join("\t") + "\n").collect();
            return headers.join("\t") + "\n" + &body;
        }
        let headers = headers.iter().map(|head| self.paint(Paint::Strong, head)).collect();
        // A terminal reports a width of 0 if its width is unknown.
        let width = comfy_table::Table::new().width().filter(|width| *width > 0);
        table::draw(&iter::once(headers).chain(rows).collect::<Vec<_>>(), width)
    }

    /// A spinner on standard error, for work that may take more than a second.
    pub fn progress(&self, message: &'static str) -> ProgressBar {
        let bar = ProgressBar::new_spinner().with_message(message);
        if let Ok(style) = ProgressStyle::with_template("{spinner} {msg} {elapsed}") {
            bar.set_style(style);
        }
        if !bar.is_hidden() {
            bar.tick();
            let spinner = bar.downgrade();
            thread::spawn(move || animate(&spinner));
        }
        bar
    }

    /// A bar from 0 to 100 % on standard error. It is hidden unless that is a terminal.
    pub(crate) fn progress_bar(self) -> ProgressBar {
        let bar = if self.is_log() { ProgressBar::hidden() } else { ProgressBar::new(100) };
        if let Ok(style) = ProgressStyle::with_template("{bar:20} {pos:>3}% {elapsed:>3} {msg}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(Duration::from_millis(500));
        bar
    }
}

/// Redraws a spinner until it ends, except while that could erase the prompt of a credential plug-in.
fn animate(spinner: &WeakProgressBar) {
    loop {
        thread::sleep(Duration::from_millis(120));
        let Some(bar) = spinner.upgrade().filter(|bar| !bar.is_finished()) else { return };
        if !may_be_prompting() {
            bar.tick();
        }
    }
}

fn painted(colours: bool, paint: Paint, text: &str) -> String {
    if !colours {
        return text.to_owned();
    }
    format!("{}{text}{RESET}", paint.escape_code())
}

/// Removes the colour from a text that looks like the output of [`painted`]. Text from an object can imitate that to get
/// a colour, but cannot inject other escape sequences.
fn painted_text(text: &str) -> Option<&str> {
    let inner = |paint: Paint| text.strip_prefix(paint.escape_code())?.strip_suffix(RESET);
    let all = [Paint::Good, Paint::Odd, Paint::Bad, Paint::Strong, Paint::Faint];
    all.into_iter().filter_map(inner).find(|inner| OneLine(inner).to_string() == *inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PIPE: Output = Output { colour_out: false, stderr: Stderr::Plain, terminal: false };

    #[test]
    fn a_table_in_a_pipe_has_tabs_and_no_colours() {
        let table = PIPE.table(&["NAME", "WHY"], &[vec!["a".to_owned(), "b c".to_owned()]]);
        assert_eq!(table, "NAME\tWHY\na\tb c\n");
        assert_eq!(PIPE.paint(Paint::Bad, "x"), "x");
    }

    #[test]
    fn cells_keep_our_colours_and_no_other_control_characters() {
        let colours = Output { colour_out: true, ..PIPE };
        let painted = colours.paint(Paint::Good, "a\u{1b}[2J");
        assert_eq!(painted, "\u{1b}[32ma\\u{1b}[2J\u{1b}[0m");
        let table = colours.table(&["A", "B"], &[vec![painted.clone(), "x\ty\n\u{1b}[31mz".to_owned()]]);
        assert_eq!(table, format!("A\tB\n{painted}\tx\\ty\\n\\u{{1b}}[31mz\n"));
    }
}
