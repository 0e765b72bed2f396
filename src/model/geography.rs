//! Countries and continents, as geolocation databases and Route 53 name them.

use std::{fmt, sync::LazyLock};

use serde::{Deserialize, Serialize};

/// The code and the continent of each country, sorted by code.
static COUNTRIES: LazyLock<Vec<(&str, Continent)>> = LazyLock::new(|| {
    let mut all = Vec::new();
    for continent in Continent::ALL {
        all.extend(continent.country_codes().split(' ').map(|code| (code, continent)));
    }
    all.sort_unstable();
    all
});

/// A country or territory of ISO 3166-1, or Kosovo (`XK`). Its text form is the two-letter code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "&str")]
pub struct Country(u8);

/// A continent. Its text form is the two-letter code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the names say it all")]
pub enum Continent {
    #[serde(rename = "AF")]
    Africa,
    #[serde(rename = "AN")]
    Antarctica,
    #[serde(rename = "AS")]
    Asia,
    #[serde(rename = "EU")]
    Europe,
    #[serde(rename = "NA")]
    NorthAmerica,
    #[serde(rename = "OC")]
    Oceania,
    #[serde(rename = "SA")]
    SouthAmerica,
}

impl Country {
    /// The number of countries.
    pub const COUNT: u8 = 250;

    /// Returns the country with this code, which must be in upper case.
    pub fn from_code(code: &str) -> Option<Self> {
        let index = COUNTRIES.binary_search_by_key(&code, |(code, _)| code).ok()?;
        u8::try_from(index).ok().map(Self)
    }

    /// Returns all countries, sorted by code.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..Self::COUNT).map(Self)
    }

    /// Returns its position in [`Country::all`]. That may change between releases, so it must not be stored.
    pub fn index(self) -> u8 {
        self.0
    }

    /// Returns its code.
    pub fn code(self) -> &'static str {
        COUNTRIES[usize::from(self.0)].0
    }

    /// Returns its continent. Russia and Cyprus count as Europe, Turkey as Asia, and Timor-Leste as Oceania.
    pub fn continent(self) -> Continent {
        COUNTRIES[usize::from(self.0)].1
    }
}

impl Continent {
    /// All continents.
    pub const ALL: [Self; 7] = [
        Self::Africa,
        Self::Antarctica,
        Self::Asia,
        Self::Europe,
        Self::NorthAmerica,
        Self::Oceania,
        Self::SouthAmerica,
    ];

    /// Returns its code.
    pub fn code(self) -> &'static str {
        match self {
            Self::Africa => "AF",
            Self::Antarctica => "AN",
            Self::Asia => "AS",
            Self::Europe => "EU",
            Self::NorthAmerica => "NA",
            Self::Oceania => "OC",
            Self::SouthAmerica => "SA",
        }
    }

    fn country_codes(self) -> &'static str {
        match self {
            Self::Africa => {
                "AO BF BI BJ BW CD CF CG CI CM CV DJ DZ EG EH ER ET GA GH GM GN GQ GW KE KM LR LS LY MA MG ML MR \
                 MU MW MZ NA NE NG RE RW SC SD SH SL SN SO SS ST SZ TD TG TN TZ UG YT ZA ZM ZW"
            }
            Self::Antarctica => "AQ BV GS HM TF",
            Self::Asia => {
                "AE AF AM AZ BD BH BN BT CC CN GE HK ID IL IN IO IQ IR JO JP KG KH KP KR KW KZ LA LB LK MM MN MO \
                 MV MY NP OM PH PK PS QA SA SG SY TH TJ TM TR TW UZ VN YE"
            }
            Self::Europe => {
                "AD AL AT AX BA BE BG BY CH CY CZ DE DK EE ES FI FO FR GB GG GI GR HR HU IE IM IS IT JE LI LT LU \
                 LV MC MD ME MK MT NL NO PL PT RO RS RU SE SI SJ SK SM UA VA XK"
            }
            Self::NorthAmerica => {
                "AG AI AW BB BL BM BQ BS BZ CA CR CU CW DM DO GD GL GP GT HN HT JM KN KY LC MF MQ MS MX NI PA PM \
                 PR SV SX TC TT US VC VG VI"
            }
            Self::Oceania => "AS AU CK CX FJ FM GU KI MH MP NC NF NR NU NZ PF PG PN PW SB TK TL TO TV UM VU WF WS",
            Self::SouthAmerica => "AR BO BR CL CO EC FK GF GY PE PY SR UY VE",
        }
    }
}

impl TryFrom<String> for Country {
    type Error = String;

    fn try_from(code: String) -> Result<Self, String> {
        Self::from_code(&code).ok_or_else(|| format!("`{code}` is not a country code"))
    }
}

impl From<Country> for &str {
    fn from(country: Country) -> Self {
        country.code()
    }
}

impl fmt::Debug for Country {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_country_has_its_own_code() {
        assert_eq!(COUNTRIES.len(), usize::from(Country::COUNT));
        for country in Country::all() {
            assert_eq!(country.code().len(), 2);
            assert_eq!(Country::from_code(country.code()), Some(country));
        }
        assert_eq!(["UK", "EU", "de"].map(Country::from_code), [None; 3]);
    }

    #[test]
    fn a_country_and_a_continent_may_have_the_same_code() {
        let namibia = Country::from_code("NA").unwrap();
        assert_eq!(namibia.continent(), Continent::Africa);
        assert_eq!(serde_json::to_string(&(namibia, Continent::NorthAmerica)).unwrap(), r#"["NA","NA"]"#);
    }
}
