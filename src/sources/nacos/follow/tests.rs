//! Tests of how long missing Nacos instances are kept (the grace period), and of findings about the service list.

use tokio::time::advance;

use super::*;

/// A follower with a grace period of 60 seconds, to which the test passes responses.
struct Fixture {
    follower: Follower,
    reports: mpsc::Receiver<Report>,
    /// The instances that the follower last reported, each as the last octet of its address.
    observed: Option<Vec<u8>>,
}

impl Fixture {
    fn new() -> Self {
        let [namespace, group, target_namespace] = ["public", "DEFAULT_GROUP", "shop"].map(str::to_owned);
        let settings = NacosSettings { servers: Vec::new(), namespace, group, target_namespace, user: None };
        let (sender, reports) = mpsc::channel(1);
        let follower = Follower::new(settings, 0, watch::channel(Duration::from_mins(1)).1, sender);
        Self { follower, reports, observed: None }
    }

    /// Advances the clock, and simulates a response in which the service `web` has the instances `192.0.2.OCTET`.
    /// Returns the instances in use afterwards. In both lists, `None` means that the service does not exist.
    async fn read(&mut self, seconds: u64, octets: Option<&[u8]>) -> Option<Vec<u8>> {
        advance(Duration::from_secs(seconds)).await;
        let host = |octet| json!({"ip": format!("192.0.2.{octet}"), "weight": 1, "healthy": true, "enabled": true});
        let hosts: Vec<_> = octets.into_iter().flatten().map(host).collect();
        let info = ServiceInfo::deserialize(json!({"hosts": hosts})).unwrap();
        let listed = octets.iter().map(|_| "web".to_owned()).collect();
        self.follower.apply(vec![("web".to_owned(), Ok(info))], &listed).await;
        for observation in self.reports.try_recv().unwrap_or_default().observations {
            self.observed = observation.object.map(|object| {
                let Resource::Nacos(fact) = &object.resource else { panic!("{object:?}") };
                fact.instances.iter().map(|one| one.address.to_string()["192.0.2.".len()..].parse().unwrap()).collect()
            });
        }
        self.observed.clone()
    }
}

#[tokio::test(start_paused = true)]
async fn only_instances_that_have_not_returned_since_a_reconnection_get_the_grace_period() {
    let mut nacos = Fixture::new();
    nacos.read(0, Some(&[1, 2, 3])).await;
    nacos.follower.reconnect();
    assert_eq!(nacos.read(600, None).await, Some(vec![1, 2, 3]));
    assert_eq!(nacos.read(1, Some(&[])).await, Some(vec![1, 2, 3]));
    assert_eq!(nacos.read(1, Some(&[1, 4])).await, Some(vec![1, 2, 3, 4]));
    assert_eq!(nacos.read(57, Some(&[2])).await, Some(vec![2, 3]));
    assert_eq!(nacos.follower.findings().count(), 1);
    assert_eq!(nacos.read(1, Some(&[2])).await, Some(vec![2]));
    assert_eq!(nacos.read(0, Some(&[])).await, Some(vec![]), "the last one is disabled");
    assert_eq!(nacos.follower.findings().count(), 0);
}

#[tokio::test(start_paused = true)]
async fn further_outages_neither_use_up_nor_extend_the_grace_period() {
    for response in [Some(&[1_u8][..]), None] {
        let mut nacos = Fixture::new();
        nacos.read(0, Some(&[1, 2])).await;
        for _ in 0..2 {
            nacos.follower.reconnect();
            nacos.read(600, response).await;
            assert_eq!(nacos.read(25, response).await, Some(vec![1, 2]));
        }
        assert_eq!(nacos.read(11, response).await.as_deref(), response);
    }
}

#[test]
fn a_list_has_at_most_one_finding() {
    let mut follower = Fixture::new().follower;
    for (names, selected, severity, text) in [
        ("", 0, Some(Severity::Warning), "the ID, not the name"),
        ("web providers:a.B:: providers:a.C:1.0: consumers:a.B::", 1, Some(Severity::Info), "skipped: 3"),
        ("providers:a.B:: web@1", 0, Some(Severity::Error), "2, such as `web@1`"),
        ("web providers:a.B:1.0:blue", 2, None, ""),
    ] {
        let mut listed = names.split_whitespace().map(str::to_owned).collect();
        follower.select(&mut listed);
        let findings: Vec<_> = follower.findings().collect();
        assert_eq!(findings.iter().map(|one| one.severity).collect::<Vec<_>>(), severity.as_slice());
        assert!(listed.len() == selected && format!("{findings:?}").contains(text), "{listed:?} {findings:?}");
    }
}
