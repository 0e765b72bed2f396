//! gdnsd and Knot with the same names, weights and client networks as mcdns, each with one UDP thread.

use std::{fmt::Write as _, fs, path::Path};

use support::zone::APEX;

use super::{
    CLUSTERS, address,
    answers::{NETWORKS, Steering, WEIGHTS},
    name,
};
use crate::{dns::servers, process::Server};

const ZONE: &str = "$TTL 180\n@ SOA ns1 hostmaster 1 3600 600 604800 30\n@ NS ns1\nns1 A 127.0.0.1\n";

/// gdnsd with its plugin `weighted` or `geoip`.
pub(super) fn gdnsd(folder: &Path, records: u16, steering: Steering) -> anyhow::Result<Server> {
    let home = folder.join("gdnsd");
    let ([east, west], mut zone, mut resources) = (CLUSTERS, ZONE.to_owned(), String::new());
    for record in 0..records {
        let (first, second) = (address(record, 0), address(record, 1));
        let (plugin, resource) = match steering {
            Steering::Weighted => {
                ("weighted", format!("{east} => [{first}, {}], {west} => [{second}, {}]", WEIGHTS[0], WEIGHTS[1]))
            }
            Steering::Proximity => {
                ("geoip", format!("map => clients, dcmap => {{ {east} => {first}, {west} => {second} }}"))
            }
        };
        writeln!(zone, "{}. DYNA {plugin}!r{record}", name(record))?;
        writeln!(resources, "r{record} => {{ {resource} }}")?;
    }
    let plugin = match steering {
        Steering::Weighted => format!("weighted => {{ {resources} }}"),
        Steering::Proximity => format!(
            "geoip => {{ maps => {{ clients => {{ datacenters => [{east}, {west}], \
             nets => {{ {} => [{east}, {west}], {} => [{west}, {east}] }} }} }}, resources => {{ {resources} }} }}",
            NETWORKS[0], NETWORKS[1]
        ),
    };
    fs::create_dir_all(home.join("zones"))?;
    fs::write(home.join("zones").join(APEX), zone)?;
    servers::start_with("gdnsd", &servers::find("gdnsd")?, folder, 1, |listen| {
        let options = format!(
            "listen => \"{listen}\", udp_threads => 1, tcp_threads => 1, run_dir => \"{0}/run\", state_dir => \"{0}/state\"",
            home.display()
        );
        fs::write(home.join("config"), format!("options => {{ {options} }}\nplugins => {{ {plugin} }}\n"))?;
        Ok(vec!["-c".to_owned(), home.display().to_string(), "start".to_owned()])
    })
}

/// Knot with its module `geoip` in the mode `weighted` or `subnet`, followed by `modules`.
pub(super) fn knot(folder: &Path, records: u16, steering: Steering, modules: &[&str]) -> anyhow::Result<Server> {
    let (mode, selectors) = match steering {
        Steering::Weighted => ("weighted", WEIGHTS.map(|weight| format!("weight: {weight}"))),
        Steering::Proximity => ("subnet", NETWORKS.map(|network| format!("net: {network}"))),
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
