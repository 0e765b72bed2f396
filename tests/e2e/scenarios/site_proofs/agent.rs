//! What an agent exposes, and what its tokens allow at the servers.

use std::process::Command;

use data_encoding::BASE64;
use e2e::{
    api::{Kind, kinds},
    network,
    objects::SYSTEM,
    programs,
    sites::Site,
};
use http::Method;
use serde_json::json;
use support::process::installed;

use super::proof::{AGENT, BACKEND, Proof, SERVERS, prove, same};

#[test]
fn an_agent_accepts_no_connection_and_writes_only_its_own_report() {
    prove(|proof| {
        let agent = &proof.sites[AGENT];
        assert!(!listeners(&proof.sites["ohio"]).is_empty(), "`ss` does not show the listeners of a server");
        proof.check("the agent listens nowhere", same("its sockets", &listeners(agent), &Vec::new()));

        // A firewall that lets only the replies to the agent's own connections in.
        let (machine, api) = (network::machine(agent.region), agent.server.port);
        let inbound = ["tcp flags & (syn | ack) == syn", "ip protocol udp", &format!("tcp dport {api}")]
            .map(|packets| format!("ip daddr {machine} {packets}"));
        proof.network.drop_packets(&inbound);
        agent.deploy("shop/inside", &agent.address(BACKEND));
        proof.until_everywhere(&SERVERS, "inside", &[agent.address(BACKEND)]);
        for server in SERVERS {
            check_token(proof, server);
        }
        let secrets = agent.api().list(kinds::SECRET).expect("Secrets");
        let others = secrets.iter().filter(|secret| secret["data"]["token"].is_null());
        let others: Vec<_> = others.map(|secret| &secret["metadata"]["name"]).collect();
        proof.check("the agent has no keys", same("Secrets other than tokens", &others, &Vec::new()));
        proof.until_renewed(1);
        proof.check("no site connects to the agent", same("dropped packets", &proof.network.dropped(), &0));
    });
}

/// The TCP, UDP and Unix sockets on which a site's replica listens.
fn listeners(site: &Site) -> Vec<String> {
    let mut ss = Command::new(installed("ss"));
    ss.args(["--listening", "--numeric", "--processes", "--tcp", "--udp", "--unix"]);
    let sockets = network::at(network::machine(site.region), || programs::output(&mut ss));
    sockets.lines().filter(|line| line.contains(&format!("pid={},", site.mcdns.id()))).map(str::to_owned).collect()
}

/// Uses the token that `mcdns link` stored at the agent for this server.
fn check_token(proof: &Proof<'_>, server: &str) {
    let read = |kind, name: &str| proof.sites[AGENT].api().read(kind, &format!("{SYSTEM}/{name}")).expect("an object");
    let secret = read(kinds::SECRET, read(kinds::SITE, server)["spec"]["secretRef"]["name"].as_str().expect("a name"));
    let token = BASE64.decode(secret["data"]["token"].as_str().expect("a token").as_bytes()).expect("Base64");
    let client = proof.sites.client(server, &String::from_utf8_lossy(&token));

    let (inbox, mut forbidden) = (format!("mcdns-site-{AGENT}"), Vec::new());
    let own = client.read(kinds::SITE_REPORT, &format!("{inbox}/report"));
    proof.check(&format!("the token works at {server}"), own.map(drop).map_err(|error| error.to_string()));
    let path = |kind: Kind, namespace: &str| format!("/{}/namespaces/{namespace}/{}", kind.group, kind.plural);
    for kind in [kinds::SITE_REPORT, kinds::LEASE, kinds::SITE, kinds::SECRET] {
        let objects = proof.sites[server].api().list(kind).expect("objects");
        assert!(objects.len() > SERVERS.len(), "{server} has too few {}", kind.plural);
        forbidden.push((Method::GET, format!("/{}/{}", kind.group, kind.plural)));
        for object in objects.iter().filter(|object| object["metadata"]["namespace"] != inbox) {
            let [namespace, name] = ["namespace", "name"].map(|key| object["metadata"][key].as_str().expect("a name"));
            let methods = [Method::GET, Method::PUT, Method::PATCH, Method::DELETE];
            forbidden.extend(methods.map(|method| (method, format!("{}/{name}", path(kind, namespace)))));
            forbidden.push((Method::POST, path(kind, namespace)));
        }
    }
    forbidden.extend([Method::GET, Method::POST].map(|method| (method, path(kinds::SECRET, &inbox))));
    let result = forbidden.iter().try_for_each(|(method, path)| {
        let status = client.try_request(method, path, Some(&json!({}))).err().map(|refused| refused.code);
        same(&format!("{method} {path}"), &status, &Some(403))
    });
    proof.check(&format!("{server} forbids the objects of other sites, and all Secrets"), result);
}
