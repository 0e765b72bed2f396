//! Follows docs/guides/traffic.md, with its objects, settings and commands.

use std::{collections::BTreeMap, fs};

use e2e::{
    Mcdns, World,
    api::kinds,
    dns,
    manifests::parse,
    objects::{domain, service_record},
    programs, until_equal,
};
use serde_json::{Value, json};
use support::{
    countries::{Country, write_database},
    watchdog::Scratch,
};

use crate::traffic::{ONE as OHIO, TWO as TOKYO, backends, command, replica};

const NAME: &str = "web.shop.galactic.svc.example.com";
const POLICIES: &str = "/apis/mcdns.io/v1alpha1/namespaces/shop/trafficpolicies";

/// The code blocks of one section.
#[derive(Debug, Default)]
pub(crate) struct Guide {
    pub(crate) documents: Vec<Value>,
    pub(crate) commands: Vec<String>,
}

/// What gives the Service its names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Label,
    RecordObject,
}

#[test]
fn every_traffic_guide_works_with_a_labelled_service() {
    follow(Form::Label);
}

#[test]
fn every_traffic_guide_works_with_a_record_object() {
    follow(Form::RecordObject);
}

fn follow(form: Form) {
    let (world, [ohio, _tokyo]) = (World::with_members(2), backends());
    let port = ohio.address.port();
    world.host().namespace("shop");
    world.host().create(kinds::DOMAIN, &domain("galactic", "example.com"));
    if form == Form::RecordObject {
        world.host().create(kinds::SERVICE_RECORD, &service_record("shop/web", "galactic", &json!({"recordTTL": 1})));
    }
    for (number, cluster, region, address) in
        [(1, "ohio-1", "us-east-2", OHIO), (2, "tokyo-1", "ap-northeast-1", TOKYO)]
    {
        world.api(number).node("node-1", region, &format!("{region}a"));
        world.api(number).serve("shop/web", &[address]);
        if form == Form::Label {
            let label = json!({"metadata": {"labels": {"mcdns.io/publish": "true"}}});
            world.api(number).patch(kinds::SERVICE, "shop/web", "", &label);
            world.api(number).patch(kinds::ENDPOINT_SLICE, "shop/web-1", "", &label);
        }
        world.register(cluster, &world.credentials(number));
    }
    let mut guides = read();
    let mut take = |title: &str| guides.remove(title).unwrap_or_else(|| panic!("no guide {title:?}"));
    let nearest = take("Nearest region");
    let sources = match form {
        Form::Label => json!({"sources": {"discovery": {"domain": "galactic", "from": ["labels"]}}}),
        Form::RecordObject => json!({}),
    };
    let scratch = Scratch::new("countries");
    let database = scratch.file("countries.mmdb");
    write_database(
        &database,
        &[("192.0.2.0/24".parse().expect("a network"), Country::from_code("DE").expect("a country"))],
    );
    let countries = json!({"clients": {"geoipDatabase": database}});
    let mcdns = replica(&world).settings(&sources).settings(&nearest.documents[1]).settings(&countries).start();
    mcdns.until_data(NAME, &[OHIO, TOKYO]);

    let mut moving = take("Move a service between clusters");
    // A labelled Service has a TTL of 60 s, which the test does not wait for.
    let quick = if form == Form::Label { "--over 0s --ttl 60s" } else { "--over 1s --wait" };
    moving.commands[1] = moving.commands[1].replace("--over 10m --wait", quick);
    for (index, expected) in [&[OHIO, TOKYO][..], &[TOKYO], &[OHIO, TOKYO]].into_iter().enumerate() {
        moving.run(&world, &mcdns, index);
        mcdns.until_data(NAME, expected);
    }

    take("Canary").apply(&world, port);
    until_equal("about a tenth of the answers have Tokyo alone", &true, || {
        let is_tokyo = |_: &u32| mcdns.ask(NAME).is_ok_and(|answer| answer.data == [TOKYO]);
        (60..140).contains(&(0..1000).filter(is_tokyo).count())
    });

    nearest.apply(&world, port);
    mcdns.until_data(NAME, &[OHIO, TOKYO]);
    for (subnet, address) in [("192.0.2.0/24", OHIO), ("198.51.100.0/24", TOKYO)] {
        until_equal(subnet, &address.to_owned(), || dns::ask_for_subnet(mcdns.server, NAME, subnet));
    }
    assert!(nearest.run(&world, &mcdns, 0).contains(TOKYO));

    // Tokyo stands in for the clusters in the Union.
    let mut union = take("Keep clients in the European Union");
    union.documents[0]["spec"]["clientRules"][0]["to"]["regions"] = json!(["ap-northeast-1"]);
    union.apply(&world, port);
    until_equal("Germany gets Tokyo", &TOKYO.to_owned(), || dns::ask_for_subnet(mcdns.server, NAME, "192.0.2.0/24"));
    assert!(union.run(&world, &mcdns, 0).contains("rule union answers with tokyo-1"));
    until_equal("the status has the rule, also as the last valid version", &json!([["tokyo-1"], "Stay"]), || {
        let status = world.status(kinds::TRAFFIC_POLICY, "shop/web");
        json!([
            status["records"][0]["clientRules"][0]["activePools"],
            status["lastValid"]["spec"]["clientRules"][0]["whenDown"]
        ])
    });

    let active_passive = take("Active-passive");
    active_passive.apply(&world, port);
    until_equal("only Ohio is answered", &true, || {
        (0..200).all(|_| mcdns.ask(NAME).is_ok_and(|answer| answer.data == [OHIO]))
    });
    assert!(active_passive.run(&world, &mcdns, 0).contains(OHIO));
    assert!(active_passive.run(&world, &mcdns, 1).contains("tokyo-1"));
    assert!(guides.is_empty(), "not followed: {guides:#?}");
}

impl Guide {
    pub(crate) fn parse(section: &str) -> Self {
        let mut guide = Self::default();
        for block in section.split("```").skip(1).step_by(2) {
            match block.split_once('\n') {
                Some(("yaml", text)) => guide.documents.extend(parse(text)),
                Some(("sh", text)) => guide.commands.extend(text.trim().lines().map(|line| line.trim().to_owned())),
                _ => panic!("a block that is not tested: {block}"),
            }
        }
        guide
    }

    #[track_caller]
    fn apply(&self, world: &World, port: u16) {
        Self::apply_policy(world, &self.documents[0], port);
    }

    /// Applies the policy `shop/web` with the backends' protocol and port, and waits until the leader has accepted it.
    #[track_caller]
    pub(crate) fn apply_policy(world: &World, policy: &Value, port: u16) {
        let mut policy = policy.clone();
        policy["spec"]["healthCheck"]["protocol"] = "HTTP".into();
        policy["spec"]["healthCheck"]["port"] = port.into();
        world.request_strictly(POLICIES, &policy);
        let generation = world.host().apply(kinds::TRAFFIC_POLICY, &policy)["metadata"]["generation"].clone();
        until_equal("the leader has seen the policy", &generation, || {
            world.status(kinds::TRAFFIC_POLICY, "shop/web")["observedGeneration"].clone()
        });
        world.until_condition(kinds::TRAFFIC_POLICY, "shop/web", "Accepted", "True", "Accepted");
    }

    /// Runs a command and returns its output. There is no pod to forward a port to, so it asks the server directly.
    #[track_caller]
    fn run(&self, world: &World, server: &Mcdns, index: usize) -> String {
        let arguments = self.commands[index].strip_prefix("mcdns ").expect("a command of mcdns");
        let asks_replica = ["explain", "simulate", "--dry-run"].iter().any(|word| arguments.contains(word));
        let target = if asks_replica { format!("--admin {}", server.admin) } else { String::new() };
        programs::output(&mut command(world, server, &arguments.replace("--context host", &target)))
    }
}

/// Returns the guides by title.
fn read() -> BTreeMap<String, Guide> {
    let page = fs::read_to_string(programs::repository().join("docs/guides/traffic.md")).expect("the guides");
    let guide = |section: &str| (section.lines().next().unwrap_or_default().to_owned(), Guide::parse(section));
    page.split("\n## ").skip(1).filter(|section| section.contains("```")).map(guide).collect()
}
