//! The runtime source for locating DNS clients: the `clients` settings and the MaxMind database that they name.

mod record;

use std::{
    collections::HashMap,
    error::Error,
    fmt::Display,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::future::BoxFuture;
use maxminddb::{Reader, WithinOptions};
use mcdns_config::Settings;
use mcdns_model::check::{Finding, Reason};
use mcdns_runtime::{Change, Source, SourceEvent, SourceId, SourceStatus};
use mcdns_zone::clients::{ClientOptions, GeoTable, GeoTableBuilder};
use tokio::task::{JoinHandle, spawn_blocking};

use self::record::{Place, Record};
use crate::master_file::FileWatch;

const ID: SourceId = SourceId("clients");
/// The most networks that a database may yield per node of its search tree. A plain tree has about one, and shared
/// subtrees add more. Without a limit, a damaged tree with a cycle would yield up to 2¹²⁸ networks.
const NETWORKS_PER_NODE: usize = 16;

type Loaded = Result<GeoTable, Box<Finding>>;

/// Follows `clients.*` and `serve.rotateAddresses`, and reloads the database when its file changes.
pub struct ClientSource {
    database: Option<PathBuf>,
    watch: FileWatch,
    /// Compiling a database takes seconds, so it runs on another thread.
    loading: Option<JoinHandle<Loaded>>,
    /// Whether the database in use has coordinates and countries. A new version of the file that loses either is
    /// refused.
    contents: Contents,
}

/// What a database tells about its networks.
#[derive(Clone, Copy, Default)]
struct Contents {
    has_coordinates: bool,
    has_countries: bool,
}

impl ClientSource {
    /// Reads the database, so that the first answers already use it. An unusable one gives a finding.
    pub fn launch(settings: &Settings) -> (Self, SourceEvent) {
        Self::with_options(settings.client_options())
    }

    fn with_options(options: ClientOptions) -> (Self, SourceEvent) {
        let database = options.geoip_database.clone();
        let watch = FileWatch::new(database.clone());
        let loaded = database.as_deref().map(read_geoip).transpose();
        let contents = if let Ok(Some(table)) = &loaded { Contents::of(table) } else { Contents::default() };
        let mut first = event(loaded);
        first.changes.push(Change::ClientOptions(Box::new(options)));
        (Self { database, watch, loading: None, contents }, first)
    }

    fn replace_options(&mut self, options: ClientOptions) -> SourceEvent {
        if self.database != options.geoip_database {
            self.contents = Contents::default();
        }
        self.database.clone_from(&options.geoip_database);
        self.watch = FileWatch::new(self.database.clone());
        self.load();
        let mut event = if self.database.is_some() { SourceEvent::new(ID, Vec::new(), None) } else { event(Ok(None)) };
        event.changes.push(Change::ClientOptions(Box::new(options)));
        event
    }

    fn load(&mut self) {
        self.loading = self.database.clone().map(|path| spawn_blocking(move || read_geoip(&path)));
    }
}

impl Source for ClientSource {
    fn next(&mut self) -> BoxFuture<'_, SourceEvent> {
        Box::pin(async {
            loop {
                if let (Some(loading), Some(path)) = (&mut self.loading, &self.database) {
                    let loaded = loading.await.unwrap_or_else(|error| Err(unusable(path, &error).into()));
                    let loaded = loaded.and_then(|table| self.contents.replace_with(table, path));
                    self.loading = None;
                    return event(loaded.map(Some));
                }
                self.watch.next().await;
                self.load();
            }
        })
    }

    fn reload(&mut self, settings: &Settings) -> Option<SourceEvent> {
        Some(self.replace_options(settings.client_options()))
    }
}

impl Contents {
    fn of(table: &GeoTable) -> Self {
        Self { has_coordinates: !table.is_empty(), has_countries: table.has_countries() }
    }

    /// Accepts a new version of a file, unless proximity or client rules would stop working with it.
    fn replace_with(&mut self, table: GeoTable, path: &Path) -> Loaded {
        let new = Self::of(&table);
        let lost = if self.has_coordinates && !new.has_coordinates {
            "coordinates"
        } else if self.has_countries && !new.has_countries {
            "countries"
        } else {
            *self = new;
            return Ok(table);
        };
        let finding = unusable(path, &format!("unlike its previous version, it has no {lost}"));
        Err(finding
            .help("restore the file, or restart mcdns to use this one; the previous version stays in use")
            .into())
    }
}

/// Builds the event for a loaded database. After an error, the event has only a finding, so the previous table stays in
/// use.
fn event(loaded: Result<Option<GeoTable>, Box<Finding>>) -> SourceEvent {
    match loaded {
        Ok(table) => SourceEvent::new(ID, vec![Change::Geoip(table.map(Arc::new))], Some(SourceStatus::default())),
        Err(finding) => SourceEvent::new(ID, Vec::new(), Some(SourceStatus::with_findings([*finding]))),
    }
}

/// Compiles a MaxMind database with coordinates or countries, such as `GeoLite2-City.mmdb`.
pub fn read_geoip(path: &Path) -> Result<GeoTable, Box<Finding>> {
    compile(path).map_err(|error| unusable(path, &error).into())
}

fn unusable(path: &Path, error: &dyn Display) -> Finding {
    let finding = Finding::new(Reason::GeoipUnusable, format!("the database cannot be used: {error}"));
    let help = "provide an unpacked city or country database in MaxMind DB format (.mmdb); the last good one, if any, stays in use";
    finding.at(&path.to_string_lossy().into(), 0, 0).field("clients.geoipDatabase").help(help)
}

fn compile(path: &Path) -> Result<GeoTable, Box<dyn Error>> {
    // Reading a pipe or a device might never end.
    if !fs::metadata(path)?.is_file() {
        return Err("it is not a regular file".into());
    }
    let reader = Reader::from_source(fs::read(path)?)?;
    let limit = (reader.metadata().node_count as usize).saturating_mul(NETWORKS_PER_NODE);
    let mut table = GeoTableBuilder::default();
    let mut decoded = HashMap::new();
    for (index, found) in reader.networks(WithinOptions::default().include_networks_without_data())?.enumerate() {
        let found = found?;
        if index > limit {
            return Err("its search tree is damaged".into());
        }
        let Some(offset) = found.offset() else { continue };
        // Millions of networks share far fewer records, so each record is decoded only once.
        let place: Place = if let Some(known) = decoded.get(&offset) {
            *known
        } else {
            *decoded.entry(offset).or_insert(found.decode::<Record>()?.map_or_default(Record::place))
        };
        let network = found.network()?;
        let network = ipnet::IpNet::new(network.network(), network.prefix())?;
        if let Some(coordinates) = place.coordinates {
            table.push(network, coordinates);
        }
        if let Some(area) = place.area {
            table.push_area(network, area);
        }
    }
    let table = table.finish();
    if table.is_empty() && !table.has_countries() {
        return Err(
            "no network in it has a country or coordinates, such as country.iso_code or location.latitude".into()
        );
    }
    Ok(table)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use maxminddb_writer::{Database, metadata::IpVersion, paths::IpAddrWithMask};
    use mcdns_model::geography::Country;
    use mcdns_zone::clients::ClientMap;
    use serde_json::{Value, json};

    use super::*;

    /// Builds an IPv6 database. IPv4 networks are written as subnets of `::/96`.
    fn database(field: &str, networks: &[(&str, f64, f64)]) -> Vec<u8> {
        let records = networks.iter().map(|(network, latitude, longitude)| {
            (*network, BTreeMap::from([(field, BTreeMap::from([("latitude", latitude), ("longitude", longitude)]))]))
        });
        database_of(records)
    }

    fn database_of<'a>(records: impl IntoIterator<Item = (&'a str, impl serde::Serialize)>) -> Vec<u8> {
        let mut database = Database::default();
        database.metadata.ip_version = IpVersion::V6;
        database.metadata.binary_format_major_version = 2;
        database.metadata.database_type = "Test-City".to_owned();
        for (network, record) in records {
            let data = database.insert_value(record).unwrap();
            database.insert_node(network.parse::<IpAddrWithMask>().unwrap(), data);
        }
        database.write_to(Vec::new()).unwrap()
    }

    fn two_cities() -> Vec<u8> {
        database("location", &[("::c633:6400/120", 52.52, 13.4), ("2001:db8::/32", -33.9, 151.2)])
    }

    fn describe(event: &SourceEvent, address: &str) -> Option<String> {
        let Some(Change::Geoip(table)) = event.changes.first() else { panic!("no table in {:?}", event.status) };
        ClientMap::new(&ClientOptions::default(), &BTreeMap::new(), table.clone()).describe(address.parse().unwrap())
    }

    /// Asserts that an event has one finding and no new table, and returns the finding's message.
    fn refusal(event: SourceEvent) -> String {
        assert!(!event.changes.iter().any(|change| matches!(change, Change::Geoip(_))));
        let [finding] = event.status.unwrap().findings.try_into().unwrap();
        assert_eq!(finding.field.as_deref(), Some("clients.geoipDatabase"));
        finding.message.clone()
    }

    #[tokio::test(start_paused = true)]
    async fn a_changed_database_is_reloaded_and_a_bad_one_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("city.mmdb");
        let options = ClientOptions { geoip_database: Some(path.clone()), ..ClientOptions::default() };
        let (mut source, first) = ClientSource::with_options(options);
        assert!(refusal(first).contains("No such file"));

        fs::write(&path, two_cities()).unwrap();
        let event = source.next().await;
        assert!(describe(&event, "198.51.100.7").unwrap().starts_with("latitude 52.5, longitude 13.4"));
        assert!(describe(&event, "2001:db8::1").unwrap().starts_with("latitude -33.9, longitude 151.2"));
        assert_eq!(describe(&event, "198.51.101.7"), None);
        assert_eq!(event.status, Some(SourceStatus::default()));

        fs::write(&path, database("country", &[("2001:db8::/32", 0.0, 0.0)])).unwrap();
        assert!(refusal(source.next().await).contains("location.latitude"));

        fs::write(&path, database_of([("2001:db8::/32", BTreeMap::from([("country_code", "AU")]))])).unwrap();
        assert!(refusal(source.next().await).contains("unlike its previous version, it has no coordinates"));

        let event = source.replace_options(ClientOptions::default());
        assert_eq!((describe(&event, "198.51.100.7"), event.status), (None, Some(SourceStatus::default())));
    }

    const CLIENT: [u8; 4] = [198, 51, 100, 7];

    /// Reads a usable database that has this record for [`CLIENT`].
    fn map_with(record: &Value) -> ClientMap {
        let file = tempfile::NamedTempFile::new().unwrap();
        let other = json!({"country_code": "AU"});
        fs::write(file.path(), database_of([("::c633:6400/120", record), ("2001:db8::/32", &other)])).unwrap();
        ClientMap::new(&ClientOptions::default(), &BTreeMap::new(), Some(read_geoip(file.path()).unwrap().into()))
    }

    #[test]
    fn countries_and_continents_are_read_from_nested_and_flat_records() {
        let germany = Some((Some("DE"), "EU"));
        let europe = Some((None, "EU"));
        for (record, expected) in [
            (json!({"country": {"iso_code": "DE", "names": {"en": "Germany"}}}), germany),
            (json!({"country": "Germany", "country_code": "DE"}), germany),
            (json!({"country_code": "DE", "continent_code": "AS"}), germany),
            (json!({"country": "DE"}), germany),
            (json!({"country": "TL"}), Some((Some("TL"), "OC"))),
            (json!({"continent": {"code": "EU"}, "registered_country": {"iso_code": "US"}}), europe),
            (json!({"continent": "Europe", "continent_code": "EU", "country_code": ""}), europe),
            (json!({"continent": "EU", "country": "ZZ"}), europe),
            (json!({"continent": "NA"}), Some((None, "NA"))),
            (json!({"continent": 1.5}), None),
        ] {
            let map = map_with(&record);
            let area = map.area_of(CLIENT.into());
            let codes = area.map(|area| (area.country().map(Country::code), area.continent().code()));
            assert_eq!(codes, expected, "{record}");
            assert_eq!(map.area_of([198, 51, 101, 7].into()), None);
        }
    }

    #[test]
    fn coordinates_are_read_from_nested_and_flat_records_as_numbers_or_text() {
        let located = Some("latitude 52.5, longitude -13.4 (from clients.geoipDatabase)");
        for (record, expected) in [
            (json!({"location": {"latitude": "52.52", "longitude": -13.4}}), located),
            (json!({"latitude": 52.52, "longitude": -13.4}), located),
            (json!({"latitude": "52.52", "longitude": " -13.40"}), located),
            (json!({"latitude": "", "longitude": "", "lat": "52.52", "lng": "-13.40"}), located),
            (json!({"lat": 52.52}), None),
            (json!({"lat": "NaN", "lng": "13.4"}), None),
            (json!({"lat": 91.5, "lng": 13.4}), None),
            (json!({"lat": {"degrees": 52.52}, "lng": 13.4}), None),
        ] {
            assert_eq!(map_with(&record).describe(CLIENT.into()).as_deref(), expected, "{record}");
        }
    }

    #[test]
    fn a_damaged_database_never_panics_or_hangs() {
        let (file, good) = (tempfile::NamedTempFile::new().unwrap(), two_cities());
        let read = |octets: &[u8]| {
            fs::write(file.path(), octets).unwrap();
            read_geoip(file.path()).is_ok()
        };
        assert!(read(&good));
        assert!((0..good.len()).step_by(13).all(|length| !read(&good[..length])));
        for at in 0..good.len() {
            let mut damaged = good.clone();
            damaged[at] = if at % 2 == 0 { 0 } else { !damaged[at] };
            read(&damaged);
        }
        // Points both branches of the first 40 nodes at the next node, so that the tree has 2⁴⁰ paths.
        let mut shared = good.clone();
        for (node, next) in shared.as_chunks_mut::<6>().0.iter_mut().zip(1..=40) {
            node.copy_from_slice(&[0, 0, next, 0, 0, next]);
        }
        assert!(!read(&shared));
        assert!(read_geoip(Path::new("/dev/null")).unwrap_err().message.contains("not a regular file"));
    }
}
