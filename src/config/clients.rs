//! The `clients` settings: where DNS clients are located, for proximity routing.

use std::{collections::BTreeMap, path::PathBuf};

use mcdns_model::{collections::SortedSet, level_label};
use mcdns_zone::clients::{ClientNetwork, Coordinates};

use super::{
    field::Field,
    layers::{Layers, Setting},
    parse::ParseError,
    schema,
};

/// `clients`.
#[derive(Debug, Clone, PartialEq)]
pub struct ClientSettings {
    /// `networks`, each prefix once.
    pub networks: Vec<ClientNetwork>,
    /// `geoipDatabase`: a MaxMind database.
    pub geoip_database: Setting<Option<PathBuf>>,
    /// `regions`: coordinates by lower-case region name.
    pub regions: BTreeMap<Box<str>, Coordinates>,
}

/// Reads everything under `clients`.
pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Clients) -> ClientSettings {
    let mut networks = Vec::new();
    let mut prefixes = SortedSet::new();
    for entry in section.networks.iter() {
        let Some(network) = read_network(layers, entry) else { continue };
        if !prefixes.insert(network.cidr) {
            layers.refuse(&entry.cidr, &format!("`{}` is listed twice", network.cidr), "keep one of them");
        }
        networks.push(network);
    }
    let geoip_database = layers.optional(&section.geoip_database, None);
    let mut regions = BTreeMap::new();
    for (name, entry) in section.regions.iter() {
        if !layers.has(&entry.latitude) || !layers.has(&entry.longitude) {
            layers.refuse(entry, "needs a latitude and a longitude", "write {latitude: 52.5, longitude: 13.4}");
        }
        let coordinates = layers.file_value(&entry.latitude).zip(layers.file_value(&entry.longitude));
        if let Some((name, (latitude, longitude))) = layers.check(entry, level(name)).zip(coordinates)
            && regions.insert(name, Coordinates { latitude, longitude }).is_some()
        {
            layers.refuse(entry, "is listed twice", "keep one of them; case does not matter in a region");
        }
    }
    ClientSettings { networks, geoip_database, regions }
}

fn read_network(layers: &mut Layers<'_>, entry: &Field<schema::ClientNetwork>) -> Option<ClientNetwork> {
    if !layers.has(&entry.cidr) || !(layers.has(&entry.cluster) || layers.has(&entry.region)) {
        let help = "write {cidr: 10.1.0.0/16, cluster: ohio-1} or {cidr: 10.1.0.0/16, region: us-east-2}";
        layers.refuse(entry, "needs a cidr, and a cluster or a region", help);
    }
    let (cidr, cluster) = (layers.file_value(&entry.cidr), layers.file_value(&entry.cluster));
    let (region, availability_zone) = (layers.file_value(&entry.region), layers.file_value(&entry.availability_zone));
    Some(ClientNetwork { cidr: cidr?, cluster: cluster.map(Into::into), region, availability_zone })
}

/// Parses the name of a region or availability zone into a lower-case DNS label.
pub(super) fn level(text: &str) -> Result<Box<str>, ParseError> {
    level_label(text).ok_or_else(|| {
        let help = "write up to 63 letters, digits and inner hyphens, such as us-east-2";
        ParseError::new(format!("`{text}` is not a valid region or availability zone"), help)
    })
}

/// Decimal degrees from `-limit` to `limit`.
pub(super) fn degrees(text: &str, limit: f64) -> Result<f64, ParseError> {
    text.parse().ok().filter(|degrees: &f64| degrees.abs() <= limit).ok_or_else(|| {
        let help = format!("write decimal degrees from -{limit} to {limit}; south and west are negative");
        ParseError::new(format!("`{text}` is not a valid coordinate"), help)
    })
}

#[cfg(test)]
mod tests {
    use rstest::rstest;

    use crate::{
        Flags,
        tests::{refused, resolve_with_files},
    };

    #[rstest]
    #[case("networks: [{cidr: 10.0.0.0/8}]", "clients.networks[0]: needs a cidr, and a cluster or a region")]
    #[case("networks: [{region: a}]", "needs a cidr")]
    #[case("networks: [{cidr: 10.0.0.1/8, region: a}]", "write 10.0.0.0/8")]
    #[case("networks: [{cidr: 10.0.0.0/8, region: 'us east'}]", "clients.networks[0].region")]
    #[case("networks: [{cidr: 10.0.0.0/8, region: a}, {cidr: 10.0.0.0/8, region: b}]", "listed twice")]
    #[case("regions: [berlin]", "write a mapping")]
    #[case("regions: {berlin: {latitude: 52.5}}", "clients.regions.berlin: needs a latitude and a longitude")]
    #[case("regions: {berlin: {latitude: 91, longitude: 0}}", "from -90 to 90")]
    #[case("regions: {berlin: {latitude: 0, longitude: NaN}}", "from -180 to 180")]
    #[case("regions: {berlin: {latitud: 0, longitude: 0}}", "did you mean `latitude`")]
    #[case("regions: {a: {latitude: 0, longitude: 0}, A: {latitude: 1, longitude: 1}}", "listed twice")]
    fn invalid_entries_are_refused(#[case] section: &str, #[case] expected: &str) {
        let error = refused(&format!("version: 1\nclients: {{{section}}}\n"));
        assert!(error.contains(expected), "{error}");
    }

    #[test]
    fn regions_are_normalized_and_entries_are_printed() {
        let text = "version: 1\nclients:\n  networks: [{cidr: 10.0.0.0/8, region: Lima}]\n  \
                    regions: {LIMA: {latitude: -12.05, longitude: -77}}\n";
        let settings = resolve_with_files(&[], text, &[], &Flags::default()).expect("valid");
        assert_eq!(settings.clients.networks[0].region.as_deref(), Some("lima"));
        assert_eq!(
            settings.client_options().regions["lima"],
            super::Coordinates { latitude: -12.05, longitude: -77.0 }
        );
        let table = settings.describe();
        assert!(table.contains("clients.networks[0].cidr") && table.contains(" -12.05 "), "{table}");
    }
}
