//! Tests how the writer writes, restores and deletes the statuses and DNSEndpoints of ServiceDNSRecords.
//!
//! A *hold* is a mass deletion that the deletion guard delays until an operator releases it. A *term* is one period as
//! the leader, numbered by its *epoch*. `stands_complete` signals that the watches have listed all objects.

use std::{sync::Arc, time::Duration};

use mcdns_control::{Leadership, Notice, Regarding, Urgency, WriterOptions};
use serde_json::json;
use support::api_server::{ApiServer, Fault};

use crate::fixture::{ALL, DNS, Fixture, api_server, endpoint_path, key, leader, leader_in_term, record_path};

#[tokio::test(start_paused = true)]
async fn a_record_is_written_once_its_dnsendpoint_first() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_hours(3)).await;
    let writes = fixture.server.writes_to("");
    let paths: Vec<&str> = writes.iter().map(|one| one.path.as_str()).collect();
    assert_eq!(paths, [endpoint_path("web"), record_path("web") + "/status"]);
    let endpoint = fixture.server.get(&endpoint_path("web")).expect("it was written");
    assert_eq!(endpoint["metadata"]["ownerReferences"][0]["name"], "web");
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_skips_unchanged_objects_and_keeps_transition_times() {
    let first = Fixture::new();
    first.want("web", "192.0.2.1", false);
    first.until_written("web", "192.0.2.1").await;
    first.writer.stop().await;
    first.server.edit(&record_path("web"), |record| {
        record["status"]["conditions"][1]["lastTransitionTime"] = json!("2020-01-01T00:00:00Z");
    });
    let written = first.server.writes_to("").len();

    let second = Fixture::on(first.server.clone(), WriterOptions::new("fed"), first.wanted.clone(), leader());
    second.writer.stands_complete(&ALL);
    second.idle(Duration::from_mins(5)).await;
    assert_eq!(second.server.writes_to("").len(), written);

    second.want("web", "192.0.2.2", true);
    second.until_written("web", "192.0.2.2").await;
    let record = second.server.get(&record_path("web")).expect("it exists");
    assert_eq!(record["status"]["conditions"][1]["lastTransitionTime"], "2020-01-01T00:00:00Z");
    let degraded = record["status"]["conditions"][0]["lastTransitionTime"].as_str().expect("a time");
    assert!(degraded > "2020-01-01T00:00:00Z");
}

#[tokio::test(start_paused = true)]
async fn a_new_warning_gets_one_event() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.want("web", "192.0.2.2", true);
    let event = fixture.until_event("ClusterUnready").await;
    assert_eq!(event["note"], "Degraded: cluster c2 is unreachable");
    assert_eq!((&event["type"], &event["regarding"]["name"]), (&json!("Warning"), &json!("web")));
    assert!(event["regarding"]["uid"].is_string());
    fixture.want("web", "192.0.2.3", true);
    fixture.until_written("web", "192.0.2.3").await;
    fixture.idle(Duration::from_hours(1)).await;
    assert_eq!(fixture.server.writes_to("/events").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_edited_and_a_deleted_dnsendpoint_are_written_again() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.server.edit(&endpoint_path("web"), |endpoint| {
        endpoint["spec"]["endpoints"][0]["targets"][0] = json!("203.0.113.66");
        endpoint["metadata"]["managedFields"] = json!([{"manager": "kubectl-edit", "fieldsV1": {"f:spec": {}}}]);
    });
    fixture.until_written("web", "192.0.2.1").await;
    let event = fixture.until_event("Restored").await;
    assert!(event["note"].as_str().expect("a note").starts_with("field manager kubectl-edit changed it"), "{event}");
    fixture.idle(Duration::from_mins(2)).await;
    fixture.server.delete_at(&endpoint_path("web"));
    fixture.until_written("web", "192.0.2.1").await;
}

#[tokio::test(start_paused = true)]
async fn a_host_that_is_restored_right_after_a_write_is_written_again_before_the_next_recheck() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_secs(10)).await;
    let target = "/spec/endpoints/0/targets/0";
    fixture.server.reset_versions();
    fixture.server.edit(&endpoint_path("web"), |endpoint| {
        *endpoint.pointer_mut(target).expect("a target") = json!("203.0.113.66");
    });
    fixture.idle(Duration::from_mins(2)).await;
    let endpoint = fixture.server.get(&endpoint_path("web")).expect("it exists");
    assert_eq!(endpoint.pointer(target), Some(&json!("192.0.2.1")));
}

#[tokio::test(start_paused = true)]
async fn targets_written_by_kubefed_are_removed_even_without_replacements() {
    let fixture = Fixture::new();
    let targets = json!([{"dnsName": "web.shop.galactic.svc.example.com", "targets": ["203.0.113.1"]}]);
    fixture.server.put_at(&endpoint_path("web"), json!({"metadata": {}, "spec": {"endpoints": targets}}));
    let clusters = json!([{"cluster": "old", "loadBalancer": {"ingress": [{"ip": "203.0.113.1"}]}}]);
    fixture.server.put_at(&record_path("web"), json!({"metadata": {}, "spec": {}, "status": {"dns": clusters}}));
    fixture.want_no_names("web");
    fixture
        .server
        .until("both are empty", |server| {
            let at = |path: &str, pointer: &str| server.get(path).and_then(|object| object.pointer(pointer).cloned());
            at(&endpoint_path("web"), "/spec/endpoints") == Some(json!([]))
                && at(&record_path("web"), "/status/dns") == Some(json!([]))
        })
        .await;
    fixture.idle(Duration::from_hours(2)).await;
    assert_eq!(fixture.server.writes_to("").len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_competing_writer_pauses_only_that_object_until_it_stops() {
    let fixture = Fixture::new();
    for name in ["web", "api"] {
        fixture.want(name, "192.0.2.1", false);
        fixture.until_written(name, "192.0.2.1").await;
    }
    let foreign = |number: usize| {
        fixture.server.edit(&record_path("web"), |record| {
            record["status"] = json!({"dns": [{"cluster": format!("c{number}")}]});
            record["metadata"]["managedFields"] = json!([{"manager": "hyperfed", "fieldsV1": {"f:status": {}}}]);
        });
    };
    for number in 0..10 {
        foreign(number);
        fixture.until_written("web", "192.0.2.1").await;
        fixture.idle(Duration::from_secs(5)).await;
    }
    let event = fixture.until_event("ForeignWriter").await;
    assert!(event["note"].as_str().expect("a note").contains("hyperfed"), "{event}");
    foreign(10);
    let before = fixture.server.writes_to("servicednsrecords/web").len();
    fixture.idle(Duration::from_mins(9)).await;
    assert_eq!(fixture.server.writes_to("servicednsrecords/web").len(), before, "it is left to the other");
    let stopped = fixture.writer.report().borrow().stopped.clone();
    assert_eq!(stopped.iter().map(|key| key.name.as_str()).collect::<Vec<_>>(), ["web"]);
    // Other records are still written.
    fixture.want("api", "192.0.2.7", false);
    fixture.until_written("api", "192.0.2.7").await;
    fixture.idle(Duration::from_mins(3)).await;
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_secs(2)).await;
    assert!(fixture.writer.report().borrow().stopped.is_empty());
    // Deleting the record also ends the conflict.
    for number in 11..21 {
        foreign(number);
        fixture.until_written("web", "192.0.2.1").await;
        fixture.idle(Duration::from_secs(5)).await;
    }
    assert_eq!(fixture.writer.report().borrow().stopped.len(), 1);
    fixture.delete_record("web");
    fixture.idle(Duration::from_mins(1)).await;
    assert!(fixture.writer.report().borrow().stopped.is_empty());
}

#[tokio::test(start_paused = true)]
async fn fields_of_other_managers_are_kept_and_cause_no_conflict() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    for number in 0..10 {
        fixture.server.edit(&record_path("web"), |record| record["status"]["seenBy"] = json!(number));
        fixture.idle(Duration::from_secs(3)).await;
    }
    assert!(fixture.writer.report().borrow().stopped.is_empty());
    assert_eq!(fixture.server.get(&record_path("web")).expect("it exists")["status"]["seenBy"], 9);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_prunes_fields_is_not_written_to_for_ever() {
    let fixture = Fixture::new();
    fixture.server.prune("labels");
    fixture.server.prune("recordTTL");
    fixture.server.prune("conditions");
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_hours(5)).await;
    fixture.writer.queue_records([key("web")], Urgency::Status);
    fixture.idle(Duration::from_mins(5)).await;
    assert_eq!(fixture.server.writes_to("").len(), 2);
}

#[tokio::test(start_paused = true)]
async fn undeclared_fields_are_omitted_until_the_crd_has_them() {
    let fixture = Fixture::new();
    fixture.server.declare("conditions", false);
    fixture.server.declare("ownerReferences", false);
    for name in ["web", "api"] {
        fixture.want(name, "192.0.2.1", false);
        fixture.until_written(name, "192.0.2.1").await;
    }
    let event = fixture.until_event("FieldUndeclared").await;
    assert_eq!(event["regarding"]["kind"], "Lease", "{event}");
    fixture.idle(Duration::from_mins(20)).await;
    let conditions = |server: &ApiServer| {
        ["web", "api"]
            .map(|name| server.get(&record_path(name)).is_some_and(|it| it["status"]["conditions"].is_array()))
    };
    assert_eq!(conditions(&fixture.server), [false, false]);
    let refused = |server: &ApiServer| server.writes_to("").iter().filter(|one| one.status == 500).count();
    assert_eq!(refused(&fixture.server), 2, "one for each field");
    assert_eq!(fixture.server.writes_to("").len(), 2 + 4 + 2, "and two Events");

    fixture.server.declare("conditions", true);
    fixture.idle(Duration::from_secs(15)).await;
    assert_eq!(conditions(&fixture.server), [true, true]);
    fixture.server.declare("ownerReferences", true);
    fixture.idle(Duration::from_secs(15)).await;
    let requests = fixture.server.log().len();
    fixture.idle(Duration::from_mins(10)).await;
    assert_eq!(fixture.server.log().len(), requests, "current CRDs are not probed");
}

#[tokio::test(start_paused = true)]
async fn an_object_deleted_before_the_write_response_is_recreated() {
    let fixture = Fixture::new();
    fixture.server.fail_times("/dnsendpoints/", Fault::DeleteAfter, 1);
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_mins(5)).await;
    assert!(fixture.server.get(&endpoint_path("web")).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_hundred_changes_a_second_are_ten_writes_and_the_newest_wins() {
    let fixture = Fixture::new();
    for number in 0..200 {
        fixture.want("web", &format!("192.0.2.{number}"), false);
        fixture.idle(Duration::from_millis(10)).await;
    }
    fixture.until_written("web", "192.0.2.199").await;
    let writes = fixture.server.writes_to("/dnsendpoints/").len();
    assert!((5..=22).contains(&writes), "{writes} writes in two seconds");
}

#[tokio::test(start_paused = true)]
async fn changed_answers_have_priority_over_a_backlog() {
    let fixture =
        Fixture::on(api_server(), WriterOptions::new("fed"), Arc::default(), Leadership::Follower { holder: None });
    for number in 0..100 {
        fixture.want(&format!("r{number:03}"), "192.0.2.1", false);
    }
    fixture.writer.stands_complete(&ALL);
    fixture.idle(Duration::from_secs(1)).await;
    assert!(fixture.server.writes_to("").is_empty(), "a follower writes nothing");
    fixture.leadership.send_replace(leader());
    fixture.idle(Duration::from_secs(1)).await;
    let before = fixture.server.writes_to("").len();
    assert!((30..=75).contains(&before), "at the rate, {before}");
    fixture.want("urgent", "192.0.2.9", false);
    fixture.until_written("urgent", "192.0.2.9").await;
    let between = fixture.server.writes_to("").len() - before;
    assert!(between <= 45, "{between} writes went before it");
    fixture.until_written("r099", "192.0.2.1").await;
}

#[tokio::test(start_paused = true)]
async fn orphans_are_removed_after_the_initial_sync() {
    let server = api_server();
    let owner = |kind: &str| json!([{"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": kind, "name": "gone", "uid": "u"}]);
    let put = |name: &str, owners: serde_json::Value| {
        let metadata = json!({"namespace": "shop", "ownerReferences": owners});
        server.put_at(&format!("{DNS}/dnsendpoints/{name}"), json!({"metadata": metadata, "spec": {}}));
    };
    put("service-gone", owner("ServiceDNSRecord"));
    put("service-other", json!([]));
    put("ingress-gone", owner("ServiceDNSRecord"));
    put("unrelated", json!([]));
    let mut options = WriterOptions::new("fed");
    options.patience = Duration::from_secs(1);
    let fixture = Fixture::on(server, options, Arc::default(), leader());
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_mins(10)).await;
    assert!(fixture.server.get(&format!("{DNS}/dnsendpoints/service-gone")).is_some(), "not everything is known");

    fixture.writer.stands_complete(&ALL);
    fixture.until_event("OrphanRemoved").await;
    fixture.idle(Duration::from_mins(10)).await;
    let left: Vec<String> = fixture
        .server
        .objects()
        .into_keys()
        .filter_map(|path| path.rsplit_once("dnsendpoints/").map(|(_, name)| name.to_owned()))
        .collect();
    assert_eq!(left, ["ingress-gone", "service-other", "service-web", "unrelated"]);

    fixture.delete_record("web");
    fixture.server.until("it is deleted with its record", |server| server.get(&endpoint_path("web")).is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_held_dnsendpoint_is_deleted_on_release_and_kept_if_the_hold_is_unknown() {
    let held = |fixture: &Fixture| {
        fixture.want("web", "192.0.2.1", false);
        fixture.want_held("web", "192.0.2.1");
        fixture.server.delete_at(&record_path("web"));
    };
    let is_kept = |server: &ApiServer| server.get(&endpoint_path("web")).is_some();
    let has_no_owner = |server: &ApiServer| {
        let endpoint = server.get(&endpoint_path("web"));
        endpoint.is_some_and(|endpoint| endpoint["metadata"]["ownerReferences"].as_array().is_none_or(Vec::is_empty))
    };
    let fixture = Fixture::new();
    held(&fixture);
    fixture.server.until("it has no owner any more", has_no_owner).await;

    // A second replica starts after the deletion, and so does not know of the hold.
    let next = Fixture::on(fixture.server.clone(), WriterOptions::new("fed"), Arc::default(), leader());
    next.wanted.is_starting(true);
    next.writer.stands_complete(&ALL);
    next.idle(Duration::from_mins(1)).await;
    assert!(is_kept(&next.server), "a record that is unknown so far is not gone");
    next.wanted.is_starting(false);
    let event = next.until_event("OrphanKept").await;
    let note = event["note"].as_str().expect("a note");
    assert!(note.ends_with("kubectl delete dnsendpoints.multiclusterdns.kubefed.io service-web --namespace shop`"));
    next.idle(Duration::from_hours(1)).await;
    assert!(is_kept(&next.server), "the hold was not released");

    // The first process knows of the hold, which is now released.
    fixture.forget("web");
    fixture.server.until("it is deleted", |server| !is_kept(server)).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_cleans_up_a_hold_that_it_saw_as_a_follower() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    let follower = Leadership::Follower { holder: None };
    let next = Fixture::on(fixture.server.clone(), WriterOptions::new("fed"), Arc::default(), follower);
    next.writer.stands_complete(&ALL);
    for replica in [&fixture, &next] {
        replica.want_held("web", "192.0.2.1");
    }
    fixture.server.delete_at(&record_path("web"));
    fixture.idle(Duration::from_mins(1)).await;
    // The hold is released just as the leader stops.
    fixture.writer.stop().await;
    next.forget("web");
    next.leadership.send_replace(leader_in_term(2));
    next.server.until("it is deleted", |server| server.get(&endpoint_path("web")).is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_release_is_remembered_until_everything_in_the_host_was_read() {
    let mut options = WriterOptions::new("fed");
    options.patience = Duration::from_secs(1);
    let fixture = Fixture::on(api_server(), options, Arc::default(), leader());
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.want_held("web", "192.0.2.1");
    fixture.idle(Duration::from_secs(10)).await;
    fixture.delete_record("web");
    fixture.idle(Duration::from_mins(1)).await;
    assert!(fixture.server.get(&endpoint_path("web")).is_some(), "not everything is known");
    fixture.writer.stands_complete(&ALL);
    fixture.server.until("it is deleted", |server| server.get(&endpoint_path("web")).is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_record_that_the_server_still_has_keeps_its_dnsendpoint() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    // The engine and the watch have lost the record, but the server still has it.
    let key = mcdns_crds::StandingKey {
        kind: mcdns_crds::StandingKind::ServiceRecordStatus,
        namespace: "shop".to_owned(),
        name: "web".to_owned(),
    };
    fixture.writer.stands(vec![mcdns_crds::StandingChange { key, standing: None }]);
    fixture.forget("web");
    fixture.idle(Duration::from_mins(10)).await;
    assert!(fixture.server.get(&endpoint_path("web")).is_some());
    assert!(fixture.server.log().iter().any(|one| one.method == "GET" && one.path == record_path("web")));
}

#[tokio::test(start_paused = true)]
async fn a_deleted_record_that_waits_for_a_finalizer_keeps_no_dnsendpoint() {
    for engine_first in [true, false] {
        let fixture = Fixture::new();
        fixture.want("web", "192.0.2.1", false);
        fixture.until_written("web", "192.0.2.1").await;
        let delete = || {
            let time = json!("2026-01-01T00:00:00Z");
            fixture.server.edit(&record_path("web"), |record| record["metadata"]["deletionTimestamp"] = time.clone());
        };
        if engine_first {
            fixture.forget("web");
            fixture.idle(Duration::from_secs(10)).await;
            delete();
        } else {
            delete();
            fixture.idle(Duration::from_secs(10)).await;
            fixture.forget("web");
        }
        fixture.server.until("it is deleted", |server| server.get(&endpoint_path("web")).is_none()).await;
        assert!(fixture.server.get(&record_path("web")).is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_after_the_term() {
    let fixture = Fixture::new();
    for number in 0..100 {
        fixture.want(&format!("r{number}"), "192.0.2.1", false);
    }
    fixture.idle(Duration::from_millis(500)).await;
    let before = fixture.server.writes_to("").len();
    assert!(before > 0);
    fixture.leadership.send_replace(Leadership::Unknown("lost".to_owned()));
    // No request may follow, even from jobs that have already started.
    fixture.idle(Duration::from_mins(10)).await;
    assert_eq!(fixture.server.writes_to("").len(), before);
    fixture.leadership.send_replace(leader());
    fixture.until_written("r99", "192.0.2.1").await;
}

#[tokio::test(start_paused = true)]
async fn a_new_epoch_causes_a_full_resync() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.idle(Duration::from_secs(10)).await;
    // Change the desired state without notifying the writer.
    fixture.change_silently("web", "192.0.2.2");
    fixture.leadership.send_replace(leader_in_term(1));
    fixture.idle(Duration::from_mins(5)).await;
    assert_eq!(fixture.server.writes_to("").len(), 2, "a renewal does not start a term");
    fixture.leadership.send_replace(leader_in_term(2));
    fixture.idle(Duration::from_secs(5)).await;
    fixture.until_written("web", "192.0.2.2").await;
    assert_eq!(fixture.server.writes_to("").len(), 4);
}

#[tokio::test(start_paused = true)]
async fn an_outage_delays_and_loses_nothing() {
    let fixture = Fixture::new();
    let down = json!({"kind": "Status", "code": 503, "message": "shutting down"});
    fixture.server.fail(DNS, Fault::Response(503, down));
    for number in 0..50 {
        fixture.want(&format!("r{number}"), "192.0.2.1", false);
    }
    fixture.idle(Duration::from_mins(2)).await;
    let requests = fixture.server.log().len();
    assert!((10..=80).contains(&requests), "{requests} requests to a server that is down");
    fixture.server.clear_faults();
    let start = tokio::time::Instant::now();
    for number in 0..50 {
        fixture.until_written(&format!("r{number}"), "192.0.2.1").await;
    }
    assert!(start.elapsed() < Duration::from_secs(10), "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn retry_after_is_respected() {
    let fixture = Fixture::new();
    fixture.server.fail_times(DNS, Fault::RetryAfter(20), 1);
    let start = tokio::time::Instant::now();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    assert!(start.elapsed() >= Duration::from_secs(20));
    assert_eq!(fixture.server.log().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_failover_bursts_its_dnsendpoints_and_the_statuses_follow_at_the_rate() {
    let fixture = Fixture::new();
    let want = |target| (0..100).for_each(|number| fixture.want(&format!("r{number}"), target, false));
    want("192.0.2.1");
    fixture.idle(Duration::from_secs(5)).await;
    assert_eq!(fixture.server.take_log().len(), 200);
    want("192.0.2.2");
    fixture.idle(Duration::from_millis(100)).await;
    assert_eq!(fixture.server.writes_to("/dnsendpoints/").len(), 100);
    let last = fixture.server.log().iter().rposition(|one| one.path.contains("/dnsendpoints/")).expect("a write");
    assert!((100..125).contains(&last), "{last} writes before the last DNSEndpoint");
    fixture.idle(Duration::from_secs(2)).await;
    assert_eq!((fixture.server.writes_to("/status").len(), fixture.server.log().len()), (100, 200));
}

#[tokio::test(start_paused = true)]
async fn retry_after_pauses_a_burst_although_other_requests_succeed() {
    for fault in [Fault::RetryAfter(20), Fault::Busy(20)] {
        let fixture = Fixture::new();
        let want = |target| (0..40).for_each(|number| fixture.want(&format!("r{number}"), target, false));
        want("192.0.2.1");
        fixture.idle(Duration::from_secs(5)).await;
        fixture.server.take_log();
        fixture.server.fail_times(DNS, fault, 1);
        want("192.0.2.2");
        fixture.idle(Duration::from_secs(19)).await;
        assert!(fixture.server.log().len() <= 10, "only those in flight");
        fixture.idle(Duration::from_secs(3)).await;
        assert_eq!(fixture.server.log().len(), 81);
    }
}

#[tokio::test(start_paused = true)]
async fn a_hanging_request_times_out_and_is_retried() {
    let fixture = Fixture::new();
    fixture.server.fail_times("service-web", Fault::Hang, 1);
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    let timed_out = fixture.writer.report();
    fixture.idle(Duration::from_secs(2)).await;
    assert_eq!(timed_out.borrow().writes.get(&("dnsendpoint", "timed_out")), Some(&1));
}

#[tokio::test(start_paused = true)]
async fn a_dnsendpoint_is_unchanged_while_host_names_are_unresolved() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    let written = fixture.server.writes_to("dnsendpoints").len();
    fixture.want_incomplete("web", "192.0.2.2");
    fixture.idle(Duration::from_hours(1)).await;
    assert_eq!(fixture.server.writes_to("dnsendpoints").len(), written);
    let record = fixture.server.get(&record_path("web")).expect("it exists");
    assert!(record["status"].to_string().contains("192.0.2.2"), "the status has the known target");
    fixture.want("web", "192.0.2.3", false);
    fixture.until_written("web", "192.0.2.3").await;
}

#[tokio::test(start_paused = true)]
async fn an_event_is_retried_after_an_outage() {
    let fixture = Fixture::new();
    fixture.want("web", "192.0.2.1", false);
    fixture.until_written("web", "192.0.2.1").await;
    fixture.server.fail_times("/events", Fault::Hang, 1);
    let unavailable = json!({"kind": "Status", "code": 503, "reason": "ServiceUnavailable", "message": "later"});
    fixture.server.fail_times("/events", Fault::Response(503, unavailable), 2);
    fixture.want("web", "192.0.2.2", true);
    fixture.until_event("ClusterUnready").await;
}

#[tokio::test(start_paused = true)]
async fn an_event_waits_while_the_leader_is_unknown_and_is_dropped_by_a_follower() {
    let fixture = Fixture::new();
    let notice = |reason: &str| Notice {
        regarding: Regarding {
            api_version: "v1".to_owned(),
            kind: "Thing".to_owned(),
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
            uid: None,
        },
        reason: reason.to_owned(),
        about: "".into(),
        note: "a note".to_owned(),
        is_warning: true,
    };
    fixture.leadership.send_replace(Leadership::Unknown("not renewed in time".to_owned()));
    fixture.writer.tell(notice("First"));
    fixture.idle(Duration::from_secs(5)).await;
    assert!(fixture.server.writes_to("/events").is_empty());
    fixture.leadership.send_replace(leader_in_term(2));
    fixture.until_event("First").await;
    fixture.leadership.send_replace(Leadership::Follower { holder: Some("other".to_owned()) });
    fixture.writer.tell(notice("Second"));
    fixture.idle(Duration::from_secs(5)).await;
    fixture.leadership.send_replace(leader_in_term(3));
    fixture.idle(Duration::from_mins(5)).await;
    assert_eq!(fixture.server.writes_to("/events").len(), 1);
    fixture.writer.tell(notice("Second"));
    fixture.until_event("Second").await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_permission_pauses_only_its_kind_and_reports_the_rule() {
    let fixture = Fixture::new();
    let refusal = json!({"kind": "Status", "code": 403, "reason": "Forbidden", "message": "dnsendpoints is forbidden: \
        User \"x\" cannot create resource \"dnsendpoints\" in API group \"multiclusterdns.kubefed.io\" in the \
        namespace \"shop\""});
    fixture.server.fail("/dnsendpoints/", Fault::Response(403, refusal));
    for number in 0..30 {
        fixture.want(&format!("r{number}"), "192.0.2.1", false);
    }
    let event = fixture.until_event("PermissionMissing").await;
    let rule = "{apiGroups: [\"multiclusterdns.kubefed.io\"], resources: [\"dnsendpoints\"], verbs: [\"create\"]}";
    assert!(event["note"].as_str().expect("a note").contains(rule), "{event}");
    assert_eq!(event["regarding"]["kind"], "Lease");
    fixture.idle(Duration::from_secs(20)).await;
    assert!(fixture.writer.report().borrow().problems["dnsendpoint"].contains(rule));
    let written = |part: &str| fixture.server.writes_to(part).len();
    assert_eq!(written("/status"), 30, "statuses go on");
    assert!(written("/dnsendpoints/") <= 10, "{}", written("/dnsendpoints/"));
    fixture.server.clear_faults();
    for number in 0..30 {
        fixture.until_written(&format!("r{number}"), "192.0.2.1").await;
    }
    fixture.idle(Duration::from_secs(2)).await;
    assert!(fixture.writer.report().borrow().problems.is_empty());
}

#[tokio::test(start_paused = true)]
async fn without_a_watch_objects_are_read_before_writing() {
    let first = Fixture::new();
    first.want("web", "192.0.2.1", false);
    first.until_written("web", "192.0.2.1").await;
    first.writer.stop().await;
    let written = first.server.writes_to("").len();
    // Without a watcher, no object is reported and no kind becomes complete.
    let (leadership, receiver) = tokio::sync::watch::channel(leader());
    let recorder = mcdns_control::recorder(first.server.client(), "r", receiver.clone());
    let options = WriterOptions::new("fed");
    let client = first.server.client();
    let writer = mcdns_control::writer::start(client, options, first.wanted.clone(), receiver, recorder);
    first.server.until("it reads", |server| server.log().iter().any(|one| one.method == "GET")).await;
    first.idle(Duration::from_mins(1)).await;
    assert_eq!(first.server.writes_to("").len(), written);
    drop((leadership, writer));
}
