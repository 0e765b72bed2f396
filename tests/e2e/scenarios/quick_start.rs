//! Runs the commands of `docs/tutorials/federation-zone.md`, unchanged, against a host and two separate members.
//!
//! The clusters have no kubelets or controllers, so the test supplies nodes, the mcdns pod, endpoints and load
//! balancers. Every other object must come from the page.

use std::{env, fs, os::unix::fs::symlink, path::PathBuf, process::Command};

use e2e::{
    Api, Mcdns, World,
    api::kinds,
    mcdns::Wanted,
    objects::{SYSTEM, merge, slice},
    programs,
    server::ADMINISTRATOR,
    until_equal,
};
use serde_json::{Value, json};

/// Number, region and load balancer network of each member.
const MEMBERS: [(usize, &str, &str); 2] = [(1, "us-east-2", "192.0.2"), (2, "ap-northeast-1", "198.51.100")];

const IMAGE_WARNING: &str = "is not a published image";

#[test]
fn the_quick_start_works_with_separate_members() {
    let page = fs::read_to_string(programs::repository().join("docs/tutorials/federation-zone.md")).expect("the page");
    let [install, join, deploy, find_server] = blocks(&page, "sh")[..] else {
        panic!("expected four sh blocks in the quick start");
    };
    let world = World::empty(MEMBERS.len());
    for (number, region, _) in MEMBERS {
        world.api(number).node("node-1", region, &format!("{region}a"));
    }
    // The current context is a member, so a command that forgets to select the host fails.
    let shell = Shell::new(&world, &[("ohio-1", 1), ("tokyo-1", 2), ("host", 0)]);

    let notes = shell.run(install);
    let mcdns = start_pod(&world);
    shell.run(join);
    shell.run(deploy);
    for (number, _, network) in MEMBERS {
        provision_service(world.api(number), &format!("{network}.11"));
        world.api(number).balance(kinds::INGRESS, "shop/storefront", &[&format!("{network}.12")]);
    }

    // A real load balancer would forward port 53 to the pod.
    let forward = format!("dig() {{ command dig -p {} \"$@\"; }}", mcdns.server.port());
    let transcript = blocks(&page, "console").concat();
    let queries: Vec<&str> = transcript.split("$ ").skip(1).collect();
    assert!(queries.len() >= 3, "expected global, regional and Ingress queries: {queries:?}");
    for query in queries {
        let (command, answer) = query.split_once('\n').expect("a command and its output");
        let script = format!("{{\n{find_server}}} >&2\n{forward}\n{command}");
        until_equal(command, &sorted_lines(answer), || sorted_lines(&shell.run(&script)));
    }

    check_notes(&shell, &notes);
}

/// Checks that the Helm notes list every step, and warn only about the default image.
fn check_notes(shell: &Shell, notes: &str) {
    for step in ["mcdns join", "mcdns.io/publish=true", "dig @ADDRESS web.shop.galactic.svc.example.com"] {
        assert!(notes.contains(step), "the notes omit {step:?}:\n{notes}");
    }
    assert!(!notes.contains(IMAGE_WARNING), "{notes}");
    let defaults =
        shell.run(&format!("helm upgrade mcdns deploy/chart --kube-context host -n {SYSTEM} --reset-values"));
    assert!(defaults.contains(IMAGE_WARNING), "{defaults}");
}

/// Runs mcdns with the account and settings that Helm installed, and gives its Service an address.
pub(crate) fn start_pod(world: &World) -> Mcdns {
    let name = format!("{SYSTEM}/mcdns");
    let config = world.host().read(kinds::CONFIG_MAP, &name).expect("the installed settings");
    let text = config["data"]["settings.yaml"].as_str().expect("a settings file");
    let settings: Value = serde_saphyr::from_str(text).expect("valid YAML");
    let mut mcdns = Wanted::new(world).settings(&settings).start();
    mcdns.until_ready();
    world.host().balance(kinds::SERVICE, &name, &[&mcdns.server.ip().to_string()]);
    mcdns
}

/// Gives the Service `shop/web` a ready endpoint and a load balancer address.
pub(crate) fn provision_service(member: &Api, address: &str) {
    let service = member.read(kinds::SERVICE, "shop/web").expect("the Service from the page");
    assert_eq!(service["spec"]["type"], "LoadBalancer");
    let mut endpoints = slice("shop/web", &["192.0.2.80"], true);
    // Kubernetes copies the labels of a Service to its slices.
    let labels = &mut endpoints["metadata"]["labels"];
    *labels = json!({"kubernetes.io/service-name": "web"});
    if let Some(of_service) = service["metadata"].get("labels") {
        merge(labels, of_service);
    }
    member.apply(kinds::ENDPOINT_SLICE, &endpoints);
    member.balance(kinds::SERVICE, "shop/web", &[address]);
}

/// The reader's shell: the tools on its path, and a kubeconfig with the contexts that the page uses.
pub(crate) struct Shell {
    home: PathBuf,
    kubeconfig: PathBuf,
}

impl Shell {
    /// Takes the name of each context and the number of its cluster. The first is the current context.
    pub(crate) fn new(world: &World, contexts: &[(&str, usize)]) -> Self {
        let home = world.folder("quick-start");
        for (name, program) in
            [("helm", programs::helm()), ("kubectl", programs::kubectl()), ("mcdns", programs::mcdns())]
        {
            symlink(program.canonicalize().expect("the program"), home.join(name)).expect("a symbolic link");
        }
        let url = |number| format!("https://127.0.0.1:{}", world.port(number).expect("a cluster"));
        let urls: Vec<String> = contexts.iter().map(|(_, number)| url(*number)).collect();
        let contexts = contexts.iter().zip(&urls).map(|((name, _), url)| (*name, url.as_str(), ADMINISTRATOR));
        Self { home, kubeconfig: world.kubeconfig_for(&contexts.collect::<Vec<_>>()) }
    }

    /// Runs a script in the repository root and returns its standard output. Any failing command fails the test.
    #[track_caller]
    pub(crate) fn run(&self, script: &str) -> String {
        let path = format!("{}:{}", self.home.display(), env::var("PATH").expect("a PATH"));
        let mut command = Command::new("sh");
        command.env_clear().env("PATH", path).env("HOME", &self.home).env("KUBECONFIG", &self.kubeconfig);
        programs::output(command.current_dir(programs::repository()).args(["-euc", script]))
    }
}

/// Returns the fenced code blocks of one language.
pub(crate) fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    page.split("```").skip(1).step_by(2).filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

fn sorted_lines(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    lines.sort_unstable();
    lines
}
