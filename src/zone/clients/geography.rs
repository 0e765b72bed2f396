//! Positions on the globe, and the table that gives the position and the country of a client's address, compiled from a
//! geolocation database.

use std::{collections::BTreeMap, fmt, net::IpAddr};

use ipnet::IpNet;
use mcdns_model::geography::Country;

use super::{Area, Coordinates, countries::CountryTable, ranges::Ranges};

const EARTH_RADIUS_KM: f32 = 6371.0;

/// A position on the unit sphere, so that a query compares distances without trigonometry.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Point([f32; 3]);

/// The coordinates and countries of networks, compiled from a geolocation database.
#[derive(Default)]
pub struct GeoTable {
    ranges: Ranges,
    points: Vec<Point>,
    pub(super) countries: CountryTable,
    has_countries: bool,
}

/// Builds a [`GeoTable`].
#[derive(Debug, Default)]
pub struct GeoTableBuilder {
    table: GeoTable,
    /// Indices of points by tenths of a degree.
    indices: BTreeMap<[i16; 2], u32>,
}

impl Point {
    #[expect(clippy::cast_possible_truncation, reason = "single precision resolves about a metre")]
    pub(super) fn at(coordinates: Coordinates) -> Self {
        let latitude = coordinates.latitude.to_radians();
        let longitude = coordinates.longitude.to_radians();
        let vector = [latitude.cos() * longitude.cos(), latitude.cos() * longitude.sin(), latitude.sin()];
        Self(vector.map(|part| part as f32))
    }

    /// The square of the straight line to another point, which grows with the distance on the surface.
    #[inline]
    pub(super) fn squared_chord(self, other: Self) -> f32 {
        self.0.iter().zip(other.0).map(|(one, other)| (one - other) * (one - other)).sum()
    }

    pub(super) fn kilometres(squared_chord: f32) -> f32 {
        2.0 * EARTH_RADIUS_KM * (squared_chord.sqrt() / 2.0).min(1.0).asin()
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [x, y, z] = self.0;
        write!(f, "latitude {:.1}, longitude {:.1}", z.asin().to_degrees(), y.atan2(x).to_degrees())
    }
}

impl GeoTable {
    /// Whether no network has coordinates.
    pub fn is_empty(&self) -> bool {
        self.points.is_empty()
    }

    /// Whether any network has a country.
    pub fn has_countries(&self) -> bool {
        self.has_countries
    }

    /// Returns the position of an address, and the length of the prefix that shares it.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub(super) fn find(&self, address: IpAddr) -> (Option<Point>, u8) {
        let (index, prefix) = self.ranges.find(address);
        (index.map(|index| self.points[index]), prefix)
    }
}

/// Compares pointers, because comparing millions of ranges would delay every rebuild of the client map.
impl PartialEq for GeoTable {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

/// Omits the ranges, of which there are millions.
impl fmt::Debug for GeoTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GeoTable").field("points", &self.points.len()).finish_non_exhaustive()
    }
}

impl GeoTableBuilder {
    /// Adds a network, rounding its coordinates to a tenth of a degree. This is fast only in order of address.
    #[expect(clippy::cast_possible_truncation, reason = "valid coordinates fit, and give fewer than 7 million points")]
    pub fn push(&mut self, network: IpNet, coordinates: Coordinates) {
        let tenths = [coordinates.latitude, coordinates.longitude].map(|degrees| (degrees * 10.0).round() as i16);
        let index = *self.indices.entry(tenths).or_insert_with(|| {
            let [latitude, longitude] = tenths.map(|tenths| f64::from(tenths) / 10.0);
            self.table.points.push(Point::at(Coordinates { latitude, longitude }));
            (self.table.points.len() - 1) as u32
        });
        self.table.ranges.push(network, index);
    }

    /// Sets the country of a network.
    pub fn push_country(&mut self, network: IpNet, country: Country) {
        self.push_area(network, Area::Country(country));
    }

    /// Sets the country or continent of a network. This is fast only in order of address.
    pub fn push_area(&mut self, network: IpNet, area: Area) {
        self.table.has_countries |= area.country().is_some();
        self.table.countries.ranges.push(network, area.index());
    }

    /// Returns the table.
    pub fn finish(mut self) -> GeoTable {
        self.table.ranges.finish();
        self.table.countries.ranges.finish();
        self.table
    }
}
