//! Measures the CPU time per `clusterset.local` answer, against CoreDNS with the same ServiceImports.

use std::{fs, net::Ipv4Addr, path::Path};

use anyhow::{Context, ensure};
use e2e::{
    World,
    api::{Kind, kinds},
    mcs,
    objects::SYSTEM,
    server::ADMINISTRATOR,
};
use serde_json::{Value, json};

use crate::{
    Setup,
    directory::run_arguments,
    dns::{
        contender::{Contender, ratio},
        load::{Over, Questions, dnsperf},
        servers,
    },
    process::Server,
    report::Report,
    statistics::median,
};

/// Every fifth import is headless, with three endpoints.
const IMPORTS: u16 = 1_000;

pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let folder = tempfile::tempdir().context("no temporary folder")?;
    let objects: Vec<(Kind, Value)> = (0..IMPORTS).flat_map(objects).collect();
    let world = World::empty(0);
    mcs::install(world.host(), &["v1alpha1"]);
    world.host().namespace("shop");
    for (kind, object) in &objects {
        world.host().create(*kind, object);
    }
    let (kubeconfig, last) = (world.kubeconfig("host", ADMINISTRATOR), name(IMPORTS - 1));
    let arguments = |listen| Ok(mcs::coredns_arguments(&kubeconfig, listen));
    let coredns = servers::start_until("CoreDNS", &servers::find("coredns")?, folder.path(), (&last, 3), arguments)?;
    let ours = start(setup, folder.path(), &objects)?;
    let mut contenders = [Contender::new("mcdns", ours), Contender::new("CoreDNS", coredns)];

    // A prime stride visits every import, but not in the order in which they were loaded.
    let order = (0..u32::from(IMPORTS)).filter_map(|index| u16::try_from(index * 7_919 % u32::from(IMPORTS)).ok());
    let lines: Vec<String> = order.map(|import| name(import) + " A").collect();
    for question in &lines {
        let [ours, theirs] = contenders.each_ref().map(|one| e2e::dns::ask(one.server.address, question));
        let has_data = ours.as_ref().is_ok_and(|answer| !answer.data.is_empty());
        ensure!(has_data && ours == theirs, "{question}: mcdns answers {ours:?}, CoreDNS {theirs:?}");
    }
    let file = folder.path().join("questions");
    fs::write(&file, lines.join("\n") + "\n")?;
    let questions = Questions { file: &file, seconds: setup.seconds, rate: None, over: Over::Udp };
    for round in 1..=setup.rounds {
        for contender in &mut contenders {
            contender.measure(round, |server| dnsperf(server, questions))?;
        }
    }
    let costs = contenders.iter().filter_map(|one| Some(format!("{} {:.2} µs", one.name, median(&one.costs)?)));
    let what = format!("CPU per clusterset.local answer, {IMPORTS} imports");
    report.information(what, costs.collect::<Vec<_>>().join(", "));
    let ratio = ratio(&contenders[0].costs, contenders[1].costs.iter().copied())?;
    report.at_most("the same, against CoreDNS", "at most 0.2 times", 0.2, ratio, format!("{ratio:.3} times"));
    Ok(())
}

fn name(import: u16) -> String {
    format!("service-{import}.shop.svc.clusterset.local")
}

fn objects(import: u16) -> Vec<(Kind, Value)> {
    let (name, [high, low]) = (format!("service-{import}"), import.to_be_bytes());
    let address = |network| Ipv4Addr::new(10, network, high, low).to_string();
    if import % 5 < 4 {
        return vec![(mcs::IMPORT, mcs::import(&name, &[&address(42)]))];
    }
    let endpoints = (1..=3).map(|network| json!({"addresses": [address(network)]})).collect();
    vec![(mcs::IMPORT, mcs::import(&name, &[])), (kinds::ENDPOINT_SLICE, mcs::slice(&name, "east", "IPv4", &endpoints))]
}

/// Starts mcdns with the objects in a cluster that is not the default, so that every query selects its client's view.
fn start(setup: &Setup, folder: &Path, objects: &[(Kind, Value)]) -> anyhow::Result<Server> {
    let cluster = |name| {
        json!({"apiVersion": "core.kubefed.io/v1beta1", "kind": "KubeFedCluster",
            "metadata": {"name": name, "namespace": SYSTEM}})
    };
    let directory = folder.join("federation");
    let imports = objects.iter().map(|(_, object)| object.clone()).collect();
    let places =
        [("host", vec![cluster("east"), cluster("west")]), ("members/east", vec![]), ("members/west", imports)];
    for (place, items) in places {
        fs::create_dir_all(directory.join(place))?;
        let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
        fs::write(directory.join(place).join("objects.json"), list.to_string())?;
    }
    let settings = json!({"version": 1, "sources": {"clusterSet": {"cluster": "east"}},
        "clients": {"networks": [{"cidr": "127.0.0.0/8", "cluster": "west"}]}});
    let file = folder.join("settings.yaml");
    fs::write(&file, settings.to_string())?;
    servers::start_until("mcdns", &setup.mcdns, folder, (&name(IMPORTS - 1), 3), |listen| {
        let mut arguments = run_arguments(&directory, listen, &folder.join("state"));
        arguments.extend(["--settings".to_owned(), file.display().to_string()]);
        Ok(arguments)
    })
}
