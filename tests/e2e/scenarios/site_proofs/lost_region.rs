//! Each server's region is lost in turn, and returns with old state and an old policy.

use e2e::{acme, api::kinds, dns, dnssec::assert_delv_validates, mcdns::request, nsupdate::Nsupdate, sites::Site};

use super::{
    monitor::Monitor,
    proof::{AGENT, ALL, APEX, BACKEND, PLAIN, Proof, SERVERS, answers, name, prove, same},
};

/// The roles of the servers during one outage.
#[derive(Clone, Copy)]
struct Round {
    /// It is the primary of `pay`, and has the newest copy of that policy.
    lost: &'static str,
    /// Where the operator works.
    survivor: &'static str,
    other: &'static str,
    /// The last octet to which `plain` moves during the outage.
    host: u8,
}

#[test]
fn survivors_stay_in_control_and_a_returning_region_brings_nothing_old() {
    prove(|proof| {
        let mut servers = SERVERS;
        for host in PLAIN + 1..=PLAIN + 3 {
            let [lost, survivor, other] = servers;
            let round = Round { lost, survivor, other, host };
            proof.network.disconnect(proof.sites[lost].region);
            proof.sites[lost].kill();
            round.make_changes(proof);
            round.drain(proof);
            round.replace_pod(proof);
            round.bring_back(proof);
            servers.rotate_left(1);
        }
    });
}

impl Round {
    fn survivors(self) -> [&'static str; 2] {
        [self.survivor, self.other]
    }

    fn living(self) -> [&'static str; 3] {
        [self.survivor, self.other, AGENT]
    }

    fn new_service(self) -> String {
        format!("after-{}", self.lost)
    }

    /// The addresses of each Service after the changes.
    fn expected(self, proof: &Proof<'_>) -> [(String, Vec<String>); 4] {
        [
            ("web".to_owned(), proof.addresses(&self.living(), BACKEND)),
            ("pay".to_owned(), proof.addresses(&[self.survivor], BACKEND)),
            (self.new_service(), proof.addresses(&[self.survivor, AGENT], BACKEND)),
            ("plain".to_owned(), proof.addresses(&self.living(), self.host)),
        ]
    }

    fn move_plain(self, site: &Site) {
        site.api().balance(kinds::SERVICE, "shop/plain", &[&site.address(self.host)]);
    }

    fn until_text(self, proof: &Proof<'_>, servers: &[&str]) {
        proof.until_served(servers, &format!("lost.{APEX} TXT"), &[self.lost.to_owned()]);
    }

    fn make_changes(self, proof: &Proof<'_>) {
        for service in ["web", "pay"] {
            proof.until_served(&self.survivors(), &name(service), &proof.addresses(&self.living(), BACKEND));
        }
        // The TTL makes this an edit even in Ohio, whose superseded copy has the same tiers.
        proof.prefer(self.survivor, self.survivor, 3);
        for site in [self.survivor, AGENT].map(|site| &proof.sites[site]) {
            site.deploy(&format!("shop/{}", self.new_service()), &site.address(BACKEND));
        }
        for site in self.living() {
            self.move_plain(&proof.sites[site]);
        }

        let server = proof.sites[self.survivor].mcdns.server;
        proof.check("Pebble issues a certificate", acme::certificate(server, &name("web")).map(drop));
        // From the second round on, this deletes a value that the lost site has added.
        let mut update = Nsupdate::start(server, APEX);
        update.send(&format!("update delete lost.{APEX} TXT\nupdate add lost.{APEX} 60 TXT {}", self.lost));
        proof.check("an update is accepted", same("the response", update.finish().as_str(), "NOERROR"));
        self.until_text(proof, &self.survivors());

        for (service, addresses) in self.expected(proof) {
            proof.until_everywhere(&self.survivors(), &service, &addresses);
        }
        proof.until_held_by(&self.survivors());
    }

    /// Drains another site's cluster at one survivor, and undrains it at the other.
    fn drain(self, proof: &Proof<'_>) {
        proof.run(&format!("drain {AGENT} --record Service/shop/web --over 0s --ttl 2s --context {}", self.survivor));
        proof.until("the drain completes", || {
            let drains = proof.sites[self.survivor].api().list(kinds::DRAIN).map_err(|error| error.to_string())?;
            let is_drained = drains.iter().any(|drain| drain["status"]["phase"] == "Drained");
            if is_drained { Ok(()) } else { Err(drains.iter().map(|drain| drain["status"].to_string()).collect()) }
        });
        let (web, left) = (name("web"), proof.addresses(&self.survivors(), BACKEND));
        for server in self.survivors() {
            proof.check("a drained cluster is not served", answers(proof.sites[server].mcdns.server, &web, &left));
        }
        let mark = proof.destinations.mark();
        proof.check_versions("a drained cluster is gone", mark, |version| same(&web, &version.addresses(&web), &left));
        proof.run(&format!("undrain {AGENT} --context {}", self.other));
        proof.until_everywhere(&self.survivors(), "web", &proof.addresses(&self.living(), BACKEND));
    }

    fn replace_pod(self, proof: &mut Proof<'_>) {
        let (server, mark) = (proof.sites[self.survivor].mcdns.server, proof.destinations.mark());
        proof.sites[self.survivor].replace_pod();
        proof.until_ready(self.survivor);
        let expected = self.expected(proof).map(|(service, addresses)| (name(&service), addresses));
        let at_once = expected.iter().try_for_each(|(name, addresses)| answers(server, name, addresses));
        proof.check("a Pod without state is right as soon as it is ready", at_once);
        proof.until_served(&[self.survivor], &name("missing"), &[]);
        self.until_text(proof, &[self.survivor]);
        assert_delv_validates(server, &proof.ds, &[&name("web"), &name("missing")]);

        let (site, service) = (&proof.sites[self.survivor], format!("new-pod-{}", self.survivor));
        site.deploy(&format!("shop/{service}"), &site.address(BACKEND));
        proof.until_everywhere(&self.survivors(), &service, &[site.address(BACKEND)]);
        proof.check_versions("the new Pod changes no other name", mark, |version| {
            expected.iter().try_for_each(|(name, addresses)| same(name, &version.addresses(name), addresses))
        });
    }

    fn bring_back(self, proof: &mut Proof<'_>) {
        let (mark, old) = (proof.destinations.mark(), proof.addresses(&ALL, self.host - 1));
        let [_, pay, new, _] = self.expected(proof).map(|(service, addresses)| (name(&service), addresses));
        let unchanged = [pay, new];
        proof.network.heal();
        let monitors = SERVERS.map(|server| {
            let (mcdns, old, unchanged) = (&proof.sites[server].mcdns, old.clone(), unchanged.clone());
            let (address, admin, returns) = (mcdns.server, mcdns.admin, server == self.lost);
            Monitor::start(move || {
                // A Service sends no queries to a Pod that is not ready.
                if returns && !matches!(request(admin, "GET", "/readyz", None), Ok((200, _))) {
                    return Ok(());
                }
                let plain = dns::ask(address, &name("plain"))?;
                if plain.data.is_empty() || plain.data.iter().any(|address| old.contains(address)) {
                    return Err(format!("plain: {plain}"));
                }
                unchanged.iter().try_for_each(|(name, addresses)| answers(address, name, addresses))
            })
        });

        // The region's own load balancer has a new address too, unlike its state directory and its last report.
        let site = &mut proof.sites[self.lost];
        site.revive_cluster();
        self.move_plain(site);
        site.mcdns.revive();
        proof.until_ready(self.lost);
        proof.until_everywhere(&SERVERS, "plain", &proof.addresses(&ALL, self.host));
        proof.until_everywhere(&SERVERS, "web", &proof.addresses(&ALL, BACKEND));
        self.until_text(proof, &SERVERS);
        proof.until_renewed(1);

        for (server, monitor) in SERVERS.iter().zip(monitors) {
            proof.check(&format!("{server} serves nothing old after the return of {}", self.lost), monitor.finish());
        }
        proof.check_never_published(mark, &old);
        proof.check_versions("the new policy and the new Service stay", mark, |version| {
            unchanged.iter().try_for_each(|(name, addresses)| same(name, &version.addresses(name), addresses))
        });
    }
}
