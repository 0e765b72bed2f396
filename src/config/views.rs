//! Parses the split-horizon views in `serve.views`, and checks the settings that refer to a view.

use mcdns_model::{
    check::suggestion,
    view::{AddressRange, View},
};

use super::{
    Settings,
    field::{Field, Values},
    formats::Range,
    layers::{Layers, Origin, Setting, join},
    parse::ParseError,
    schema::{self, Document},
};

#[derive(Debug, Clone)]
pub(super) struct ViewSettings {
    pub(super) list: Setting<Vec<View>>,
    /// `dnsEndpoints.view`.
    pub(super) dns_endpoints: Setting<Option<String>>,
}

impl Settings {
    /// `serve.views`, in order; empty without views.
    pub fn views(&self) -> &[View] {
        &self.views.list.value
    }

    /// The view that DNSEndpoints are written from; `None` without views.
    pub fn dns_endpoint_view(&self) -> Option<&str> {
        self.views().last().map(|last| self.views.dns_endpoints.value.as_deref().unwrap_or(&last.name))
    }
}

pub(super) fn read(layers: &mut Layers<'_>, document: &Document) -> ViewSettings {
    let (section, mut views) = (&document.serve.views, Vec::<View>::new());
    if layers.has(section) && section.is_empty() && !layers.is_mapping(section) && layers.text(section).is_none() {
        layers.refuse(section, "is empty", "list views, or remove the key to give all clients all addresses");
    }
    for entry in section.iter() {
        let Some(view) = read_view(layers, entry) else { continue };
        if views.iter().any(|other| other.name == view.name) {
            layers.refuse(&entry.name, "is used twice", "give each view its own name");
        } else {
            views.push(view);
        }
    }
    let origin = if layers.has(section) { layers.origin(section) } else { Origin::Default };
    let dns_endpoints = layers.optional(&document.dns_endpoints.view, None);
    ViewSettings { list: Setting { value: views, origin }, dns_endpoints }
}

fn read_view(layers: &mut Layers<'_>, entry: &schema::View) -> Option<View> {
    let errors = layers.findings.len();
    if !layers.has(&entry.name) {
        layers.refuse(&entry.name, "is missing", "write a word: name: internal");
    }
    let name = layers.file_value(&entry.name);
    let (clients, addresses) = (read_ranges(layers, &entry.clients), read_ranges(layers, &entry.addresses));
    if layers.findings.len() > errors {
        return None;
    }
    if addresses.as_ref().is_some_and(Vec::is_empty) {
        let help = "list networks, `public` or `private`, or remove the key for all addresses";
        layers.refuse(&entry.addresses, "is empty", help);
    }
    Some(View { name: name?.into(), clients, addresses })
}

/// Reads a view's `clients` or `addresses`. An absent key selects all addresses. A null value is an empty list instead,
/// so that commenting out the last item does not select everything.
fn read_ranges(layers: &mut Layers<'_>, field: &Field<Values<Range>>) -> Option<Vec<AddressRange>> {
    layers.node(field)?;
    let ranges = layers.parse_list(field, range).unwrap_or_default();
    layers.row(field, join(&ranges, ToString::to_string));
    Some(ranges)
}

/// Refuses references to views that do not exist, and views that nothing uses.
pub(super) fn check(layers: &mut Layers<'_>, document: &Document, settings: &Settings) {
    let (views, chosen) = (settings.views(), &settings.views.dns_endpoints);
    // Skip the checks if a view failed to parse, which is already reported, or if this site is an agent and so serves
    // no DNS.
    if views.len() != document.serve.views.len() || settings.is_agent() {
        return;
    }
    if let Some(ParseError { message, help }) = chosen.value.as_deref().and_then(|name| find(views, name).err()) {
        layers.refuse_from(&document.dns_endpoints.view, &chosen.origin, &message, &help);
    }
    let mut published: Vec<_> = chosen.value.as_deref().into_iter().collect();
    for entry in document.publish.to.iter() {
        published.extend(layers.parse_with(&entry.view, |name| find(views, name)));
        if !views.is_empty() && !layers.has(&entry.view) {
            let help = format!("name the view to publish: {}", join(views, |view| view.name.to_string()));
            layers.refuse(&entry.view, "is required with serve.views", &help);
        }
    }
    for (index, (view, entry)) in views.iter().zip(document.serve.views.iter()).enumerate() {
        if published.contains(&&*view.name) {
            continue;
        }
        let (problem, remedy) = if view.clients.as_ref().is_some_and(Vec::is_empty) {
            ("has no clients", "list its clients")
        } else if is_shadowed(view, &views[..index]) {
            ("has only clients that earlier views match", "move it up, because the first match applies")
        } else {
            continue;
        };
        let help = format!("{remedy}; or name it in publish.to[].view or dnsEndpoints.view");
        layers.refuse(entry, &format!("`{}` {problem}, and nothing publishes it", view.name), &help);
    }
}

fn find<'a>(views: &'a [View], name: &str) -> Result<&'a str, ParseError> {
    let names = || views.iter().map(|view| &*view.name);
    names().find(|known| *known == name).ok_or_else(|| {
        let help = match views {
            [] => "add the view to serve.views, or remove this key".to_owned(),
            _ => suggestion(name, names(), "views"),
        };
        ParseError::new(format!("`{name}` is not in serve.views"), help)
    })
}

/// Whether no client can select `view`: earlier views match all clients, or each client range of `view` lies within a
/// range of an earlier view.
fn is_shadowed(view: &View, earlier: &[View]) -> bool {
    let is_taken = |range: &AddressRange| {
        earlier.iter().filter_map(|other| other.clients.as_ref()).flatten().any(|other| other.covers(range))
    };
    let halves = [["public", "private"], ["0.0.0.0/0", "::/0"]];
    earlier.iter().any(|other| other.clients.is_none())
        || halves.iter().any(|pair| pair.iter().all(|half| half.parse().is_ok_and(|half| is_taken(&half))))
        || view.clients.as_ref().is_some_and(|ranges| ranges.iter().all(is_taken))
}

pub(super) fn name(text: &str) -> Result<String, ParseError> {
    if mcdns_model::level_label(text).is_some_and(|label| *label == *text) {
        return Ok(text.to_owned());
    }
    let help = "write up to 63 lower-case letters, digits and inner hyphens, such as internal";
    Err(ParseError::new(format!("`{text}` is not a valid view name"), help))
}

pub(super) fn range(text: &str) -> Result<AddressRange, ParseError> {
    text.parse().map_err(|message: String| ParseError::new(message, "write a list such as [private, 192.0.2.0/24]"))
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::{
        Flags, Settings,
        tests::{refused, resolve_with_files},
    };

    const TWO: &str = "[{name: internal, clients: [10.0.0.0/8], addresses: private}, {name: public}]";

    fn file(views: &str, rest: &str) -> String {
        format!("version: 1\nserve: {{views: {views}}}\n{rest}\n")
    }

    fn settings(views: &str, rest: &str) -> Settings {
        resolve_with_files(&[], &file(views, rest), &[], &Flags::default()).unwrap()
    }

    fn publisher(view: &str) -> String {
        format!("publish: {{manager: m, to: [{{name: p, zones: example.com, memory: {{}}, view: {view}}}]}}")
    }

    #[rstest]
    #[case("[]", "", "serve.views: is empty")]
    #[case("{name: a}", "", "write a list")]
    #[case("[{clients: private}]", "", "serve.views[0].name: is missing")]
    #[case("[{name: Internal}]", "", "not a valid view name")]
    #[case("[{name: 'a,b'}]", "", "not a valid view name")]
    #[case("[{name: a}, {name: a}]", "", "serve.views[1].name: is used twice")]
    #[case("[{name: a, clients: [10.0.0.1/8]}]", "", "write 10.0.0.0/8")]
    #[case("[{name: a, addresses: []}]", "", "addresses: is empty")]
    #[case("[{name: a, addresses: null}]", "", "addresses: is empty")]
    #[case("[{name: a, clients: []}]", "", "has no clients")]
    #[case("[{name: a, clients: null}]", "", "has no clients")]
    #[case("[{name: a}, {name: b, clients: private}]", "", "serve.views[1]: `b` has only clients")]
    #[case("[{name: a, clients: [0.0.0.0/0, '::/0']}, {name: b}]", "", "move it up")]
    #[case("[{name: a, clients: 10.0.0.0/8}, {name: b, clients: 10.1.0.0/16}]", "", "move it up")]
    #[case("[{name: a, clients: private}, {name: b, clients: [10.1.0.0/16, 'fd00::/8']}]", "", "move it up")]
    #[case("[{name: a, clients: public}, {name: b, clients: 192.0.2.0/24}]", "", "move it up")]
    #[case(TWO, &publisher("null"), "publish.to[0].view: is required")]
    #[case(TWO, &publisher("internl"), "did you mean `internal`")]
    #[case("null", &publisher("internal"), "add the view")]
    #[case(TWO, "dnsEndpoints: {view: other}", "dnsEndpoints.view: `other` is not in serve.views")]
    fn a_mistake_gets_one_error(#[case] views: &str, #[case] rest: &str, #[case] expected: &str) {
        let error = refused(&file(views, rest));
        assert!(error.contains(expected) && error.matches("help:").count() == 1, "{error}");
    }

    #[test]
    fn a_view_without_clients_can_be_published() {
        let views = "[{name: vpc, clients: []}, {name: public}]";
        assert_eq!(settings(views, &publisher("vpc")).dns_endpoint_view(), Some("public"));
        assert_eq!(settings(views, "dnsEndpoints: {view: vpc}").dns_endpoint_view(), Some("vpc"));
        assert_eq!(settings("null", "").dns_endpoint_view(), None);
    }

    #[test]
    fn a_reload_keeps_the_views() {
        let (running, mut new) = (settings(TWO, ""), settings("[{name: a}]", "dnsEndpoints: {view: a}"));
        let paths: Vec<_> = new.keep_fixed(&running).iter().map(|fixed| fixed.path).collect();
        assert_eq!(paths, ["serve.views", "dnsEndpoints.view"]);
        assert_eq!((new.views(), new.dns_endpoint_view()), (running.views(), Some("public")));
    }
}
