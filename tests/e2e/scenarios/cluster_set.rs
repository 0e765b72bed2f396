//! The MCS API on real API servers, compared with CoreDNS.

use std::{
    net::{Ipv4Addr, SocketAddr},
    process::{Command, Stdio},
};

use e2e::{
    World, api::kinds, dns, mcdns::Wanted, mcs, objects::domain, server::ADMINISTRATOR, until_equal, world::Member,
};
use serde_json::json;
use support::{free_address, process::Process};

const WEB: &str = "web.shop.svc.clusterset.local";
/// The source address of clients in `c2`.
const IN_SECOND: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

/// Questions that both servers must answer alike, each with the status and the number of records.
const SAME: [(&str, &str, usize); 24] = [
    ("web.shop.svc A", "NOERROR", 1),
    ("web.shop.svc AAAA", "NOERROR", 1),
    ("web.shop.svc SRV", "NOERROR", 2),
    ("web.shop.svc MX", "NOERROR", 0),
    ("_http._tcp.web.shop.svc SRV", "NOERROR", 1),
    ("_dns._udp.web.shop.svc SRV", "NOERROR", 1),
    ("_http._udp.web.shop.svc SRV", "NXDOMAIN", 0),
    ("c1.web.shop.svc A", "NXDOMAIN", 0),
    ("old.shop.svc AAAA", "NOERROR", 0),
    ("db.shop.svc A", "NOERROR", 3),
    ("db.shop.svc AAAA", "NOERROR", 2),
    ("db.shop.svc SRV", "NOERROR", 4),
    ("_http._tcp.db.shop.svc SRV", "NOERROR", 4),
    ("db-0.c1.db.shop.svc A", "NOERROR", 1),
    ("db-0.c1.db.shop.svc AAAA", "NOERROR", 1),
    ("db-0.c2.db.shop.svc A", "NOERROR", 1),
    ("db-1.c2.db.shop.svc A", "NXDOMAIN", 0),
    ("10-1-0-9.c1.db.shop.svc A", "NOERROR", 1),
    ("2001-db8-1--0.c1.db.shop.svc AAAA", "NOERROR", 1),
    ("idle.shop.svc A", "NXDOMAIN", 0),
    ("other.shop.svc A", "NXDOMAIN", 0),
    ("web.other.svc A", "NXDOMAIN", 0),
    ("shop.svc A", "NOERROR", 0),
    ("svc A", "NOERROR", 0),
];

/// The differences that `docs/reference/sources/cluster-set.md` lists: a question, the answer of mcdns, and that of CoreDNS.
const DIFFERENT: [(&str, &str, &str); 6] = [
    ("dns-version TXT", "NOERROR [1.0.0]", "NOERROR [1.1.0]"),
    ("c1.db.shop.svc A", "NOERROR []", "NXDOMAIN []"),
    ("_tcp.web.shop.svc A", "NOERROR []", "NXDOMAIN []"),
    ("default.svc A", "NXDOMAIN []", "NOERROR []"),
    ("_http._tcp.old.shop.svc A", "NOERROR []", "NOERROR [10.42.0.8]"),
    ("db-0.c2.db.shop.svc SRV", "NOERROR []", "NOERROR [80 db-0.c2.db.shop.svc]"),
];

/// Asks a question relative to the zone. SRV records lose their priority and weight, which each server may choose.
fn ask(server: SocketAddr, question: &str) -> Result<dns::Answer, String> {
    let mut answer = dns::ask(server, &question.replace(' ', ".clusterset.local "))?;
    for data in &mut answer.data {
        *data = data.splitn(3, ' ').last().unwrap_or_default().replace(".clusterset.local.", "");
    }
    answer.data.sort_unstable();
    Ok(answer)
}

fn write_imports(world: &World) {
    let api = world.api(1);
    let imports: [(&str, &[&str]); 4] =
        [("web", &["10.42.0.7", "2001:db8::7"]), ("old", &["10.42.0.8"]), ("db", &[]), ("idle", &[])];
    for (name, addresses) in imports {
        api.apply(mcs::IMPORT, &mcs::import(name, addresses));
    }
    let pod = |address: &str| json!({"hostname": "db-0", "addresses": [address]});
    let unready = json!({"hostname": "db-1", "addresses": ["10.2.0.6"], "conditions": {"ready": false}});
    for slice in [
        mcs::slice("db", "c1", "IPv4", &json!([pod("10.1.0.5"), {"addresses": ["10.1.0.9"]}])),
        mcs::slice("db", "c1", "IPv6", &json!([pod("2001:db8::5"), {"addresses": ["2001:db8:1::"]}])),
        mcs::slice("db", "c2", "IPv4", &json!([pod("10.2.0.5"), unready])),
        mcs::slice("idle", "c2", "IPv4", &json!([unready])),
    ] {
        api.apply(kinds::ENDPOINT_SLICE, &slice);
    }
}

#[test]
fn imports_are_answered_as_by_coredns_and_each_cluster_has_its_view() {
    let mut world = World::with_members(2);
    for (number, versions) in [(1, &["v1beta1", "v1alpha1"][..]), (2, &["v1alpha1"])] {
        mcs::install(world.api(number), versions);
        world.api(number).serve("shop/web", &[&format!("192.0.2.{number}")]);
        world.register(&format!("c{number}"), &Member { token: ADMINISTRATOR.to_owned(), ..world.credentials(number) });
    }
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    let settings = json!({"clients": {"networks": [{"cidr": format!("{IN_SECOND}/32"), "cluster": "c2"}]},
        "sources": {"clusterSet": {"cluster": "c1"}, "discovery": {"domain": "galactic", "from": ["serviceExports"]}}});
    let mut mcdns = Wanted::new(&world).settings(&settings).start();
    let server = mcdns.server;
    let in_second = || dns::ask_from(IN_SECOND, server, WEB).map(|answer| answer.to_string());
    // A cluster without imports has been read all the same.
    mcdns.until_code(WEB, "NXDOMAIN");

    write_imports(&world);
    let coredns = free_address();
    let mut command = Command::new(tools::COREDNS.path());
    command.env_clear().args(mcs::coredns_arguments(&world.kubeconfig("c1", ADMINISTRATOR), coredns));
    let _process = Process::spawn_group(command.stdout(Stdio::null()));
    dns::until_data(coredns, &format!("{WEB} A"), &["10.42.0.7"]);
    for (question, code, records) in SAME {
        let summary = || ask(coredns, question).map(|answer| (answer.code, answer.data.len()));
        until_equal(&format!("{question} at CoreDNS"), &Ok((code.to_owned(), records)), summary);
        until_equal(question, &ask(coredns, question), || ask(server, question));
    }
    for (question, ours, theirs) in DIFFERENT {
        let answers = [server, coredns].map(|server| ask(server, question).expect("an answer").to_string());
        assert_eq!(answers, [ours, theirs], "{question}");
    }

    until_equal("c2 has no import", &Ok("NXDOMAIN []".to_owned()), in_second);
    world.api(2).apply(mcs::IMPORT, &mcs::import("web", &["10.43.0.7"]));
    until_equal("c2 has its own address", &Ok("NOERROR [10.43.0.7]".to_owned()), in_second);
    world.api(2).apply(mcs::EXPORT, &mcs::export("web"));
    mcdns.until_data("web.shop.galactic.svc.example.com", &["192.0.2.2"]);

    // Both views survive a restart during which neither cluster can be read.
    mcdns.until_persisted();
    mcdns.kill();
    (1..=2).for_each(|number| world.member(number).suspend());
    mcdns.revive();
    mcdns.until_ready();
    mcdns.until_data(WEB, &["10.42.0.7"]);
    assert_eq!(in_second(), Ok("NOERROR [10.43.0.7]".to_owned()));
    for number in 1..=2 {
        world.member(number).revive();
        mcs::uninstall(world.api(number));
    }
}
