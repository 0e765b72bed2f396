//! Follows docs/guides/backup.md and docs/guides/drain.md with the real Velero, and moto as its object store.
//!
//! Velero's server always binds port 8080 on all interfaces. So each test has a network namespace, and runs one server
//! at a time.

use std::{
    fs,
    os::unix::fs::symlink,
    process::{Command, Stdio},
};

use e2e::{
    Api, Asker, Mcdns, World,
    api::{Kind, kinds},
    controllers::POD,
    kubelet::Kubelet,
    mcdns::request,
    network::isolated,
    nsupdate::{self, Nsupdate},
    objects::{SYSTEM, merge, service, service_record},
    programs,
    server::ADMINISTRATOR,
    wait_for,
};
use serde_json::{Value, json};
use support::{moto::Moto, process::Process};

use crate::tutorials::{Shell, blocks, start_pod};

const WEB: &str = "web.shop.galactic.svc.example.com";
const FIXED: &str = "fixed.shop.galactic.svc.example.com";
const OHIO: &str = "192.0.2.11";
const TOKYO: &str = "198.51.100.11";
const FIXED_OHIO: &str = "192.0.2.12";
const FIXED_TOKYO: &str = "198.51.100.12";
const HOST: (&str, usize) = ("host", 0);

#[test]
fn the_host_is_restored_into_an_empty_cluster() {
    with_bucket(|bucket| {
        let [back_up, restore] = scripts("backup.md", "# Back up and restore");
        let mut old = World::empty(2);
        let mut settings = nsupdate::settings("example.com");
        settings["serve"]["zones"][0]["dnssec"] = json!({"enabled": true});
        let (shell, mcdns) = install(&old, &settings);
        old.api(1).serve("shop/web", &[OHIO]);
        old.api(2).serve("shop/web", &[TOKYO]);
        old.host().namespace("shop");
        old.host().create(kinds::SERVICE_RECORD, &service_record("shop/web", "galactic", &json!({"recordTTL": 1})));
        mcdns.until_data(WEB, &[OHIO, TOKYO]);
        let mut update = Nsupdate::start(mcdns.server, "example.com");
        update.send("update add mail.example.com 60 A 192.0.2.25");
        assert_eq!(update.finish(), "NOERROR");
        shell.run("mcdns drain ohio-1 --over 0s --wait --timeout 3m");
        let schedule = |world: &World| {
            let mut status = world.status(kinds::DRAIN, &format!("{SYSTEM}/ohio-1"));
            status["conditions"].take();
            status
        };
        let key = |shell: &Shell, mcdns: &Mcdns| {
            shell.run(&format!("dig @127.0.0.1 -p {} +short example.com DNSKEY", mcdns.server.port()))
        };
        wait_for("a key", || key(&shell, &mcdns).starts_with("257 ").then_some(()).ok_or("none"));
        Velero::start(&old, HOST, bucket).run(&shell, &back_up, "backups");
        let saved = (shell.run("kubectl get crds --output name"), key(&shell, &mcdns), schedule(&old));
        drop(mcdns);
        old.host_server().kill();

        let new = World::empty(0);
        let shell = shell_with_velero(&new, &[HOST]);
        Velero::start(&new, HOST, bucket).with_backup().run(&shell, &restore, "restores");
        let kubelet = Kubelet::start(&new);
        let mcdns = start_replica(&new);
        kubelet.run(&format!("{SYSTEM}/mcdns-0"), mcdns.admin, &json!({}));
        mcdns.until_data(WEB, &[TOKYO]);
        mcdns.until_data("mail.example.com", &["192.0.2.25"]);
        let asker = Asker::start(&[mcdns.server], &[(WEB, &[&[TOKYO]])]);
        until_ok(&shell);
        asker.finish(1);
        assert_eq!((shell.run("kubectl get crds --output name"), key(&shell, &mcdns), schedule(&new)), saved);

        shell.run("mcdns undrain ohio-1; mcdns drain tokyo-1 --over 0s --wait --timeout 3m");
        mcdns.until_data(WEB, &[OHIO]);
        until_ok(&shell);
    });
}

#[test]
fn an_application_migrates_without_a_failed_answer() {
    with_bucket(|bucket| {
        let [copy] = scripts("drain.md", "### Migrate with Velero");
        let [commands] = scripts("drain.md", "## Drain");
        let commands = commands.replace("--over 5m", "--over 10s --timeout 3m");
        let [(back_up, restore), (drain, undrain)] =
            [&copy, &commands].map(|script| script.split_once('\n').expect("two commands"));
        let world = World::empty(2);
        let (ohio, tokyo) = (world.api(1), world.api(2));
        let _controllers = [1, 2].map(|number| world.start_controllers(number));
        let (shell, mut mcdns) = install(&world, &json!({}));
        let kubelet = Kubelet::start(&world);
        kubelet.run(&format!("{SYSTEM}/mcdns-0"), mcdns.admin, &json!({}));
        deploy(ohio);
        mcdns.until_data(WEB, &[OHIO]);
        mcdns.until_data(FIXED, &[FIXED_OHIO]);
        let throughout = Asker::start(
            &[mcdns.server],
            &[(WEB, &[&[OHIO], &[OHIO, TOKYO], &[TOKYO]]), (FIXED, &[&[FIXED_OHIO], &[FIXED_TOKYO]])],
        );

        Velero::start(&world, ("ohio-1", 1), bucket).run(&shell, back_up, "backups");
        Velero::start(&world, ("tokyo-1", 2), bucket).with_backup().run(&shell, restore, "restores");
        let binding = json!({"metadata": {"name": "web-1"}, "target": {"name": "node-1"}});
        tokyo.request(&http::Method::POST, "/api/v1/namespaces/shop/pods/web-1/binding", Some(&binding));
        tokyo.pod("shop/web-1", "web", "198.51.100.80", true);
        tokyo.balance(kinds::SERVICE, "shop/web", &[TOKYO]);
        mcdns.until_data(WEB, &[OHIO, TOKYO]);

        // Velero has copied `externalIPs`.
        let warning = format!("{FIXED_OHIO} (Service shop/fixed in tokyo-1)");
        until_prints(&shell, "mcdns drain ohio-1 --dry-run", &warning);
        let progress = shell.run(&format!("exec 2>&1\n{drain}"));
        let last = progress.lines().last().unwrap_or_default();
        assert!(last.starts_with("Drained") && last.contains(&warning), "{progress}");
        tokyo.patch(kinds::SERVICE, "shop/fixed", "", &json!({"spec": {"externalIPs": [FIXED_TOKYO]}}));
        until_prints(&shell, drain, "ohio-1 receives no more traffic");

        let afterwards = Asker::start(&[mcdns.server], &[(WEB, &[&[TOKYO]]), (FIXED, &[&[FIXED_TOKYO]])]);
        ohio.clear(POD).expect("deleted Pods");
        shell.run("kubectl --context ohio-1 --namespace shop delete services --all");
        for (name, address) in [(WEB, OHIO), (FIXED, FIXED_OHIO)] {
            mcdns.until_page(&format!("/api/v1/explain?name={name}"), |code, page| {
                code == 200 && !page.contains(address)
            });
        }
        shell.run(undrain);
        mcdns.until_page("/api/v1/drains", |_, page| page.trim() == "[]");
        until_ok(&shell);
        afterwards.finish(1);
        throughout.finish(100);
    });
}

/// Runs a test in its own network namespace, with the S3 bucket `backups`.
fn with_bucket(test: impl FnOnce(&Moto)) {
    let _installed = [programs::kube_apiserver(), programs::helm(), programs::kubectl()];
    let _installed = [tools::KUBE_CONTROLLER_MANAGER, tools::MOTO, tools::VELERO].map(|tool| tool.path());
    isolated(0, |_| {
        let moto = Moto::start();
        let address = moto.endpoint().trim_start_matches("http://").parse().expect("an address");
        assert_eq!(request(address, "PUT", "/backups", None).map(|(code, _)| code), Ok(200));
        test(&moto);
    });
}

/// Returns the first `sh` blocks after a heading of a guide.
fn scripts<const N: usize>(guide: &str, heading: &str) -> [String; N] {
    let page = fs::read_to_string(programs::repository().join("docs/guides").join(guide)).expect("the guide");
    let blocks = blocks(page.split_once(heading).expect("the heading").1, "sh");
    std::array::from_fn(|index| blocks[index].to_owned())
}

fn shell_with_velero(world: &World, contexts: &[(&str, usize)]) -> Shell {
    let shell = Shell::new(world, contexts);
    shell.run(&format!("ln -s '{}' ~/velero", tools::VELERO.path().display()));
    shell
}

/// Installs the chart with these settings, joins both members, and starts the replica.
fn install(world: &World, settings: &Value) -> (Shell, Mcdns) {
    world.api(1).node("node-1", "us-east-2", "us-east-2a");
    world.api(2).node("node-1", "ap-northeast-1", "ap-northeast-1a");
    let shell = shell_with_velero(world, &[HOST, ("ohio-1", 1), ("tokyo-1", 2)]);
    let values = json!({"replicas": 1, "domain": {"name": "galactic", "zone": "example.com"}, "settings": settings});
    shell.run(&format!(
        "echo '{values}' | helm install mcdns deploy/chart --namespace {SYSTEM} --create-namespace --values -
        mcdns join ohio-1
        mcdns join tokyo-1"
    ));
    (shell, start_replica(world))
}

/// Starts the installed replica. The zone's name server needs an address other than loopback.
fn start_replica(world: &World) -> Mcdns {
    let mcdns = start_pod(world, &[]);
    world.host().balance(kinds::SERVICE, &format!("{SYSTEM}/mcdns"), &["192.0.2.53"]);
    mcdns
}

/// Creates a Pod with two published Services: `web` has a load balancer, and `fixed` has `externalIPs`.
fn deploy(member: &Api) {
    member.namespace("shop");
    for (name, addresses) in [("shop/web", json!([])), ("shop/fixed", json!([FIXED_OHIO]))] {
        let mut object = service(name);
        object["metadata"]["labels"] = json!({"mcdns.io/publish": "true"});
        object["metadata"]["annotations"] = json!({"mcdns.io/ttl": "10"});
        merge(&mut object["spec"], &json!({"selector": {"app": "web"}, "externalIPs": addresses}));
        member.apply(kinds::SERVICE, &object);
    }
    member.pod("shop/web-1", "web", "192.0.2.80", true);
    member.balance(kinds::SERVICE, "shop/web", &[OHIO]);
}

#[track_caller]
fn until_prints(shell: &Shell, command: &str, text: &str) {
    wait_for(&format!("`{command}` prints {text:?}"), || {
        let output = shell.run(&format!("exec 2>&1\n{command}"));
        if output.contains(text) { Ok(()) } else { Err(output) }
    });
}

#[track_caller]
fn until_ok(shell: &Shell) {
    until_prints(shell, "mcdns status --wait --timeout 3m", "Verdict: ok");
}

/// Velero's server for one cluster.
struct Velero {
    api: Api,
    process: Process,
}

impl Velero {
    fn start(world: &World, (context, number): (&str, usize), bucket: &Moto) -> Self {
        // A restore reads the image of its helper from the Deployment.
        shell_with_velero(world, &[(context, number)]).run(&format!(
            "kubectl create namespace velero
            velero install --crds-only
            kubectl --namespace velero create deployment velero --image velero/velero:test --replicas 0
            velero backup-location create default --default --provider aws --bucket backups \
                --config region=us-east-1,s3ForcePathStyle=true,checksumAlgorithm=,s3Url={}",
            bucket.endpoint()
        ));
        let (program, plugins, home) = (tools::VELERO.path(), world.folder("plugins"), world.folder("velero"));
        symlink(program.with_file_name("velero-plugin-for-aws"), plugins.join("aws")).expect("a symbolic link");
        let (api, cluster) =
            if number == 0 { (world.host(), "host".to_owned()) } else { (world.api(number), format!("c{number}")) };
        let mut command = Command::new(program);
        command.env_clear().env("KUBECONFIG", world.kubeconfig(&cluster, ADMINISTRATOR));
        command.envs([("HOME", &home), ("TMPDIR", &home)]).envs([
            ("VELERO_NAMESPACE", "velero"),
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ]);
        command.args(["server", "--log-level=warning", "--backup-sync-period=1s", "--plugin-dir"]).arg(plugins);
        let process = Process::spawn_group(command.stdout(Stdio::piped()).stderr(Stdio::piped())).capture();
        let mut velero = Self { api: api.clone(), process };
        velero.until_phase("backupstoragelocations", "Available");
        // The server looks for backups in available locations when it starts, and then only once a minute.
        velero.process.kill();
        velero.process = Process::spawn_group(&mut command).capture();
        velero
    }

    /// Waits until the server has found the backup in the bucket.
    fn with_backup(mut self) -> Self {
        self.until_phase("backups", "Completed");
        self
    }

    /// Runs a command that creates one of `plural`. Its exit code does not show whether that has succeeded.
    fn run(mut self, shell: &Shell, command: &str, plural: &'static str) {
        shell.run(command);
        self.until_phase(plural, "Completed");
    }

    fn until_phase(&mut self, plural: &'static str, phase: &str) {
        self.process.wait_until(&format!("one of the {plural} is {phase}"), |_| {
            let kind = Kind { group: "apis/velero.io/v1", plural, namespaced: true };
            let status = json!(self.api.list(kind).expect("a list"))[0]["status"].clone();
            if status["phase"] == phase { Ok(()) } else { Err(status) }
        });
    }
}
