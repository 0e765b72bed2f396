//! Resolves each setting from four layers, in order of precedence: flag, environment, file, default.
//!
//! Overridden values are parsed too, so that their errors are reported before they ever take effect.
//!
//! Each resolved value is added to the "table of settings", which `mcdns settings` prints.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::{OsStr, OsString},
    fmt,
    sync::Arc,
};

use mcdns_model::check::{Finding, FindingCode, nearest};

use super::{
    field::{Field, Location, Values},
    formats::Format,
    parse::{self, ParseError},
    tree::{Content, Node},
};

/// Prefix of every environment variable that is read.
const VARIABLE_PREFIX: &str = "MCDNS_";
/// The path of the settings file. The command-line parser reads this variable.
const SETTINGS_VARIABLE: &str = "MCDNS_SETTINGS";
/// Supplies the default of `site.name`. Older releases reject unknown `MCDNS_` variables, so this name starts with
/// `DEFAULT_` and they ignore it.
pub(super) const SITE_VARIABLE: &str = "DEFAULT_MCDNS_SITE_NAME";
/// Supplies the default of `serve.lameDuck`.
pub(super) const LAME_DUCK_VARIABLE: &str = "DEFAULT_MCDNS_SERVE_LAME_DUCK";
/// Supplies the default of `selfCheck.interval`.
pub(super) const SELF_CHECK_VARIABLE: &str = "DEFAULT_MCDNS_SELF_CHECK_INTERVAL";
/// Supplies the default of `selfCheck.service`.
pub(super) const SERVICE_VARIABLE: &str = "DEFAULT_MCDNS_SELF_CHECK_SERVICE";
/// The default of `probes.defaultCheck`, which test harnesses set.
pub(super) const DEFAULT_CHECK_VARIABLE: &str = "DEFAULT_MCDNS_PROBES_DEFAULT_CHECK";

/// Where a value comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// Not set anywhere.
    Default,
    /// The settings file.
    File {
        /// Path as given.
        file: Arc<str>,
        /// Line, from 1.
        line: u32,
    },
    /// An environment variable, by name.
    Environment(String),
    /// A flag, with its dashes, or the name of an argument.
    Flag(&'static str),
}

/// A value and its origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting<T> {
    /// The value.
    pub value: T,
    /// Where it comes from.
    pub origin: Origin,
}

impl<T> Setting<T> {
    /// Whether a flag, a variable or the file supplied the value.
    pub(super) fn is_set(&self) -> bool {
        self.origin != Origin::Default
    }

    /// Converts the value and keeps its origin.
    pub(super) fn map<U>(self, make: impl FnOnce(T) -> U) -> Setting<U> {
        Setting { value: make(self.value), origin: self.origin }
    }
}

/// The value of a flag, if it was given.
pub(super) fn flag<T>(name: &'static str, value: Option<T>) -> Option<Setting<T>> {
    value.map(|value| Setting { value, origin: Origin::Flag(name) })
}

/// The values of a repeatable flag, if it was given.
pub(super) fn list_flag<T: Clone>(name: &'static str, values: &[T]) -> Option<Setting<Vec<T>>> {
    flag(name, (!values.is_empty()).then(|| values.to_vec()))
}

/// A line of [`super::Settings::describe`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) path: String,
    pub(super) value: String,
    pub(super) origin: Origin,
}

/// The file and the environment, with the errors and resolved values that have been collected from them.
pub(super) struct Layers<'a> {
    pub(super) file: Arc<str>,
    locations: Vec<Location<'a>>,
    environment: BTreeMap<String, String>,
    used: BTreeSet<String>,
    pub(super) findings: Vec<Finding>,
    pub(super) rows: Vec<Row>,
}

impl<'a> Layers<'a> {
    pub(super) fn new(
        file: Arc<str>,
        locations: Vec<Location<'a>>,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Self {
        let used = BTreeSet::from([SETTINGS_VARIABLE.to_owned()]);
        let mut layers =
            Self { file, locations, environment: BTreeMap::new(), used, findings: Vec::new(), rows: Vec::new() };
        for (name, value) in environment {
            let Some(name) = name.to_str().filter(|_| is_settings_variable(&name)) else { continue };
            match value.into_string() {
                // Scripts and manifests use an empty value to unset a variable.
                Ok(value) if value.is_empty() => {}
                Ok(value) => {
                    layers.environment.insert(name.to_owned(), value);
                }
                Err(_) => layers.refuse_variable(name, ParseError::new("is not UTF-8", "write it in UTF-8")),
            }
        }
        layers
    }

    /// Resolves a scalar that has a default and no flag.
    pub(super) fn value<F: Format>(&mut self, field: &Field<F>, default: F::Value) -> Setting<F::Value> {
        self.value_or_flag(field, default, None)
    }

    /// Resolves a scalar that has a default.
    pub(super) fn value_or_flag<F: Format>(
        &mut self,
        field: &Field<F>,
        default: F::Value,
        flag: Option<Setting<F::Value>>,
    ) -> Setting<F::Value> {
        let found = flag.or(self.variable_or_file(field));
        self.finish(field, found, default, F::show)
    }

    /// Resolves a scalar that is unset by default.
    pub(super) fn optional<F: Format>(
        &mut self,
        field: &Field<F>,
        flag: Option<Setting<F::Value>>,
    ) -> Setting<Option<F::Value>> {
        let found = flag.or(self.variable_or_file(field)).map(|setting| setting.map(Some));
        self.finish(field, found, None, |value| value.as_ref().map_or_default(F::show))
    }

    /// Resolves a scalar whose default is in the variable `name`, if that is set.
    pub(super) fn optional_or_variable<F: Format>(
        &mut self,
        field: &Field<F>,
        name: &str,
    ) -> Setting<Option<F::Value>> {
        let found = self.find_or_variable(field, name).map(|setting| setting.map(Some));
        self.finish(field, found, None, |value| value.as_ref().map_or_default(F::show))
    }

    /// Reads a scalar from its own variable or the file. If neither sets it, reads the variable `name`.
    pub(super) fn find_or_variable<F: Format>(&mut self, field: &Field<F>, name: &str) -> Option<Setting<F::Value>> {
        let default = self.environment.remove(name).and_then(|text| self.parse_variable::<F>(name.to_owned(), &text));
        self.variable_or_file(field).or(default)
    }

    /// Resolves a list of scalars.
    pub(super) fn values<F: Format>(
        &mut self,
        field: &Field<Values<F>>,
        default: Vec<F::Value>,
        flag: Option<Setting<Vec<F::Value>>>,
    ) -> Setting<Vec<F::Value>> {
        let in_file = self.parse_list(field, F::parse);
        let found = flag.or(self.list_variable_or(field, in_file, F::parse));
        self.finish(field, found, default, |items| join(items, F::show))
    }

    /// Parses the field's variable, or else its value in the file. Returns `None` if `skip` is true for that text.
    pub(super) fn parse_unless<F: Format>(&mut self, field: &Field<F>, skip: fn(&str) -> bool) -> Option<F::Value> {
        match self.variable(field) {
            Some((name, text)) if !skip(&text) => Some(self.parse_variable::<F>(name, &text)?.value),
            None if !skip(self.text(field)?) => self.parse(field),
            _ => None,
        }
    }

    fn parse_variable<F: Format>(&mut self, name: String, text: &str) -> Option<Setting<F::Value>> {
        let value = F::parse(text).map_err(|error| self.refuse_variable(&name, error)).ok()?;
        Some(Setting { value, origin: Origin::Environment(name) })
    }

    fn variable_or_file<F: Format>(&mut self, field: &Field<F>) -> Option<Setting<F::Value>> {
        let variable = self.variable(field).and_then(|(name, text)| self.parse_variable::<F>(name, &text));
        variable.or(self.parse(field).map(|value| Setting { value, origin: self.origin(field) }))
    }

    /// The comma-separated items of the field's variable if it is set, and otherwise `in_file`.
    pub(super) fn list_variable_or<T, V>(
        &mut self,
        field: &Field<T>,
        in_file: Option<Vec<V>>,
        parse: impl Fn(&str) -> Result<V, ParseError>,
    ) -> Option<Setting<Vec<V>>> {
        let Some((name, text)) = self.variable(field) else {
            return in_file.map(|value| Setting { value, origin: self.origin(field) });
        };
        // A variable that contains only commas sets an empty list.
        let items = parse::items(&text).into_iter().filter(|item| !item.replace(',', "").trim().is_empty());
        let value = items.filter_map(|item| parse(item).map_err(|error| self.refuse_variable(&name, error)).ok());
        Some(Setting { value: value.collect(), origin: Origin::Environment(name) })
    }

    /// Applies the default and adds the result to the table of settings.
    pub(super) fn finish<T, V>(
        &mut self,
        field: &Field<T>,
        found: Option<Setting<V>>,
        default: V,
        show: impl Fn(&V) -> String,
    ) -> Setting<V> {
        let Setting { value, origin } = found.unwrap_or(Setting { value: default, origin: Origin::Default });
        self.rows.push(Row { path: self.path(field).to_owned(), value: show(&value), origin: origin.clone() });
        Setting { value, origin }
    }

    /// Parses a file-only scalar and adds it to the table of settings.
    pub(super) fn file_value<F: Format>(&mut self, field: &Field<F>) -> Option<F::Value> {
        self.parse(field).inspect(|value| self.row(field, F::show(value)))
    }

    /// Parses a scalar of the file. Returns `None` if it is absent or has been reported as invalid.
    pub(super) fn parse<F: Format>(&mut self, field: &Field<F>) -> Option<F::Value> {
        self.parse_with(field, F::parse)
    }

    /// Like [`Self::parse`], for a parser that needs context.
    pub(super) fn parse_with<T, V>(
        &mut self,
        field: &Field<T>,
        parse: impl Fn(&str) -> Result<V, ParseError>,
    ) -> Option<V> {
        self.check(field, parse(self.text(field)?))
    }

    /// Parses a list of the file, if present. Commas separate items, as in a variable. Invalid items are reported and
    /// skipped.
    pub(super) fn parse_list<F: Format>(
        &mut self,
        field: &Field<Values<F>>,
        parse: impl Fn(&str) -> Result<F::Value, ParseError>,
    ) -> Option<Vec<F::Value>> {
        let mut values = Vec::new();
        for item in field.items() {
            for text in self.text(item).into_iter().flat_map(parse::items) {
                values.extend(self.check(item, parse(text)));
            }
        }
        self.has(field).then_some(values)
    }

    pub(super) fn path<T>(&self, field: &Field<T>) -> &str {
        &self.locations[field.0].path
    }

    /// The field's node, even if it is null.
    pub(super) fn node<T>(&self, field: &Field<T>) -> Option<&'a Node> {
        self.locations[field.0].node
    }

    pub(super) fn text<T>(&self, field: &Field<T>) -> Option<&'a str> {
        self.node(field)?.text()
    }

    /// Whether the file gives the field a value other than null.
    pub(super) fn has<T>(&self, field: &Field<T>) -> bool {
        self.node(field).is_some_and(|node| node.content != Content::Nothing)
    }

    pub(super) fn is_mapping<T>(&self, field: &Field<T>) -> bool {
        self.node(field).is_some_and(|node| matches!(node.content, Content::Map(_)))
    }

    /// Line and column of the field, or of the enclosing mapping if it has no value.
    pub(super) fn position<T>(&self, field: &Field<T>) -> (u32, u32) {
        self.locations[field.0].position
    }

    /// The field's line in the file.
    pub(super) fn origin<T>(&self, field: &Field<T>) -> Origin {
        Origin::File { file: self.file.clone(), line: self.position(field).0 }
    }

    /// Reports the error, if any, at the field.
    pub(super) fn check<T, V>(&mut self, field: &Field<T>, result: Result<V, ParseError>) -> Option<V> {
        result.map_err(|error| self.refuse_at(field, field, error)).ok()
    }

    /// Reports an error at the field.
    pub(super) fn refuse<T>(&mut self, field: &Field<T>, message: &str, help: &str) {
        self.refuse_at(field, field, ParseError::new(message, help));
    }

    /// Reports an error about `field` at the position of `anchor`.
    pub(super) fn refuse_at<T, U>(&mut self, field: &Field<T>, anchor: &Field<U>, error: ParseError) {
        self.refuse_path(self.path(field).to_owned(), self.position(anchor), error);
    }

    pub(super) fn refuse_path(&mut self, path: String, (line, column): (u32, u32), error: ParseError) {
        self.findings.push(refusal(error).field(path).at(&self.file, line, column));
    }

    /// Reports an error about a resolved setting, which may come from a flag or variable.
    pub(super) fn refuse_from<T>(&mut self, field: &Field<T>, origin: &Origin, message: &str, help: &str) {
        let finding = refusal(ParseError::new(message, help));
        self.findings.push(match origin {
            Origin::File { .. } | Origin::Default => origin.place(finding.field(self.path(field))),
            other => other.place(finding),
        });
    }

    /// Whether the user configured a section: the file has it, or a variable or flag sets one of its keys. Call this
    /// after reading the section's keys.
    pub(super) fn mentions<T>(&self, section: &Field<T>) -> bool {
        let prefix = format!("{}.", self.path(section));
        self.has(section) || self.rows.iter().any(|row| row.path.starts_with(&prefix) && row.origin != Origin::Default)
    }

    /// Adds a file-only value to the table of settings.
    pub(super) fn row<T>(&mut self, field: &Field<T>, value: String) {
        self.row_at(field, field, value);
    }

    /// Like [`Self::row`], with the line of `anchor`.
    pub(super) fn row_at<T, U>(&mut self, field: &Field<T>, anchor: &Field<U>, value: String) {
        self.row_path(self.path(field).to_owned(), self.position(anchor).0, value);
    }

    pub(super) fn row_path(&mut self, path: String, line: u32, value: String) {
        self.rows.push(Row { path, value, origin: Origin::File { file: self.file.clone(), line } });
    }

    /// Refuses variables that no setting has read; called once all settings are read.
    pub(super) fn refuse_unknown_variables(&mut self) {
        let unknown: Vec<String> = self
            .environment
            .keys()
            .filter(|name| !self.used.contains(*name) && !is_service_link(name))
            .cloned()
            .collect();
        for name in unknown {
            let of_file = self
                .locations
                .iter()
                .map(|location| &location.path)
                .find(|path| !path.is_empty() && variable_name(path) == name);
            let help = match (of_file, nearest(&name, self.used.iter().map(String::as_str))) {
                (Some(path), _) => format!("write `{path}` into the settings file; there is no variable for it"),
                (None, Some(nearest)) => format!("did you mean `{nearest}`?"),
                (None, None) => "`mcdns settings --help` says how variables are named".to_owned(),
            };
            self.refuse_variable(&name, ParseError::new("is not a known setting", help));
        }
    }

    fn variable<T>(&mut self, field: &Field<T>) -> Option<(String, String)> {
        let name = variable_name(self.path(field));
        self.used.insert(name.clone());
        let text = self.environment.get(&name)?.clone();
        Some((name, text))
    }

    fn refuse_variable(&mut self, name: &str, error: ParseError) {
        self.findings.push(Origin::Environment(name.to_owned()).place(refusal(error)));
    }
}

fn refusal(error: ParseError) -> Finding {
    Finding::new(FindingCode::RefusedSetting, error.message).help(error.help)
}

/// Prints a list with commas.
pub(super) fn join<T>(items: &[T], show: impl Fn(&T) -> String) -> String {
    items.iter().map(show).collect::<Vec<_>>().join(", ")
}

/// `stateDir` is `MCDNS_STATE_DIR`, `admin.listen` is `MCDNS_ADMIN_LISTEN`.
pub(super) fn variable_name(path: &str) -> String {
    let mut name = VARIABLE_PREFIX.to_owned();
    for letter in path.chars() {
        match letter {
            '.' => name.push('_'),
            upper if upper.is_ascii_uppercase() => {
                name.push('_');
                name.push(upper);
            }
            lower => name.push(lower.to_ascii_uppercase()),
        }
    }
    name
}

/// True for variables that may be settings.
pub(super) fn is_settings_variable(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(VARIABLE_PREFIX.as_bytes())
        || [SITE_VARIABLE, LAME_DUCK_VARIABLE, SELF_CHECK_VARIABLE, SERVICE_VARIABLE, DEFAULT_CHECK_VARIABLE]
            .map(OsStr::new)
            .contains(&name)
}

/// Whether Kubernetes injects this variable for a Service whose name starts with `mcdns`, such as `MCDNS_SERVICE_HOST`
/// or `MCDNS_PORT_53_UDP_ADDR`. The user did not set it, so it is not an error.
fn is_service_link(name: &str) -> bool {
    let protocols = ["_TCP", "_UDP", "_SCTP"];
    let of_port = |at: usize| {
        let rest = &name[at + "_PORT".len()..];
        rest.is_empty() || protocols.iter().any(|protocol| rest.contains(protocol))
    };
    name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT") || name.rfind("_PORT").is_some_and(of_port)
}

impl Origin {
    /// Adds this origin to a finding: file and line, or the variable or flag as its object.
    pub fn place(&self, finding: Finding) -> Finding {
        match self {
            Self::File { file, line } => finding.at(file, *line, 0),
            Self::Default => finding,
            other => finding.about(other),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File { file, line } => write!(f, "{file}:{line}"),
            Self::Environment(name) => write!(f, "environment variable {name}"),
            Self::Flag(flag) if flag.starts_with('-') => write!(f, "flag {flag}"),
            Self::Flag(argument) => write!(f, "argument {argument}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_named_after_their_path() {
        assert_eq!(variable_name("stateDir"), "MCDNS_STATE_DIR");
        assert_eq!(variable_name("sources.kubernetes.systemNamespace"), "MCDNS_SOURCES_KUBERNETES_SYSTEM_NAMESPACE");
    }

    #[test]
    fn service_link_variables_are_recognized() {
        for name in [
            "MCDNS_SERVICE_HOST",
            "MCDNS_SERVICE_PORT",
            "MCDNS_SERVICE_PORT_DNS_TCP",
            "MCDNS_PORT",
            "MCDNS_PORT_53_UDP",
            "MCDNS_PORT_53_UDP_ADDR",
            "MCDNS_ADMIN_PORT_8080_TCP_PORT",
        ] {
            assert!(is_service_link(name), "{name}");
        }
        for name in ["MCDNS_STATE_DIR", "MCDNS_ADMIN_LISTEN", "MCDNS_PORTS", "MCDNS_SERVE_LISTEN"] {
            assert!(!is_service_link(name), "{name}");
        }
    }
}
