//! The places that Route 53 knows. These lists do not use those of mcdns, so that tests can compare the two.

/// The code, the name and the countries of each continent (Developer Guide, "Values for geolocation records").
///
/// Route 53 puts CY and TR in Europe. It has no addresses for BV, CX, EH and HM, and refuses records for them.
const CONTINENTS: [(&str, &str, &str); 7] = [
    (
        "AF",
        "Africa",
        "AO BF BI BJ BW CD CF CG CI CM CV DJ DZ EG ER ET GA GH GM GN GQ GW KE KM LR LS LY MA MG ML MR MU MW MZ NA NE \
         NG RE RW SC SD SH SL SN SO SS ST SZ TD TG TN TZ UG YT ZA ZM ZW",
    ),
    ("AN", "Antarctica", "AQ GS TF"),
    (
        "AS",
        "Asia",
        "AE AF AM AZ BD BH BN BT CC CN GE HK ID IL IN IO IQ IR JO JP KG KH KP KR KW KZ LA LB LK MM MN MO MV MY NP OM \
         PH PK PS QA SA SG SY TH TJ TM TW UZ VN YE",
    ),
    (
        "EU",
        "Europe",
        "AD AL AT AX BA BE BG BY CH CY CZ DE DK EE ES FI FO FR GB GG GI GR HR HU IE IM IS IT JE LI LT LU LV MC MD ME \
         MK MT NL NO PL PT RO RS RU SE SI SJ SK SM TR UA VA XK",
    ),
    (
        "NA",
        "North America",
        "AG AI AW BB BL BM BQ BS BZ CA CR CU CW DM DO GD GL GP GT HN HT JM KN KY LC MF MQ MS MX NI PA PM PR SV SX TC \
         TT US VC VG VI",
    ),
    ("OC", "Oceania", "AS AU CK FJ FM GU KI MH MP NC NF NR NU NZ PF PG PN PW SB TK TL TO TV UM VU WF WS"),
    ("SA", "South America", "AR BO BR CL CO EC FK GF GY PE PY SR UY VE"),
];

/// The subdivisions of ISO 3166-2. Route 53 lists the territories of the United States as countries.
///
/// `ListGeoLocations` has also returned 11 for Crimea and 20 for Sevastopol.
const SUBDIVISIONS: [(&str, &str); 2] = [
    (
        "US",
        "AK AL AR AZ CA CO CT DC DE FL GA HI IA ID IL IN KS KY LA MA MD ME MI MN MO MS MT NC ND NE NH NJ NM NV NY OH \
         OK OR PA RI SC SD TN TX UT VA VT WA WI WV WY",
    ),
    ("UA", "05 07 09 11 12 14 18 20 21 23 26 30 32 35 40 43 46 48 51 53 56 59 61 63 65 68 71 74 77"),
];

/// The regions (API reference, `ResourceRecordSet`), with the approximate latitude and longitude of their cities.
const REGIONS: &[(&str, f64, f64)] = &[
    ("af-south-1", -33.9, 18.4),
    ("ap-east-1", 22.3, 114.2),
    ("ap-east-2", 25.0, 121.6),
    ("ap-northeast-1", 35.7, 139.7),
    ("ap-northeast-2", 37.6, 127.0),
    ("ap-northeast-3", 34.7, 135.5),
    ("ap-south-1", 19.1, 72.9),
    ("ap-south-2", 17.4, 78.5),
    ("ap-southeast-1", 1.4, 103.8),
    ("ap-southeast-2", -33.9, 151.2),
    ("ap-southeast-3", -6.2, 106.8),
    ("ap-southeast-4", -37.8, 145.0),
    ("ap-southeast-5", 3.1, 101.7),
    ("ap-southeast-6", -36.8, 174.8),
    ("ap-southeast-7", 13.8, 100.5),
    ("ca-central-1", 45.5, -73.6),
    ("ca-west-1", 51.0, -114.1),
    ("cn-north-1", 39.9, 116.4),
    ("cn-northwest-1", 37.5, 105.2),
    ("eu-central-1", 50.1, 8.7),
    ("eu-central-2", 47.4, 8.5),
    ("eu-north-1", 59.3, 18.1),
    ("eu-south-1", 45.5, 9.2),
    ("eu-south-2", 41.6, -0.9),
    ("eu-west-1", 53.3, -6.3),
    ("eu-west-2", 51.5, -0.1),
    ("eu-west-3", 48.9, 2.4),
    ("eusc-de-east-1", 52.4, 13.1),
    ("il-central-1", 32.1, 34.8),
    ("me-central-1", 25.2, 55.3),
    ("me-south-1", 26.1, 50.6),
    ("mx-central-1", 20.6, -100.4),
    ("sa-east-1", -23.6, -46.6),
    ("us-east-1", 39.0, -77.5),
    ("us-east-2", 40.0, -83.0),
    ("us-gov-east-1", 40.0, -83.0),
    ("us-gov-west-1", 45.8, -119.7),
    ("us-west-1", 37.4, -121.9),
    ("us-west-2", 45.8, -119.7),
];

/// A point on the globe, in degrees.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Position {
    latitude: f64,
    longitude: f64,
}

impl Position {
    /// Parses a latitude and a longitude. `None` if one is out of range.
    pub(super) fn parse((latitude, longitude): &(String, String)) -> Option<Self> {
        let position = Self { latitude: latitude.parse().ok()?, longitude: longitude.parse().ok()? };
        (position.latitude.abs() <= 90.0 && position.longitude.abs() <= 180.0).then_some(position)
    }

    /// The great-circle distance in radians, by the haversine formula.
    pub(super) fn distance(self, other: Self) -> f64 {
        let haversine = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
        let scale = self.latitude.to_radians().cos() * other.latitude.to_radians().cos();
        let sum = haversine(self.latitude - other.latitude) + scale * haversine(self.longitude - other.longitude);
        2.0 * sum.min(1.0).sqrt().asin()
    }
}

/// The codes of the countries that Route 53 can locate.
pub fn countries() -> impl Iterator<Item = &'static str> {
    CONTINENTS.into_iter().flat_map(|(_, _, countries)| countries.split(' '))
}

/// The code of the continent in which Route 53 lists a country. `None` if it cannot locate the country.
pub fn continent_of(country: &str) -> Option<&'static str> {
    let found = CONTINENTS.into_iter().find(|(_, _, countries)| countries.split(' ').any(|code| code == country));
    found.map(|(code, _, _)| code)
}

/// The names of the AWS regions.
pub fn regions() -> impl Iterator<Item = &'static str> {
    REGIONS.iter().map(|&(name, _, _)| name)
}

pub(super) fn continent_name(code: &str) -> Option<&'static str> {
    CONTINENTS.into_iter().find(|&(known, _, _)| known == code).map(|(_, name, _)| name)
}

pub(super) fn has_subdivision(country: &str, subdivision: &str) -> bool {
    SUBDIVISIONS.into_iter().any(|(known, codes)| known == country && codes.split(' ').any(|code| code == subdivision))
}

/// `None` if the region does not exist.
pub(super) fn region_position(region: &str) -> Option<Position> {
    let &(_, latitude, longitude) = REGIONS.iter().find(|&&(name, _, _)| name == region)?;
    Some(Position { latitude, longitude })
}

/// The position of the region of a Local Zone group, such as `us-west-2-lax-1`. Any group of that form exists.
pub(super) fn local_zone_position(group: &str) -> Option<Position> {
    let (rest, number) = group.rsplit_once('-')?;
    let (region, city) = rest.rsplit_once('-')?;
    let is_city = !city.is_empty() && city.bytes().all(|octet| octet.is_ascii_lowercase());
    if is_city && number.parse::<u8>().is_ok() { region_position(region) } else { None }
}
