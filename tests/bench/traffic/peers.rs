//! gdnsd and Knot with the same names, weights and client networks as mcdns, each with one UDP thread.

use std::{fmt::Write as _, fs, net::Ipv4Addr, path::Path};

use support::zone::APEX;

use super::{
    CLUSTERS, address,
    answers::{NETWORKS, Steering},
    name,
};
use crate::{dns::servers, process::Server};

pub(super) const ZONE: &str = "$TTL 180\n@ SOA ns1 hostmaster 1 3600 600 604800 30\n@ NS ns1\nns1 A 127.0.0.1\n";

/// Starts both with weighted names in as many clusters as there are weights.
pub(crate) fn weighted_peers(
    folder: &Path,
    records: u16,
    weights: &'static [u32],
) -> anyhow::Result<[(&'static str, Server); 2]> {
    let steering = Steering::Weighted(weights);
    Ok([
        ("gdnsd", gdnsd(folder, records, steering, Ipv4Addr::LOCALHOST)?),
        ("Knot", knot(folder, records, steering, &[])?),
    ])
}

/// gdnsd with its plugin `weighted` or `geoip`.
pub(super) fn gdnsd(folder: &Path, records: u16, steering: Steering, bind: Ipv4Addr) -> anyhow::Result<Server> {
    let ([east, west], mut zone, mut resources) = (CLUSTERS, ZONE.to_owned(), String::new());
    for record in 0..records {
        let (first, second) = (address(record, 0), address(record, 1));
        let (plugin, resource) = match steering {
            Steering::Weighted(weights) => {
                let pool =
                    |(cluster, weight): (u8, &u32)| format!("c{cluster} => [{}, {weight}]", address(record, cluster));
                ("weighted", (0..).zip(weights).map(pool).collect::<Vec<_>>().join(", "))
            }
            Steering::Proximity => {
                ("geoip", format!("map => clients, dcmap => {{ {east} => {first}, {west} => {second} }}"))
            }
        };
        writeln!(zone, "{}. DYNA {plugin}!r{record}", name(record))?;
        writeln!(resources, "r{record} => {{ {resource} }}")?;
    }
    let plugin = match steering {
        Steering::Weighted(_) => format!("weighted => {{ {resources} }}"),
        Steering::Proximity => format!(
            "geoip => {{ maps => {{ clients => {{ datacenters => [{east}, {west}], \
             nets => {{ {} => [{east}, {west}], {} => [{west}, {east}] }} }} }}, resources => {{ {resources} }} }}",
            NETWORKS[0], NETWORKS[1]
        ),
    };
    start_gdnsd(folder, bind, &zone, &format!("plugins => {{ {plugin} }}"))
}

/// gdnsd, checking both addresses of each record over HTTP every 10 s.
pub(super) fn probing_gdnsd(folder: &Path, records: u16, port: u16) -> anyhow::Result<Server> {
    let (mut zone, mut resources) = (ZONE.to_owned(), String::new());
    for record in 0..records {
        writeln!(zone, "{}. DYNA simplefo!r{record}", name(record))?;
        writeln!(
            resources,
            "r{record} => {{ primary => {}, secondary => {} }}",
            address(record, 0),
            address(record, 1)
        )?;
    }
    let check = format!("plugin => http_status, port => {port}, interval => 10, timeout => 5, down_thresh => 1");
    let plugin = format!("simplefo => {{ service_types => web, {resources} }}");
    start_gdnsd(
        folder,
        Ipv4Addr::LOCALHOST,
        &zone,
        &format!("service_types => {{ web => {{ {check} }} }}\nplugins => {{ {plugin} }}"),
    )
}

pub(super) fn start_gdnsd(folder: &Path, bind: Ipv4Addr, zone: &str, config: &str) -> anyhow::Result<Server> {
    let home = folder.join("gdnsd");
    fs::create_dir_all(home.join("zones"))?;
    fs::write(home.join("zones").join(APEX), zone)?;
    servers::start_with("gdnsd", &servers::find("gdnsd")?, folder, 1, |listen| {
        let listen = format!("{bind}:{}", listen.port());
        let options = format!(
            "listen => \"{listen}\", udp_threads => 1, tcp_threads => 1, run_dir => \"{0}/run\", state_dir => \"{0}/state\"",
            home.display()
        );
        fs::write(home.join("config"), format!("options => {{ {options} }}\n{config}\n"))?;
        Ok(vec!["-c".to_owned(), home.display().to_string(), "start".to_owned()])
    })
}

/// Knot with its module `geoip` in the mode `weighted` or `subnet`, followed by `modules`.
pub(super) fn knot(folder: &Path, records: u16, steering: Steering, modules: &[&str]) -> anyhow::Result<Server> {
    let (mode, selectors) = match steering {
        Steering::Weighted(weights) => ("weighted", weights.iter().map(|weight| format!("weight: {weight}")).collect()),
        Steering::Proximity => ("subnet", NETWORKS.map(|network| format!("net: {network}")).to_vec()),
    };
    let (home, mut views) = (folder.join("knot"), String::new());
    for record in 0..records {
        writeln!(views, "{}:", name(record))?;
        for (cluster, selector) in (0..).zip(&selectors) {
            writeln!(views, "  - {selector}\n    A: {}", address(record, cluster))?;
        }
    }
    fs::create_dir_all(&home)?;
    fs::write(home.join("views"), views)?;
    // The zone's record answers clients in neither network, such as the query that awaits the start.
    fs::write(home.join("zone"), format!("{ZONE}{}. A {}\n", name(1), address(1, 0)))?;
    servers::start_with("Knot", &servers::find("knotd")?, folder, 1, |listen| {
        let settings = format!(
            r#"server:
  listen: 127.0.0.1@{port}
  rundir: "{home}"
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
  edns-client-subnet: on
database:
  storage: "{home}"
log:
  - target: stderr
    any: warning
mod-geoip:
  - id: steering
    config-file: "{home}/views"
    ttl: 180
    mode: {mode}
zone:
  - domain: {APEX}
    file: "{home}/zone"
    journal-content: none
    zonefile-sync: -1
    module: [{modules}]
"#,
            modules = [&["mod-geoip/steering"], modules].concat().join(", "),
            port = listen.port(),
            home = home.display(),
        );
        fs::write(home.join("knot.conf"), settings)?;
        Ok(vec!["--config".to_owned(), home.join("knot.conf").display().to_string()])
    })
}
