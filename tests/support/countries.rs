//! Writes country databases in the format of `GeoLite2-Country`.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufWriter, Write as _},
    net::{IpAddr, Ipv4Addr},
    path::Path,
};

use ipnet::{IpNet, Ipv4Subnets, Ipv6Subnets};
use maxminddb_writer::{Database, metadata::IpVersion, paths::IpAddrWithMask};
pub use mcdns_model::geography::Country;
use serde_json::json;

/// Returns the networks of the whole Internet with their countries, in order of address. They come from Debian's
/// `tor-geoipdb`, which is downloaded if necessary.
///
/// # Panics
///
/// If the package is unavailable or has another format.
pub fn real_networks() -> Vec<(IpNet, Country)> {
    let mut networks = Vec::new();
    for file in tools::debian::provide_country_ranges().expect("the package tor-geoipdb") {
        let text = fs::read_to_string(file).expect("a list of ranges");
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let [first, last, code] = line.split(',').collect::<Vec<_>>().try_into().expect("three columns");
            let Some(country) = Country::from_code(code) else { continue };
            networks.extend(networks_between(first, last).into_iter().map(|network| (network, country)));
        }
    }
    networks
}

/// IPv4 addresses are written as one decimal number.
fn networks_between(first: &str, last: &str) -> Vec<IpNet> {
    if let (Ok(first), Ok(last)) = (first.parse::<u32>(), last.parse::<u32>()) {
        return Ipv4Subnets::new(Ipv4Addr::from(first), Ipv4Addr::from(last), 0).map(IpNet::V4).collect();
    }
    let [first, last] = [first, last].map(|text| text.parse().expect("an IPv6 address"));
    Ipv6Subnets::new(first, last, 0).map(IpNet::V6).collect()
}

/// Writes a database with these networks.
///
/// # Panics
///
/// If the file cannot be written.
pub fn write_database(file: &Path, networks: &[(IpNet, Country)]) {
    let mut database = Database::default();
    database.metadata.ip_version = IpVersion::V6;
    database.metadata.binary_format_major_version = 2;
    database.metadata.build_epoch = 1;
    "Test-Country".clone_into(&mut database.metadata.database_type);
    let mut records = BTreeMap::new();
    for (network, country) in networks {
        let record = *records.entry(*country).or_insert_with(|| {
            let record =
                json!({"continent": {"code": country.continent().code()}, "country": {"iso_code": country.code()}});
            database.insert_value(record).expect("a record")
        });
        // An IPv6 database has the IPv4 networks in `::/96`.
        let path = match network.addr() {
            IpAddr::V4(address) => IpAddrWithMask::new(address.to_ipv6_compatible().into(), 96 + network.prefix_len()),
            address @ IpAddr::V6(_) => IpAddrWithMask::new(address, network.prefix_len()),
        };
        database.insert_node(path, record);
    }
    let output = BufWriter::new(File::create(file).expect("a new file"));
    database.write_to(output).expect("a database").flush().expect("a complete file");
}

/// Installs gdnsd, if it is missing.
///
/// # Panics
///
/// If it cannot be installed.
pub fn provide_gdnsd() {
    tools::debian::provide_steering_servers(Path::new("/")).expect("the package gdnsd");
}
