//! Tests the planning of `mcdns link`, with a map of Site objects in place of each host cluster.
//!
//! Server sites receive reports, and agent sites only send them. A site's epoch is a number that identifies its link.

use mcdns_model::check::HasHelp as _;
use serde_json::json;

use super::*;
use crate::join::MemberEndpoint;

const SYSTEM: &str = "fed";

fn agent(name: &str) -> Installation {
    Installation {
        name: name.to_owned(),
        context: name.to_owned(),
        identity: format!("uid-{name}"),
        clusters: vec![name.to_owned()],
        ..Installation::default()
    }
}

fn server(name: &str) -> Installation {
    let url = format!("https://{name}.example");
    let endpoint = MemberEndpoint { url, authority: None, insecure: false, proxy: None };
    Installation { endpoint: Some(endpoint), joins: name != "ohio", ..agent(name) }
}

fn installed() -> Vec<Installation> {
    vec![server("tokyo"), server("ohio"), agent("factory")]
}

fn linked() -> Vec<Installation> {
    let mut all = installed();
    link(&mut all, &LinkOptions::default());
    all
}

fn apply_steps(all: &mut [Installation], steps: &[(usize, Step)]) {
    for (index, step) in steps {
        let sites = &mut all[*index].sites;
        match step {
            Step::Apply(object) if object.kind() == "Site" => {
                sites.insert(object.name().to_owned(), serde_json::from_value(object.value()).unwrap());
            }
            Step::Delete(object) if object.kind() == "Site" => {
                sites.remove(object.name());
            }
            _ => {}
        }
    }
}

/// Plans and applies a link at a fixed time.
fn link(all: &mut [Installation], options: &LinkOptions) -> Plan {
    let plan = plan(SYSTEM, all, options, 100).unwrap();
    apply_steps(all, &plan.steps);
    plan
}

#[track_caller]
fn assert_refused(all: &[Installation], expected: &str) {
    let error = plan(SYSTEM, all, &LinkOptions::default(), 100).unwrap_err().to_string_with_help();
    assert!(error.contains(expected), "{error}");
}

/// Interrupts a link after each step, repeats it, and checks that all sites agree.
fn check_interruptions(start: &[Installation], check: impl Fn(&SiteObjects)) {
    let steps = plan(SYSTEM, start, &LinkOptions::default(), 100).unwrap().steps;
    for done in 0..=steps.len() {
        let mut all = start.to_vec();
        apply_steps(&mut all, &steps[..done]);
        for (site, _) in all.iter().zip(start).filter(|(_, before)| before.sites.is_empty()) {
            assert!(!site.sites.contains_key(&site.name) || site.sites.len() == all.len(), "{done}");
        }
        let sites = link(&mut all, &LinkOptions::default()).sites;
        for host in &all {
            assert_eq!(host.sites.len(), all.len(), "{done}");
            for (name, site) in &host.sites {
                assert_eq!(site.spec.epoch, sites[name].spec.epoch, "{done}");
                assert_eq!(site.spec.coordinator_term, u64::from(name == "ohio"), "{done}");
                assert_eq!(site.spec.secret_ref.is_some(), site.is_server() && *name != host.name, "{done}");
            }
        }
        check(&sites);
    }
}

#[test]
fn repeating_an_interrupted_link_completes_it() {
    check_interruptions(&installed(), |sites| assert_eq!(sites["factory"].spec.clusters, ["factory"]));
}

fn first_servers(sites: &SiteObjects) -> Vec<&str> {
    sites.iter().filter(|(_, site)| site.is_first()).map(|(name, _)| &**name).collect()
}

#[test]
fn the_first_context_of_the_first_link_stays_the_first_server() {
    let ohio = Installation { joins: true, ..server("ohio") };
    let mut all = vec![ohio.clone(), server("berlin"), agent("factory")];
    check_interruptions(&all, |sites| assert_eq!(first_servers(sites), ["ohio"]));
    link(&mut all, &LinkOptions::default());
    all.swap(0, 1);
    all[0].sites.get_mut("berlin").unwrap().spec.coordinator_term = 2;
    all[1] = Installation { identity: "rebuilt".to_owned(), ..ohio };
    link(&mut all, &LinkOptions { replace: true, ..LinkOptions::default() });
    assert!(all.iter().all(|host| first_servers(&host.sites) == ["ohio"]));
}

#[test]
fn a_link_of_an_older_release_keeps_its_name_servers() {
    for (joins, expected) in [(false, &["ohio"][..]), (true, &[])] {
        let mut all = linked();
        for site in all.iter_mut().flat_map(|host| host.sites.values_mut()) {
            site.metadata.annotations.remove(FIRST_SERVER_ANNOTATION);
        }
        all[1].joins = joins;
        assert_eq!(first_servers(&link(&mut all, &LinkOptions::default()).sites), expected);
    }
}

#[test]
fn repeating_a_link_later_and_with_other_contexts_changes_nothing() {
    let mut all = installed();
    let first = link(&mut all, &LinkOptions::default());
    all[0].context = "admin@tokyo".to_owned();
    assert_eq!(plan(SYSTEM, &all, &LinkOptions::default(), 999).unwrap().steps, first.steps);
}

#[test]
fn a_site_that_missed_its_unlink_gets_a_new_epoch_and_brings_back_no_other_site() {
    let mut all = linked();
    all.pop();
    all[1].sites.retain(|name, _| name == "ohio");
    check_interruptions(&all, |sites| {
        assert!(sites["tokyo"].spec.epoch > 101);
        assert_eq!(sites["ohio"].spec.epoch, 100);
    });
}

fn record_unlink(server: &mut Installation, name: &str) {
    let epoch = server.sites[name].spec.epoch;
    let own = server.sites.get_mut(&server.name).unwrap();
    let text = own.unlinked_with(name, epoch);
    own.metadata.annotations.insert(mcdns_crds::site::UNLINKED_ANNOTATION.to_owned(), text);
}

#[test]
fn a_server_that_missed_an_unlink_does_not_bring_the_site_back() {
    for (is_recorded, is_deleted) in [(true, true), (true, false), (false, true)] {
        let mut all = linked();
        all.pop();
        if is_recorded {
            record_unlink(&mut all[1], "factory");
        }
        all[1].sites.retain(|name, _| !is_deleted || name != "factory");
        link(&mut all, &LinkOptions::default());
        assert!(all.iter().all(|host| host.sites.contains_key("factory") != (is_recorded && is_deleted)));
    }
}

#[test]
fn the_epoch_of_an_unlinked_site_is_not_used_again() {
    let mut all = linked();
    for server in &mut all[..2] {
        record_unlink(server, "factory");
        server.sites.remove("factory");
    }
    all[2] = agent("depot");
    assert_eq!(link(&mut all, &LinkOptions::default()).sites["depot"].spec.epoch, 103);
}

#[test]
fn a_moved_coordinator_and_an_edited_endpoint_stay() {
    let mut all = linked();
    let tokyo = &mut all[1].sites.get_mut("tokyo").unwrap().spec;
    (tokyo.coordinator_term, tokyo.api_endpoint) = (7, "https://private.example".to_owned());
    link(&mut all, &LinkOptions::default());
    assert!(all.iter().all(|host| host.sites["tokyo"].spec.coordinator_term == 7));
    let endpoints: Vec<_> = all.iter().map(|host| &*host.sites["tokyo"].spec.api_endpoint).collect();
    assert_eq!(endpoints, ["", "https://private.example", "https://tokyo.example"]);
}

#[test]
fn a_proxy_on_the_operators_machine_is_not_stored() {
    let local = "socks5://localhost:1234";
    let remote = "http://proxy.example";
    for (proxy, before, stored) in [(local, "", ""), (local, local, ""), (local, remote, remote), (remote, "", remote)]
    {
        let mut all = linked();
        all[0].endpoint.as_mut().unwrap().proxy = Some(proxy.to_owned());
        before.clone_into(&mut all[1].sites.get_mut("tokyo").unwrap().spec.proxy_url);
        link(&mut all, &LinkOptions::default());
        assert_eq!(all[1].sites["tokyo"].spec.proxy_url, stored);
    }
}

#[test]
fn only_flags_change_what_an_agent_may_report() {
    let mut all = installed();
    let options = LinkOptions { namespaces: Some(vec!["shop".to_owned()]), ..LinkOptions::default() };
    let limited = link(&mut all, &options).sites["factory"].spec.clone();
    all[2].clusters.push("ohio".to_owned());
    let own = &mut all[2].sites.get_mut("factory").unwrap().spec;
    (own.namespaces, own.epoch) = (None, 999);
    link(&mut all, &LinkOptions::default());
    assert!(all.iter().all(|host| host.sites["factory"].spec == limited));
    link(&mut all, &LinkOptions { all_namespaces: true, ..LinkOptions::default() });
    assert!(all.iter().all(|host| host.sites["factory"].spec.namespaces.is_none()));
}

#[test]
fn a_new_server_learns_of_agents_that_are_not_named() {
    let mut all = linked();
    all[2] = server("paris");
    assert_eq!(link(&mut all, &LinkOptions::default()).skipped_agents, ["factory"]);
    assert_eq!(all[2].sites["factory"], all[0].sites["factory"]);
    assert_eq!(all[2].sites["paris"].spec.epoch, 103);
}

#[test]
fn a_rebuilt_site_needs_a_flag_keeps_its_epoch_and_revokes_the_old_token() {
    let mut all = linked();
    all[0] = Installation { identity: "new".to_owned(), ..server("tokyo") };
    assert_refused(&all, "--replace");
    let plan = link(&mut all, &LinkOptions { replace: true, ..LinkOptions::default() });
    assert_eq!(plan.sites["tokyo"].spec.epoch, 101);
    assert!(plan.steps.contains(&(1, Step::Delete(objects::Objects { system: SYSTEM, name: "tokyo" }.account()))));
}

#[test]
fn links_that_would_split_or_confuse_sites_are_refused() {
    let [tokyo, ohio, factory] = <[_; 3]>::try_from(linked()).unwrap();
    assert_refused(&[server("ohio")], "two sites");
    assert_refused(&[server("ohio"), server("ohio")], "both have the site ohio");
    assert_refused(&[server("ohio"), Installation { joins: false, ..server("paris") }], "site.join=true");
    assert_refused(&[server("ohio"), Installation { clusters: Vec::new(), ..agent("edge") }], "--clusters");
    assert_refused(&[ohio.clone(), server("paris")], "tokyo is not named");
    assert_refused(&[server("ohio"), factory], "tokyo is not named");
    assert_refused(&[ohio.clone(), agent("tokyo")], "another role");
    assert_refused(&[Installation { name: "osaka".to_owned(), ..tokyo }, ohio], "is linked as tokyo");
}

#[test]
fn an_agent_gets_rights_only_in_its_inbox_and_none_to_secrets() {
    let plan = link(&mut [server("ohio"), agent("factory")], &LinkOptions::default());
    let tokens: Vec<_> = plan.steps.iter().filter(|(_, step)| matches!(step, Step::Token(_))).collect();
    assert_eq!(tokens, [&(1, Step::Token(0))]);
    let inbox = objects::Objects { system: SYSTEM, name: "factory" }.inbox(Role::Agent, &objects::Account::default());
    assert!(inbox[1..].iter().all(|object| object.namespace() == Some("mcdns-site-factory")));
    let rules = inbox.iter().flat_map(|object| &object.rules).map(|rule| serde_json::json!(rule));
    let resources: Vec<_> = rules.map(|rule| rule["resources"].clone()).collect();
    assert_eq!(json!(resources), json!([["sitereports"], ["leases"], ["leases"], ["serviceaccounts/token"]]));
}

#[test]
fn unlinking_all_sites_deletes_everything_that_the_link_created() {
    let plan = link(&mut installed(), &LinkOptions::default());
    let removed: Vec<_> = plan.sites.keys().flat_map(|name| removal(SYSTEM, name)).map(|one| one.to_string()).collect();
    for (_, step) in &plan.steps {
        if let Step::Apply(object) = step {
            assert!(removed.contains(&object.to_string()), "{object}");
        }
    }
}
