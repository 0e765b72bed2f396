//! What client rules can know about a network from a geolocation database.

use mcdns_model::geography::{Continent, Country};

/// The country of a network, or its continent if the database has no country for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Area {
    /// A country, which implies its continent.
    Country(Country),
    /// An unknown country on this continent.
    Continent(Continent),
}

impl Area {
    /// Returns all areas, in the order of their indices.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        Country::all().map(Self::Country).chain(Continent::ALL.map(Self::Continent))
    }

    pub(super) fn index(self) -> u16 {
        match self {
            Self::Country(country) => country.index().into(),
            Self::Continent(continent) => u16::from(Country::COUNT) + continent as u16,
        }
    }

    /// Returns its country, if that is known.
    pub fn country(self) -> Option<Country> {
        match self {
            Self::Country(country) => Some(country),
            Self::Continent(_) => None,
        }
    }

    /// Returns its continent.
    pub fn continent(self) -> Continent {
        match self {
            Self::Country(country) => country.continent(),
            Self::Continent(continent) => continent,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_index_is_the_position_among_all_areas() {
        assert!(Area::all().zip(0..).all(|(area, position)| area.index() == position));
    }
}
