//! mcdns takes a hosted zone over from the real external-dns by docs/guides/migrate.md, without a change to a manifest.
//!
//! The record sets that external-dns writes for the same objects are the expected result.

mod workloads;
mod zone;

use std::{fs, net::Ipv4Addr, path::Path};

use e2e::{
    Mcdns, World,
    api::kinds,
    dns,
    mcdns::{FINDINGS, Wanted, command},
    objects::{SYSTEM, domain, merge, service},
    programs,
    server::ADMINISTRATOR,
    sites::Sites,
    until_equal, wait_for,
};
use serde_json::{Value, json};
use support::watchdog::Scratch;

use self::{
    workloads::{BANK, BLOG, SHOP, annotated, hosts_file},
    zone::{APEX, Cluster, RETURN_FLAGS, Sets, Zone, assert_same, sets_of_external_dns, without},
};
use crate::traffic;

#[test]
fn clients_get_the_same_after_a_takeover_and_after_the_way_back() {
    let mut world = World::joined(2);
    world.host().create(kinds::DOMAIN, &domain("galactic", APEX));
    let clusters = ohio_and_tokyo(&mut world);
    let zone = Zone::empty();
    let original = publish_shop(&zone, &clusters);
    let writes = zone.writes();

    let hosts = world.folder("resolver").join("hosts");
    let mut mcdns = with_aws(&world).settings(&sources(&hosts, &hosts_file())).start();
    mcdns.until_data(&SHOP.host("standby"), &[&SHOP.address("ohio", "standby")]);
    until_no_other_warning(&mcdns);
    restart(&mut mcdns, &publish(&[zone.publisher("dry-run")]));
    until_nothing_is_held(&mcdns);
    assert_eq!(zone.writes(), writes);
    restart(&mut mcdns, &publish(&[zone.publisher("sync")]));
    zone.until_taken_over(&[]);
    until_nothing_is_held(&mcdns);
    until_no_other_warning(&mcdns);
    zone.assert_unchanged_since(writes, &original);

    for cluster in &clusters {
        BLOG.deploy(cluster.name, &cluster.api);
    }
    set_weight(&clusters[1], "25");
    let edited = sets_of_external_dns(&clusters);
    assert_eq!(edited.len(), 2 * original.len());
    zone.until_sets("the new names and the edited weight", &edited);
    until_no_other_warning(&mcdns);

    fail_pods(&zone, &clusters[1], &edited);
    let run = |world: &World, mcdns: &Mcdns, line| programs::output(&mut traffic::command(world, mcdns, line));
    run(&world, &mcdns, "drain c1 --over 1s");
    zone.until_sets("the drain", &without(&edited, "ohio"));
    run(&world, &mcdns, "undrain c1");
    zone.until_sets("the end of the drain", &edited);

    mcdns.reload(&short_grace());
    world.member(1).suspend();
    // Route 53 checks all other sets of Ohio by itself.
    zone.until_sets("the loss of Ohio", &without(&edited, "ohio-blue"));
    mcdns.until_data(&SHOP.host("failover"), &[&SHOP.address("tokyo", "failover")]);
    run(&world, &mcdns, "cordon c1");
    zone.until_sets("the cordon", &without(&edited, "ohio"));
    mcdns.reload(&json!({"sources": {"kubernetes": {"health": {"grace": "60s"}}}}));
    world.member(1).revive();
    run(&world, &mcdns, "uncordon c1");
    zone.until_sets("the return of Ohio", &edited);

    mcdns.stop();
    go_back(&zone, &clusters, &edited);
}

#[test]
fn no_takeover_turns_target_health_off_or_removes_a_standby() {
    const ON: &str = "evaluate_target_health: true";
    let mut world = World::joined(2);
    world.host().create(kinds::DOMAIN, &domain("galactic", APEX));
    let clusters = ohio_and_tokyo(&mut world);
    for cluster in &clusters {
        BANK.deploy(cluster.name, &cluster.api);
    }
    let zone = Zone::empty();
    zone.publish_with_external_dns(&clusters);
    let original = zone.sets();
    let writes = zone.writes();
    // Each of the five names has two aliases, with the types A and AAAA.
    assert!(original.len() == 20 && original.iter().all(|set| set.contains(ON)), "{original:#?}");

    let sources = sources(&world.folder("resolver").join("hosts"), &hosts_file());
    let mcdns = with_aws(&world).settings(&sources).settings(&publish(&[zone.publisher("sync")])).start();
    let held = BANK.host("held");
    zone.until_taken_over(&[&held]);
    let checksum = until_held(&mcdns, &format!("the target health of {held} would be turned off"));
    zone.assert_unchanged_since(writes, &original);

    // After the release, only the standby that asks to stay without endpoints loses its target health.
    let release = json!({"metadata": {"annotations": {"mcdns.io/release": checksum}}});
    world.host().patch(kinds::DOMAIN, &format!("{SYSTEM}/galactic"), "", &release);
    zone.until_taken_over(&[]);
    let (idle, mut released): (Sets, Sets) =
        original.into_iter().partition(|set| set.contains("bank-held.ap-northeast-1"));
    released.extend(idle.iter().map(|set| set.replace(ON, "evaluate_target_health: false")));
    assert_same(&zone.sets(), &released);
    until_nothing_is_held(&mcdns);

    // The path to the ExternalName Service does not keep a cluster without ready Pods.
    clusters[0].api.slice("bank/paths", &["10.0.0.1"], false);
    released.retain(|set| !set.contains("bank-paths.us-east-2"));
    zone.until_sets("the unready Pods", &released);
}

#[test]
fn linked_sites_take_over_and_move_the_traffic() {
    take_over_with_linked_sites(None);
}

/// `older` is a site that runs another binary.
pub(crate) fn take_over_with_linked_sites(older: Option<(&str, &Path)>) {
    let (scratch, zone) = (Scratch::new("takeover"), Zone::empty());
    let settings = sources(&scratch.file("hosts"), &hosts_file());
    let names = ["ohio", "tokyo"];
    let mut sites = Sites::install(&names, &[], &json!({"settings": settings}));
    let clusters = names.map(|name| Cluster::new(name, &sites[name].server, sites.kubeconfig()));
    let original = publish_shop(&zone, &clusters);
    let writes = zone.writes();

    sites.link();
    for name in names {
        sites[name].mcdns.stop();
    }
    for name in names {
        sites[name].mcdns.configure(&publish(&[zone.publisher("sync")]));
        match older {
            Some((site, program)) if site == name => {
                sites[name].mcdns.replace(program);
                sites[name].mcdns.until_ready();
            }
            _ => sites[name].mcdns.revive(),
        }
    }
    zone.until_taken_over(&[]);
    sites.servers().for_each(|site| until_no_other_warning(&site.mcdns));
    zone.assert_unchanged_since(writes, &original);

    fail_pods(&zone, &clusters[1], &original);
    sites.run("drain ohio --over 1s --context tokyo");
    zone.until_sets("the drain", &without(&original, "ohio"));
    sites.run("undrain ohio --context tokyo");
    zone.until_sets("the end of the drain", &original);

    // Tokyo knows Ohio's objects only from their last report.
    sites["tokyo"].mcdns.reload(&short_grace());
    sites["ohio"].kill();
    sites["tokyo"].mcdns.until_data(&SHOP.host("standby"), &[&SHOP.address("tokyo", "standby")]);
    sites.run("cordon ohio --context tokyo");
    zone.until_sets("the loss of Ohio", &without(&original, "ohio"));
}

#[test]
fn an_internal_load_balancer_does_not_reach_a_public_view() {
    const INTERNAL: &str = "internal-web.elb.us-east-2.amazonaws.com";
    const PUBLIC: &str = "web.elb.ap-northeast-1.amazonaws.com";
    const WEB: &str = "web.example.com";
    let world = World::joined(2);
    world.host().create(kinds::DOMAIN, &domain("galactic", APEX));
    let deploy = |number, name: &str, load_balancer, annotations: &str| {
        let (api, qualified) = (world.api(number), format!("shop/{name}"));
        let mut object = service(&qualified);
        merge(&mut object, &annotated(&format!("hostname={name}.{APEX} {annotations}")));
        api.namespace("shop");
        api.apply(kinds::SERVICE, &object);
        api.slice(&qualified, &["10.0.0.1"], true);
        api.balance(kinds::SERVICE, &qualified, &[load_balancer]);
    };
    deploy(1, "web", INTERNAL, "set-identifier=internal aws-weight=90");
    deploy(2, "web", PUBLIC, "set-identifier=public aws-weight=10");
    deploy(1, "admin", INTERNAL, "set-identifier=internal aws-failover=SECONDARY");
    deploy(1, "alias", INTERNAL, "alias=true");
    deploy(1, "cname", INTERNAL, "target=internal-proxy.example.net");

    let [private, public] = [Zone::empty(), Zone::empty()];
    let publishers = [(&private, "private"), (&public, "public")].map(|(zone, view)| {
        let mut publisher = zone.publisher("sync");
        merge(&mut publisher, &json!({"name": view, "view": view}));
        publisher
    });
    let views = json!({"serve": {"views": [{"name": "private", "clients": ["127.0.0.2"], "addresses": ["private"]},
        {"name": "public", "addresses": ["public"]}]}});
    let hosts = format!("10.1.0.1 {INTERNAL}\n192.0.2.1 {PUBLIC}\n10.1.0.2 internal-proxy.example.net\n");
    let sources = sources(&world.folder("resolver").join("hosts"), &hosts);
    let mcdns = with_aws(&world).settings(&sources).settings(&views).settings(&publish(&publishers)).start();
    let count = |sets: &Sets, target: &str| sets.iter().filter(|set| set.contains(target)).count();
    // One is the CNAME, and each of the three aliases has the types A and AAAA.
    until_equal("the private sets", &7, || count(&private.sets(), "internal-"));
    until_equal("the public sets", &2, || count(&public.sets(), PUBLIC));
    let inside = dns::ask_from(Ipv4Addr::new(127, 0, 0, 2), mcdns.server, WEB).expect("an answer");
    assert_eq!(inside.data, ["10.1.0.1"]);

    // The internal load balancer is no fallback either. The later name shows that the failure has been published.
    world.api(2).slice("shop/web", &["10.0.0.1"], false);
    mcdns.until_data(WEB, &["192.0.2.1"]);
    deploy(2, "later", PUBLIC, "");
    until_equal("the public sets", &4, || count(&public.sets(), PUBLIC));
    assert_eq!(mcdns.ask(WEB).expect("an answer").data, ["192.0.2.1"]);
    for name in ["admin", "alias", "cname"] {
        mcdns.until_code(&format!("{name}.{APEX}"), "NXDOMAIN");
    }
    let written = public.ever_written();
    assert_eq!(count(&written, PUBLIC), written.len(), "{written:#?}");
}

fn ohio_and_tokyo(world: &mut World) -> [Cluster; 2] {
    [(1, "ohio"), (2, "tokyo")].map(|(number, name)| {
        let kubeconfig = world.kubeconfig(&format!("c{number}"), ADMINISTRATOR);
        Cluster::new(name, world.member(number), kubeconfig)
    })
}

/// Deploys the first release, and returns what external-dns publishes for it.
fn publish_shop(zone: &Zone, clusters: &[Cluster]) -> Sets {
    for cluster in clusters {
        SHOP.deploy(cluster.name, &cluster.api);
    }
    zone.publish_with_external_dns(clusters);
    let sets = zone.sets();
    assert_eq!(sets.len(), 58, "{sets:#?}");
    sets
}

/// Makes the canary and the backend of the TCP route unready, and then ready again.
fn fail_pods(zone: &Zone, tokyo: &Cluster, all: &Sets) {
    let set_ready = |is_ready| {
        for name in ["shop/canary", "shop/database"] {
            tokyo.api.slice(name, &["10.0.0.1"], is_ready);
        }
    };
    let is_failed = |set: &&String| set.contains("shop-canary.") || set.contains("shop-database.elb.ap-northeast-1");
    let rest: Sets = all.iter().filter(|set| !is_failed(set)).cloned().collect();
    assert_eq!(rest.len(), all.len() - 4);
    set_ready(false);
    zone.until_sets("the unready Pods", &rest);
    set_ready(true);
    zone.until_sets("the ready Pods", all);
}

/// Starts external-dns by the guide. It must change nothing at first, and then follow edits.
fn go_back(zone: &Zone, clusters: &[Cluster; 2], published: &Sets) {
    let guide = fs::read_to_string(programs::repository().join("docs/guides/migrate.md")).expect("the guide");
    for step in [RETURN_FLAGS, "--policy=upsert-only", "`_owner-cname.NAME`", "the failover role"] {
        assert!(guide.contains(step), "the guide lacks {step}");
    }
    let writes = zone.writes();
    zone.restore_ownership_of_failover_sets();
    zone.copy_ownership_of_aliases();
    zone.return_to_external_dns(clusters);
    zone.assert_unchanged_since(writes, published);

    let [ohio, tokyo] = clusters;
    set_weight(tokyo, "50");
    ohio.api.balance(kinds::SERVICE, "shop/failover", &["new.elb.us-east-2.amazonaws.com"]);
    ohio.api.balance(kinds::SERVICE, "blog/several", &["203.0.113.9"]);
    tokyo.api.patch(kinds::SERVICE, "shop/cached", "", &annotated("ttl=60"));
    zone.return_to_external_dns(clusters);
    assert_same(&zone.sets(), &sets_of_external_dns(clusters));
}

fn set_weight(cluster: &Cluster, weight: &str) {
    cluster.api.patch(kinds::SERVICE, "shop/standby", "", &annotated(&format!("aws-weight={weight}")));
}

/// Writes the hosts file, and returns the settings that read the annotations with the default TTL of external-dns.
fn sources(hosts: &Path, text: &str) -> Value {
    fs::write(hosts, text).expect("a writable file");
    json!({"sources": {"hosts": hosts, "discovery": {"from": ["annotations"], "ttl": 300}}})
}

fn publish(publishers: &[Value]) -> Value {
    json!({"publish": {"manager": "prod", "to": publishers}})
}

fn short_grace() -> Value {
    json!({"sources": {"kubernetes": {"health": {"grace": "1s"}}}})
}

fn with_aws(world: &World) -> Wanted {
    Wanted::new(world)
        .variable("AWS_EC2_METADATA_DISABLED", "true")
        .variable("AWS_ACCESS_KEY_ID", "mcdns")
        .variable("AWS_SECRET_ACCESS_KEY", "test")
}

#[track_caller]
fn restart(mcdns: &mut Mcdns, settings: &Value) {
    mcdns.stop();
    mcdns.configure(settings);
    mcdns.revive();
    mcdns.until_ready();
}

/// `mcdns plan` fails if a change is held, or a name is skipped.
#[track_caller]
fn until_nothing_is_held(mcdns: &Mcdns) {
    wait_for("a plan without a hold", || {
        let (succeeded, stdout, stderr) = command(&["plan", "--admin", &mcdns.admin.to_string()]);
        if succeeded { Ok(()) } else { Err(stdout + &stderr) }
    });
}

/// Waits until `mcdns plan` shows a hold with this reason, and returns its checksum.
#[track_caller]
fn until_held(mcdns: &Mcdns, reason: &str) -> String {
    wait_for("the hold", || {
        let (_, stdout, stderr) = command(&["plan", "--admin", &mcdns.admin.to_string()]);
        let rest = stdout.split_once(reason).and_then(|(_, rest)| rest.split_once("mcdns.io/release: "));
        let checksum = rest.and_then(|(_, rest)| rest.split_whitespace().next());
        checksum.map(str::to_owned).ok_or_else(|| format!("{stdout}{stderr}"))
    })
}

/// Waits until the only warning is the one that `alias: "false"` has no effect.
#[track_caller]
fn until_no_other_warning(mcdns: &Mcdns) {
    wait_for("only notes", || {
        let (_, page) = mcdns.page(FINDINGS)?;
        let parsed: Value = serde_json::from_str(&page).map_err(|_| page.clone())?;
        let findings = parsed["items"].as_array().ok_or(page)?;
        let mut serious: Vec<_> =
            findings.iter().filter(|one| one["severity"] != "info").map(Value::to_string).collect();
        serious.retain(|one| !one.contains("`false` has no effect"));
        if serious.is_empty() { Ok(()) } else { Err(serious.join("\n")) }
    });
}
