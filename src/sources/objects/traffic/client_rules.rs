//! Validates `spec.clientRules` of a TrafficPolicy.

use ipnet::IpNet;
use mcdns_config::parse;
use mcdns_crds::policy::{ClientMatchSpec, ClientRuleSpec};
use mcdns_model::{
    check::shorten,
    collections::{CollectBTree as _, SortedMap, SortedSet},
    geography::{Continent, Country},
    level_label,
    traffic::{ClientMatch, ClientRule, ClientRules, WhenDown},
};

use super::{check_unique, each, one_of, policy::tier};
use crate::objects::field::FieldError;

const FIELD: &str = "spec.clientRules";
const WHEN_DOWN: [(&str, WhenDown); 2] = [("Leave", WhenDown::Leave), ("Stay", WhenDown::Stay)];

/// The field in which each value was first listed.
#[derive(Default)]
struct Listed {
    countries: SortedMap<Country, String>,
    continents: SortedMap<Continent, String>,
    networks: SortedMap<IpNet, String>,
}

/// Parses the rules.
pub(super) fn client_rules(spec: &[ClientRuleSpec]) -> Result<ClientRules, FieldError> {
    if spec.len() > ClientRules::MAX {
        let help = format!("write at most {}; one rule can match many countries and networks", ClientRules::MAX);
        return Err(FieldError::invalid(FIELD, format!("has {} entries", spec.len())).help(help));
    }
    let mut listed = Listed::default();
    let rules = each(FIELD, spec, |field, rule| client_rule(field, rule, &mut listed))?;
    check_unique(FIELD, rules.iter().map(|rule| &rule.name))?;
    Ok(rules.into())
}

fn client_rule(field: &str, spec: &ClientRuleSpec, listed: &mut Listed) -> Result<ClientRule, FieldError> {
    let field = |name: &str| format!("{field}.{name}");
    let help = "write at most 63 letters, digits and inner hyphens, such as europe";
    if spec.name.is_empty() {
        return Err(FieldError::missing(field("name")).help(help));
    }
    if level_label(&spec.name).is_none() {
        let message = format!("`{}` is not a DNS label", shorten(&spec.name));
        return Err(FieldError::invalid(field("name"), message).help(help));
    }
    let when_down = spec.when_down.as_deref().map(|text| one_of(&field("whenDown"), text, &WHEN_DOWN));
    Ok(ClientRule {
        name: spec.name.as_str().into(),
        clients: client_match(&field("match"), &spec.clients, listed)?,
        to: tier(&field("to"), &spec.to)?,
        when_down: when_down.transpose()?.unwrap_or_default(),
    })
}

fn client_match(field: &str, spec: &ClientMatchSpec, listed: &mut Listed) -> Result<ClientMatch, FieldError> {
    if *spec == ClientMatchSpec::default() {
        let help = "add countries, continents or networks; for all other clients, use spec.failover.tiers instead";
        return Err(FieldError::invalid(field, "matches no client").help(help));
    }
    Ok(ClientMatch {
        countries: values(&format!("{field}.countries"), &spec.countries, country, &mut listed.countries)?,
        continents: values(&format!("{field}.continents"), &spec.continents, continent, &mut listed.continents)?,
        networks: values(&format!("{field}.networks"), &spec.networks, network, &mut listed.networks)?,
    })
}

/// Parses a list, and refuses a value that this or another rule has already listed.
fn values<T: Ord + Copy>(
    field: &str,
    texts: &[String],
    parse: fn(&str, &str) -> Result<T, FieldError>,
    listed: &mut SortedMap<T, String>,
) -> Result<SortedSet<T>, FieldError> {
    let values = each(field, texts, |field, text| {
        let value = parse(field, text)?;
        match listed.insert(value, field.to_owned()) {
            Some(first) => Err(FieldError::invalid(field, format!("repeats {first}")).help("keep one of them")),
            None => Ok(value),
        }
    })?;
    Ok(values.into_iter().collect_btree())
}

fn country(field: &str, text: &str) -> Result<Country, FieldError> {
    Country::from_code(text).ok_or_else(|| {
        let upper_case = text.to_ascii_uppercase();
        let help = match upper_case.as_str() {
            "UK" => "write GB for the United Kingdom".to_owned(),
            "EL" => "write GR for Greece".to_owned(),
            "EU" => {
                "list the member states of the European Union, or write `continents: [EU]` for all of Europe".to_owned()
            }
            code if Country::from_code(code).is_some() => format!("write {code}"),
            _ => "write a two-letter code of ISO 3166-1, such as DE".to_owned(),
        };
        FieldError::invalid(field, format!("`{}` is not a country code", shorten(text))).help(help)
    })
}

fn continent(field: &str, text: &str) -> Result<Continent, FieldError> {
    one_of(field, text, &Continent::ALL.map(|continent| (continent.code(), continent)))
}

fn network(field: &str, text: &str) -> Result<IpNet, FieldError> {
    let network =
        parse::network(&shorten(text)).map_err(|error| FieldError::invalid(field, error.message).help(error.help))?;
    if network.addr().to_canonical() != network.addr() {
        return Err(FieldError::invalid(field, "is an IPv4-mapped network").help("write the IPv4 network"));
    }
    Ok(network)
}
