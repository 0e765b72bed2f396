//! Which copy applies after a deletion, and with `site.copies: own`.

use super::*;

fn ttls(servers: &mut [Server; 3]) -> [i64; 3] {
    settle(servers, &ALL);
    servers.each_ref().map(|server| server.ttl().unwrap())
}

fn reasons(server: &Server) -> Vec<Reason> {
    server.config.findings().iter().map(|finding| finding.reason).collect()
}

#[test]
fn the_newest_remaining_copy_applies_until_the_last_is_deleted() {
    let mut servers = linked();
    apply_in_order(&mut servers, &[(2, 5), (0, 10), (1, 20)]);
    for (site, remaining, ttl) in [(1, "ohio", 10), (0, "paris", 5)] {
        servers[site].delete();
        assert_eq!((servers[site].ttl(), agreed_ttl(&mut servers)), (Some(ttl), Some(ttl)));
        for server in &mut servers {
            let message = server.config.findings().pop().unwrap().summary();
            assert!(message.contains(&format!("site {} is gone", NAMES[site])), "{message}");
            assert!(message.contains(&format!("site {remaining} is in force")), "{message}");
            server.restart(false);
            assert_eq!(server.ttl(), Some(ttl));
        }
    }
    servers[2].delete();
    assert_eq!(agreed_ttl(&mut servers), None);
    assert!(servers.iter().all(|server| server.config.objects.is_empty() && reasons(server).is_empty()));
}

#[test]
fn the_finding_of_a_fallback_ends_with_a_change_or_after_an_hour() {
    for change in [(0, 11), (1, 10)] {
        let mut servers = linked();
        apply_in_order(&mut servers, &[(0, 10), (1, 20)]);
        servers[1].delete();
        settle(&mut servers, &ALL);
        let server = &mut servers[2];
        for (seconds, expected) in [(3599, &[Reason::CopyFallback][..]), (3600, &[])] {
            server.config.expire_fallbacks(Timestamp(server.clock).plus_seconds(seconds));
            assert_eq!(reasons(server), expected);
        }
        assert_eq!(server.config.next_deadline(), None);
        apply_in_order(&mut servers, &[change]);
        assert!(servers.iter().all(|server| reasons(server).is_empty()));
    }
}

#[test]
fn losses_that_an_older_release_has_recorded_are_read_and_ignored() {
    for gone in ["deleted", "undone"] {
        let mut servers = linked();
        apply_in_order(&mut servers, &[(0, 10)]);
        let object = servers[0].host[&key("web")].clone();
        let lost_to = serde_json::json!({"round": 1, "gone": gone, "version": 9_000_000, "site": "tokyo"});
        let stamp = Stamp { lost_to: serde_json::from_value(lost_to).unwrap(), ..object.stamp().unwrap().clone() };
        let content = Content { key: key("web"), object: object.clone(), rules: None }.normalized();
        let defeats = [("ohio".into(), stamp.clone())].into();
        let copy = Some(SiteCopy { content, stamp: stamp.clone() });
        let statement = ObjectStatement { copy, defeats };
        let report = [(Key::Object(key("web")), Statement::Object(statement.into()))].into();
        servers[0].host.insert(key("web"), object.with_stamp(stamp).into());
        for server in &mut servers {
            server.read(0, &report);
            server.restart(false);
            assert_eq!(server.ttl(), Some(10));
            assert!(!server.stamp(), "an upgrade rewrites no stamp");
        }
        assert_eq!(agreed_ttl(&mut servers), Some(10));
        assert!(servers[1].report().is_empty());
    }
}

#[test]
fn with_own_an_edit_reaches_only_sites_without_a_copy() {
    let mut servers = linked();
    prefer_own(&mut servers, &ALL);
    apply_in_order(&mut servers, &[(0, 10), (1, 10), (1, 20)]);
    for has_state in [true, false] {
        servers[0].restart(has_state);
        assert_eq!(ttls(&mut servers), [10, 20, 20]);
    }
    assert!(servers.iter().all(|server| reasons(server) == [Reason::CopiesDiffer] && server.conflict().is_none()));
    assert_eq!(servers[0].sole_copy("tokyo"), None, "an unlink must not overwrite Ohio's copy");
    servers[1].apply(10);
    assert_eq!((ttls(&mut servers), reasons(&servers[0])), ([10; 3], Vec::new()));
}

#[test]
fn with_own_an_invalid_or_deleted_copy_yields_to_the_newest() {
    let mut servers = linked();
    prefer_own(&mut servers, &ALL);
    apply_in_order(&mut servers, &[(0, 10), (1, 20), (2, -1)]);
    assert_eq!((ttls(&mut servers), servers[2].conflict()), ([10, 20, 20], Some(("ValidCopy", "tokyo"))));
    servers[0].delete();
    assert_eq!(ttls(&mut servers), [20; 3]);
    assert!(reasons(&servers[0]).contains(&Reason::CopyFallback) && servers[0].sole_copy("tokyo").is_some());
}

#[test]
fn each_site_follows_its_own_setting() {
    let mut servers = linked();
    apply_in_order(&mut servers, &[(0, 10), (1, 20), (2, 30)]);
    for (sites, expected) in [(&[0][..], [10, 30, 30]), (&[1], [30, 20, 30]), (&[], [30; 3])] {
        prefer_own(&mut servers, sites);
        assert_eq!(ttls(&mut servers), expected);
    }
}
