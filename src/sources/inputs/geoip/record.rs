//! Reads the location from one record of a geolocation database.
//!
//! `GeoLite2` and DB-IP nest their fields, as in `country.iso_code`. `IPinfo` has them at the top of the record.

use mcdns_model::geography::{Continent, Country};
use mcdns_zone::clients::{Area, Coordinates};
use serde::{Deserialize, de::IgnoredAny};

/// The location in one record, which many networks can share.
#[derive(Clone, Copy, Default)]
pub(super) struct Place {
    pub(super) coordinates: Option<Coordinates>,
    pub(super) area: Option<Area>,
}

/// The fields of a record that are used.
#[derive(Deserialize)]
pub(super) struct Record {
    location: Option<Location>,
    latitude: Option<Degrees>,
    longitude: Option<Degrees>,
    lat: Option<Degrees>,
    lng: Option<Degrees>,
    country: Option<Code>,
    country_code: Option<Code>,
    continent: Option<Code>,
    continent_code: Option<Code>,
}

#[derive(Deserialize)]
struct Location {
    latitude: Option<Degrees>,
    longitude: Option<Degrees>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Degrees {
    Number(f64),
    Text(String),
    Other(IgnoredAny),
}

/// A field that may have the code of a country or continent.
#[derive(Deserialize)]
#[serde(untagged)]
enum Code {
    Nested {
        iso_code: Option<String>,
        code: Option<String>,
    },
    /// The code or the name.
    Text(String),
    Other(IgnoredAny),
}

impl Record {
    pub(super) fn place(self) -> Place {
        let country = codes([self.country_code, self.country]).find_map(|code| Country::from_code(&code));
        let continent = codes([self.continent_code, self.continent])
            .find_map(|code| Continent::ALL.into_iter().find(|continent| continent.code() == code));
        let nested = self.location.and_then(|location| coordinates(location.latitude, location.longitude));
        Place {
            coordinates: nested.or(coordinates(self.latitude, self.longitude)).or(coordinates(self.lat, self.lng)),
            area: country.map(Area::Country).or(continent.map(Area::Continent)),
        }
    }
}

impl Degrees {
    fn number(self) -> Option<f64> {
        match self {
            Self::Number(number) => Some(number),
            Self::Text(text) => text.trim().parse().ok(),
            Self::Other(_) => None,
        }
    }
}

fn codes(fields: [Option<Code>; 2]) -> impl Iterator<Item = String> {
    fields.into_iter().filter_map(|field| match field? {
        Code::Nested { iso_code, code } => iso_code.or(code),
        Code::Text(text) => Some(text),
        Code::Other(_) => None,
    })
}

fn coordinates(latitude: Option<Degrees>, longitude: Option<Degrees>) -> Option<Coordinates> {
    let latitude = latitude?.number()?;
    let longitude = longitude?.number()?;
    (latitude.abs() <= 90.0 && longitude.abs() <= 180.0).then_some(Coordinates { latitude, longitude })
}
