//! What to do about a finding or an error.
//!
//! The commands in a help are values, so the command line and the console can complete and mark them without reading
//! the text. Text from users and providers therefore never becomes a command, even if it looks like one.

use std::{cell::RefCell, error::Error, fmt, ops::Deref};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Command, CommandFlags, OneLine};

/// Formats a [`Help`], like `format!`. Each `{}` takes a [`Command`], another help or a text.
#[macro_export]
macro_rules! help {
    ($text:literal $(, $part:expr)* $(,)?) => {{
        let writer = $crate::check::HelpWriter::default();
        writer.finish(format_args!($text $(, writer.part($part))*))
    }};
}

/// Advice for a person. It reads and serialises as a string that has each command in backticks.
///
/// It does not implement `Display`, because `format!` would silently turn its commands into text.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Help {
    text: String,
    commands: Vec<PlacedCommand>,
}

/// A command, and the bytes of the text that show it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PlacedCommand {
    start: usize,
    end: usize,
    command: Command,
}

/// A piece of a [`Help`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HelpPart<'a> {
    /// Plain text, which may be empty.
    Text(&'a str),
    /// A command of mcdns's own choice.
    Command(&'a Command),
}

/// An error that says what to do. Its `Display` leaves the help out, so that causes can follow the message.
pub trait HasHelp: fmt::Display {
    /// Returns what to do, with one item for each line.
    fn helps(&self) -> Vec<Help> {
        Vec::new()
    }

    /// Returns the message, followed by the help lines.
    fn to_string_with_help(&self) -> String {
        self.helps().iter().fold(self.to_string(), |text, help| text + &help.line())
    }
}

/// A message with its help.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ErrorWithHelp {
    /// What is wrong.
    pub message: String,
    /// What to do about it.
    pub help: Help,
}

/// Creates an error that says what to do.
pub fn with_help(message: impl Into<String>, help: impl Into<Help>) -> ErrorWithHelp {
    ErrorWithHelp { message: message.into(), help: help.into() }
}

impl Help {
    /// Returns the text, in which commands are no longer values.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the line that follows a message on a terminal, with the line break before it.
    pub fn line(&self) -> String {
        format!("\n  help: {}", OneLine(self))
    }

    /// Returns its pieces in order.
    pub fn parts(&self) -> Vec<HelpPart<'_>> {
        let mut parts = Vec::new();
        let mut position = 0;
        for PlacedCommand { start, end, command } in &self.commands {
            parts.push(HelpPart::Text(&self.text[position..*start]));
            parts.push(HelpPart::Command(command));
            position = *end;
        }
        parts.push(HelpPart::Text(&self.text[position..]));
        parts
    }

    /// Adds flags to its commands, so that a reader who copies one reaches the same server.
    #[must_use]
    pub fn with_flags(&self, flags: &CommandFlags) -> Self {
        let mut completed = Self::default();
        for part in self.parts() {
            match part {
                HelpPart::Text(text) => completed.push(text),
                HelpPart::Command(command) => completed.push(command.with_flags(flags)),
            }
        }
        completed
    }

    /// Appends a text, a command or another help.
    pub fn push(&mut self, more: impl Into<Self>) {
        let Self { text, commands } = more.into();
        let offset = self.text.len();
        let moved =
            |PlacedCommand { start, end, command }| PlacedCommand { start: start + offset, end: end + offset, command };
        self.commands.extend(commands.into_iter().map(moved));
        self.text.push_str(&text);
    }

    /// Appends a clause, after a semicolon unless it is the first.
    pub fn push_clause(&mut self, clause: impl Into<Self>) {
        if !self.is_empty() {
            self.push("; ");
        }
        self.push(clause);
    }
}

impl Deref for Help {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Debug for Help {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

impl From<String> for Help {
    fn from(text: String) -> Self {
        Self { text, commands: Vec::new() }
    }
}

impl From<&str> for Help {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<&String> for Help {
    fn from(text: &String) -> Self {
        text.clone().into()
    }
}

impl From<&Self> for Help {
    fn from(help: &Self) -> Self {
        help.clone()
    }
}

impl From<Command> for Help {
    fn from(command: Command) -> Self {
        let text = command.to_string();
        Self { commands: vec![PlacedCommand { start: 0, end: text.len(), command }], text }
    }
}

impl Serialize for Help {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl<'de> Deserialize<'de> for Help {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::from)
    }
}

impl fmt::Display for ErrorWithHelp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Error for ErrorWithHelp {}

impl HasHelp for ErrorWithHelp {
    fn helps(&self) -> Vec<Help> {
        vec![self.help.clone()]
    }
}

/// Collects the pieces of [`help!`](crate::help) in the order in which the formatter reaches them.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct HelpWriter(RefCell<Help>);

impl HelpWriter {
    /// Returns an argument that appends the part as a value, and writes no text.
    pub fn part(&self, part: impl Into<Help>) -> impl fmt::Display {
        let part = part.into();
        fmt::from_fn(move |_| {
            self.0.borrow_mut().push(&part);
            Ok(())
        })
    }

    /// Formats the help.
    pub fn finish(mut self: &Self, text: fmt::Arguments<'_>) -> Help {
        // Writing to memory cannot fail.
        let _ = fmt::write(&mut self, text);
        self.0.take()
    }
}

impl fmt::Write for &HelpWriter {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.borrow_mut().text.push_str(text);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command;

    #[test]
    fn text_that_looks_like_a_command_stays_text() {
        let value = "`mcdns status` {}";
        let inner = help!("run {}", command!("mcdns explain {}", "*.apps"));
        let help = help!("ü {value} and {}: {}.", value, inner);
        assert_eq!(help.as_str(), "ü `mcdns status` {} and `mcdns status` {}: run `mcdns explain '*.apps'`.");
        let commands = help.parts().into_iter().filter(|part| matches!(part, HelpPart::Command(_)));
        assert_eq!(commands.count(), 1);
        let flags = CommandFlags { context: Some("host".to_owned()), ..CommandFlags::default() };
        assert_eq!(
            help.with_flags(&flags).as_str(),
            "ü `mcdns status` {} and `mcdns status` {}: run `mcdns explain '*.apps' --context host`."
        );
    }
}
