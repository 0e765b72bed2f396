//! Reads and checks the routing properties of one record set, such as `aws/weight`. They have the same names and
//! meaning as in external-dns.

use std::collections::BTreeMap;

use mcdns_model::{
    check::shorten,
    discovery::{RoutingKind, SetClients, UnknownPlace},
};
use mcdns_plan::{CurrentName, CurrentZone, RecordSet};

use crate::wire::{
    CIDR_COLLECTION, CIDR_LOCATION, CONTINENT, COUNTRY, FAILOVER, GEOPROXIMITY_BIAS, GEOPROXIMITY_COORDINATES,
    GEOPROXIMITY_REGION, GEOPROXIMITY_ZONE_GROUP, HEALTH_CHECK, MULTI_VALUE, SUBDIVISION, WEIGHT,
};

/// The ways to give the place of a geoproximity set.
const GEOPROXIMITY_PLACES: [&str; 3] = [GEOPROXIMITY_REGION, GEOPROXIMITY_ZONE_GROUP, GEOPROXIMITY_COORDINATES];

/// Where the sets were written, which decides the terms in messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// In the entries of DNSEndpoints.
    Entries,
    /// In the annotations of objects.
    Annotations,
}

impl Origin {
    pub(crate) fn identifier(self) -> &'static str {
        match self {
            Self::Entries => "setIdentifier",
            Self::Annotations => "set-identifier",
        }
    }

    pub(crate) fn plural(self) -> &'static str {
        match self {
            Self::Entries => "entries",
            Self::Annotations => "annotated objects",
        }
    }

    pub(crate) fn property(self, name: &str) -> String {
        match self {
            Self::Entries => name.to_owned(),
            Self::Annotations => format!("the annotation {}", name.replace('/', "-")),
        }
    }

    fn wrong_value(self, name: &str, value: &str, help: &str) -> String {
        format!("{} is `{}`; {help}", self.property(name), shorten(value))
    }
}

/// The locations that a hosted zone has and the built-in lists lack. Route 53 has accepted them, so they are valid.
#[derive(Debug, Default)]
pub(crate) struct UnlistedLocations(Vec<BTreeMap<String, String>>);

impl UnlistedLocations {
    pub(crate) fn of(zone: &CurrentZone) -> Self {
        let sets = zone.names.values().flat_map(CurrentName::all_sets);
        let mut unlisted = Self::default();
        for (set, _) in sets {
            let location = SetClients::of(&set.properties);
            if location.check().is_err() && !unlisted.contains(location) {
                unlisted.0.push(set.properties.clone());
            }
        }
        unlisted
    }

    fn contains(&self, location: SetClients<'_>) -> bool {
        self.0.iter().any(|properties| SetClients::of(properties) == location)
    }
}

pub(crate) fn policy(set: &RecordSet) -> Option<RoutingKind> {
    RoutingKind::of(&set.properties)
}

/// Reads a boolean as external-dns does, for which any other value is false (`GetBoolProviderSpecificProperty`).
pub(crate) fn is_true(value: &str) -> bool {
    value == "true"
}

/// Removes the routing policy and the health check from `rest`, and returns them in canonical form.
pub(crate) fn take_policy(
    rest: &mut BTreeMap<String, String>,
    origin: Origin,
    unlisted: Option<&UnlistedLocations>,
) -> Result<BTreeMap<String, String>, String> {
    rest.retain(|name, value| name != MULTI_VALUE || value != "false");
    if let [one, other, ..] = RoutingKind::all_in(rest).map(RoutingKind::as_str).collect::<Vec<_>>()[..] {
        return Err(format!("it has both {one} and {other} routing; choose one"));
    }
    let has = |name: &str| rest.contains_key(name);
    let places: Vec<_> = GEOPROXIMITY_PLACES.into_iter().filter(|name| has(name)).collect();
    if let [one, other, ..] = places[..] {
        return Err(format!("it has both {} and {}; choose one", origin.property(one), origin.property(other)));
    }
    // Properties that Route 53 would not store stay in `rest`.
    let is_geoproximity = !places.is_empty();
    let has_continent = has(CONTINENT);
    let has_cidr = has(CIDR_COLLECTION) && has(CIDR_LOCATION);
    let is_stored = |name: &&&str| match **name {
        COUNTRY | SUBDIVISION => !has_continent,
        GEOPROXIMITY_BIAS => is_geoproximity,
        CIDR_COLLECTION | CIDR_LOCATION => has_cidr,
        _ => true,
    };
    let names = RoutingKind::ALL.into_iter().flat_map(RoutingKind::properties).chain([&HEALTH_CHECK]).filter(is_stored);
    let mut taken = BTreeMap::from_iter(is_geoproximity.then(|| (GEOPROXIMITY_BIAS.to_owned(), "0".to_owned())));
    for (name, value) in names.filter_map(|name| rest.remove_entry(*name)) {
        let canonical = canonical(&name, value.trim());
        let canonical = canonical.map_err(|valid| origin.wrong_value(&name, &value, &format!("write {valid}")))?;
        taken.insert(name, canonical);
    }
    let location = SetClients::of(&taken);
    if let Err(UnknownPlace { property, help }) = location.check()
        && !unlisted.is_some_and(|unlisted| unlisted.contains(location))
    {
        return Err(origin.wrong_value(property, taken.get(property).map_or("", String::as_str), &help));
    }
    Ok(taken)
}

/// Returns a value as Route 53 returns it. The error says which values are valid.
fn canonical(name: &str, text: &str) -> Result<String, &'static str> {
    match name {
        WEIGHT => text.parse::<u8>().map(|weight| weight.to_string()).map_err(|_| "0 to 255"),
        GEOPROXIMITY_BIAS => {
            let bias = text.parse::<i8>().ok().filter(|bias| (-99..=99).contains(bias));
            bias.map(|bias| bias.to_string()).ok_or("-99 to 99")
        }
        FAILOVER => {
            let role = Some(text.to_uppercase()).filter(|role| role == "PRIMARY" || role == "SECONDARY");
            role.ok_or("PRIMARY or SECONDARY")
        }
        MULTI_VALUE => Ok(String::new()),
        GEOPROXIMITY_COORDINATES => {
            let text = text.replace(' ', "");
            let is_valid = text
                .split_once(',')
                .is_some_and(|(latitude, longitude)| is_degrees(latitude, 90.0) && is_degrees(longitude, 180.0));
            is_valid.then_some(text).ok_or("a latitude and a longitude with at most two decimals, such as `50.11,8.68`")
        }
        _ => Ok(text.to_owned()),
    }
}

/// Whether a text is a coordinate that Route 53 accepts (API reference, `Coordinates`).
fn is_degrees(text: &str, limit: f64) -> bool {
    let digits = text.trim_start_matches(['-', '+']);
    let (whole, decimals) = digits.split_once('.').unwrap_or((digits, ""));
    let is_decimal = !whole.is_empty() && whole.chars().chain(decimals.chars()).all(|one| one.is_ascii_digit());
    is_decimal && decimals.len() <= 2 && text.parse::<f64>().is_ok_and(|degrees| degrees.abs() <= limit)
}
