//! The locations of Route 53's geolocation and IP-based routing.
//!
//! Route 53's lists differ from those of client rules (Developer Guide, "Values for geolocation records").

use std::{collections::BTreeMap, fmt};

use crate::{
    check::shorten,
    geography::{Continent, Country},
};

pub(super) const CONTINENT: &str = "aws/geolocation-continent-code";
pub(super) const COUNTRY: &str = "aws/geolocation-country-code";
pub(super) const SUBDIVISION: &str = "aws/geolocation-subdivision-code";
pub(super) const CIDR_LOCATION: &str = "aws/cidr-location";
/// The country or CIDR location of the set for all other clients.
const DEFAULT_LOCATION: &str = "*";
/// Route 53 refuses these countries, because it knows no addresses there (API reference, `GeoLocation`).
pub const UNLOCATED_COUNTRIES: [&str; 4] = ["BV", "CX", "EH", "HM"];
const US_STATES: &str = "AK AL AR AZ CA CO CT DC DE FL GA HI IA ID IL IN KS KY LA MA MD ME MI MN MO MS MT NC ND NE NH NJ \
                         NM NV NY OH OK OR PA RI SC SD TN TX UT VA VT WA WI WV WY";
/// For Crimea and Sevastopol, `ListGeoLocations` has returned 11 and 20, and ISO 3166-2 has 43 and 40.
const UA_REGIONS: &str = "05 07 09 11 12 14 18 20 21 23 26 30 32 35 40 43 46 48 51 53 56 59 61 63 65 68 71 74 77";

/// The clients that Route 53 may answer with a record set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SetClients<'a> {
    /// Any client.
    All,
    /// The clients in a continent.
    Continent(&'a str),
    /// The clients in a country.
    Country(&'a str),
    /// The clients in a part of a country.
    Subdivision {
        /// The code of the country.
        country: &'a str,
        /// The code of the part.
        code: &'a str,
    },
    /// The clients in a location of a CIDR collection.
    Networks(&'a str),
}

/// A location that Route 53 does not know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownPlace {
    /// The property with the wrong value.
    pub property: &'static str,
    /// What to write instead.
    pub help: String,
}

impl<'a> SetClients<'a> {
    /// Returns the clients of a record set with these properties.
    pub fn of(properties: &'a BTreeMap<String, String>) -> Self {
        let value = |name: &str| properties.get(name).map(String::as_str);
        if let Some(continent) = value(CONTINENT) {
            return Self::Continent(continent);
        }
        match (value(COUNTRY), value(SUBDIVISION), value(CIDR_LOCATION)) {
            (Some(DEFAULT_LOCATION), None, _) | (None, None, None | Some(DEFAULT_LOCATION)) => Self::All,
            (country, Some(code), _) => Self::Subdivision { country: country.unwrap_or_default(), code },
            (Some(country), None, _) => Self::Country(country),
            (None, None, Some(location)) => Self::Networks(location),
        }
    }

    /// Returns the properties of a geolocation set for these clients. Networks have none.
    pub fn geolocation(self) -> Vec<(String, String)> {
        let properties = match self {
            Self::All => vec![(COUNTRY, DEFAULT_LOCATION)],
            Self::Continent(code) => vec![(CONTINENT, code)],
            Self::Country(code) => vec![(COUNTRY, code)],
            Self::Subdivision { country, code } => vec![(COUNTRY, country), (SUBDIVISION, code)],
            Self::Networks(_) => Vec::new(),
        };
        properties.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// Whether a set with these clients also answers those of `other`, once that set is gone.
    pub fn includes(self, other: Self) -> bool {
        match (self, other) {
            (Self::All, _) => true,
            (Self::Continent(continent), Self::Country(country) | Self::Subdivision { country, .. }) => {
                continent_of(country).is_some_and(|own| own.code() == continent)
            }
            (Self::Country(own), Self::Subdivision { country, .. }) => own == country,
            _ => self == other,
        }
    }

    /// Checks that Route 53 knows the location.
    ///
    /// # Errors
    ///
    /// It does not.
    pub fn check(self) -> Result<(), UnknownPlace> {
        let (property, help) = match self {
            Self::All | Self::Networks(_) => return Ok(()),
            Self::Continent(code) => (CONTINENT, continent_help(code)),
            Self::Country(code) => (COUNTRY, country_help(code)),
            Self::Subdivision { country, code } => (SUBDIVISION, subdivision_help(country, code)),
        };
        help.map_or(Ok(()), |help| Err(UnknownPlace { property, help }))
    }
}

fn continent_of(country: &str) -> Option<Continent> {
    if country == "TR" { Some(Continent::Europe) } else { Country::from_code(country).map(Country::continent) }
}

fn means_default(code: &str) -> bool {
    code == DEFAULT_LOCATION || code.eq_ignore_ascii_case("default")
}

/// Returns what to write instead of a continent; `None` if it is valid.
fn continent_help(code: &str) -> Option<String> {
    let codes = Continent::ALL.map(Continent::code);
    if codes.contains(&code) {
        None
    } else if means_default(code) {
        Some("for the default location, remove it, and write `*` as the country code".to_owned())
    } else if let Some(meant) = codes.iter().find(|known| known.eq_ignore_ascii_case(code)) {
        Some(format!("write `{meant}`"))
    } else {
        Some(format!("write one of {}", codes.join(", ")))
    }
}

/// Returns what to write instead of a country; `None` if it is valid.
fn country_help(code: &str) -> Option<String> {
    let upper = code.to_ascii_uppercase();
    let meant = if upper == "UK" { "GB" } else { &upper };
    if means_default(code) {
        Some("for the default location, write `*`".to_owned())
    } else if UNLOCATED_COUNTRIES.contains(&meant) {
        Some("Route 53 cannot locate clients there, so write their continent instead".to_owned())
    } else if Country::from_code(meant).is_none() {
        Some("write a code of ISO 3166-1, such as `DE`, or `*` for the default location".to_owned())
    } else {
        (meant != code).then(|| format!("write `{meant}`"))
    }
}

/// Returns what to write instead of a subdivision; `None` if it is valid.
fn subdivision_help(country: &str, code: &str) -> Option<String> {
    let (known, example) = match country {
        "US" => (US_STATES, "CA"),
        "UA" => (UA_REGIONS, "30"),
        _ => return Some("only the country codes `US` and `UA` have subdivisions".to_owned()),
    };
    let upper = code.to_ascii_uppercase();
    let meant = upper.rsplit('-').next().unwrap_or_default();
    if known.split(' ').any(|one| one == meant) {
        (meant != code).then(|| format!("write `{meant}`"))
    } else {
        Some(format!("write the second part of a code of ISO 3166-2, such as `{example}`"))
    }
}

impl fmt::Display for SetClients<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("the default location"),
            Self::Continent(code) => write!(f, "the continent {}", shorten(code)),
            Self::Country(code) => write!(f, "the country {}", shorten(code)),
            Self::Subdivision { country, code } => write!(f, "the subdivision {}-{}", shorten(country), shorten(code)),
            Self::Networks(location) => write!(f, "the CIDR location {}", shorten(location)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{SetClients::*, *};

    #[test]
    fn a_location_includes_itself_and_the_narrower_ones() {
        let widest_first = [All, Continent("NA"), Country("US"), Subdivision { country: "US", code: "CA" }];
        for (index, one) in widest_first.iter().enumerate() {
            for (other_index, other) in widest_first.iter().enumerate() {
                assert_eq!(one.includes(*other), index <= other_index);
            }
            assert_eq!(one.includes(Country("DE")), index == 0);
        }
    }

    #[test]
    fn a_set_without_a_location_has_all_clients() {
        for (name, value) in [(COUNTRY, "*"), (CIDR_LOCATION, "*"), ("aws/region", "us-east-2")] {
            assert_eq!(SetClients::of(&[(name.to_owned(), value.to_owned())].into()), All);
        }
    }

    #[test]
    fn turkey_is_in_europe() {
        assert!(Continent("EU").includes(Country("TR")) && !Continent("AS").includes(Country("TR")));
    }
}
