//! Follows docs/guides/gitops.md with the real Argo CD and Flux: `cargo xtask test --only gitops`.

mod argo;
mod certificates;
mod flux;
mod installation;
mod platform;
mod pods;

use e2e::{
    api::kinds,
    manifests, network,
    objects::{SYSTEM, merge},
    programs,
};
use serde_json::json;
use support::process::tool;

use self::{
    argo::{APPLICATION, ArgoCd},
    flux::{Flux, KUSTOMIZATION},
    installation::{HOST, Installation, deploy, name_of},
    platform::Platform,
    pods::{LOAD_BALANCER, Pods},
};

/// Release 0.1.3, whose CRDs lack `failover.pin`.
const OLD_RELEASE: &str = "59efd2d3";

/// A running GitOps tool.
trait Tool {
    /// Its name in the messages of mcdns.
    const NAME: &'static str;
    /// Part of what it reports when mcdns refuses an edit of the policy.
    const REFUSAL: &'static str;

    /// Applies its file in `deploy/gitops`, as the guide does.
    fn install(&self);
    /// Makes it fetch the repository.
    fn refresh(&self);
    /// Returns nothing if it has applied this commit, and reports everything as healthy.
    fn problems(&self, commit: &str) -> Vec<String>;
    /// Deletes what [`Tool::install`] has created, and waits for the tool to clean up.
    fn remove(&self);
}

/// Runs a test in a network namespace, because the tools listen on fixed ports and could reach out.
fn isolated(test: impl FnOnce()) {
    let _installed = [programs::kube_apiserver(), programs::helm(), programs::kubectl()];
    let _installed = [tools::KUBE_CONTROLLER_MANAGER, tools::ARGO_CD, tools::FLUX].map(|one| one.path());
    network::isolated(0, |_| {
        programs::output(tool("ip").args(["address", "add", &LOAD_BALANCER.to_string(), "dev", "lo"]));
        test();
    });
}

#[test]
fn argo_cd_installs_operates_and_removes_mcdns() {
    isolated(|| {
        let platform = Platform::start(&["host", "ohio-1"]);
        let mut installation = Installation::follow_guide(&platform, ArgoCd::start(&platform));
        installation.survive_mistakes();

        let zone = installation.values["domain"]["zone"].clone();
        installation.change_values(&json!({"domain": {"zone": "exmaple.com"}}));
        installation.until_problem("Domain galactic is Degraded");
        platform.pods.until_answer(&name_of("cart"), &[HOST]);
        installation.change_values(&json!({"domain": {"zone": zone}}));
        installation.until_healthy();

        installation.operate_beside_git();
        roll_back(&installation);
        installation.remove_objects();
        installation.remove();
    });
}

#[test]
fn flux_installs_operates_and_removes_mcdns() {
    isolated(|| {
        let platform = Platform::start(&["host", "ohio-1"]);
        let mut installation = Installation::follow_guide(&platform, Flux::start(&platform));
        installation.survive_mistakes();
        installation.operate_beside_git();
        roll_back(&installation);
        installation.remove_objects();
        installation.remove();

        platform.run("cp -R $MCDNS/deploy/kustomize/base kustomize");
        let kustomization = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
            "metadata": {"name": "base", "namespace": SYSTEM},
            "spec": {"interval": "10m", "retryInterval": "2s", "path": "kustomize", "prune": true,
                "sourceRef": {"kind": "GitRepository", "name": "mcdns"}}});
        platform.world.host().create(KUSTOMIZATION, &kustomization);
        installation.push();
        installation.until_healthy();
        platform.pods.until_answer("example.com TXT", &[]);
        installation.remove();
    });
}

#[test]
fn argo_cd_installs_an_agent() {
    const FACTORY: &str = "192.0.2.3";
    isolated(|| {
        let mut platform = Platform::start(&["host", "ohio-1", "factory"]);
        let _agent = Pods::start(&mut platform.world, 2);
        let argo_cd = ArgoCd::start(&platform);
        let factory = argo_cd.add_cluster("factory", 2);
        let mut installation = Installation::follow_guide(&platform, argo_cd);
        installation.change_values(&json!({"settings": {"allowLoopbackTargets": true}}));
        installation.until_healthy();

        let mut values = manifests::read("deploy/chart/examples/agent.yaml").swap_remove(0);
        merge(&mut values, &json!({"settings": {"allowLoopbackTargets": true}}));
        platform.write("mcdns/agent.yaml", &values);
        installation.push();
        let mut application = manifests::parse(&platform.run("cat $MCDNS/deploy/gitops/argo-cd.yaml")).swap_remove(0);
        let changes = json!({"metadata": {"name": "mcdns-factory"},
            "spec": {"source": {"helm": {"valueFiles": ["../agent.yaml"]}}, "destination": {"server": factory}}});
        merge(&mut application, &changes);
        platform.world.host().create(APPLICATION, &application);
        installation.until_healthy();

        deploy(platform.world.api(2), "robot", FACTORY);
        platform.run("MCDNS_ALLOW_LOOPBACK_TARGETS=true mcdns link host --agent factory --timeout 3m");
        installation.push();
        installation.until_healthy();
        platform.pods.until_answer(&name_of("robot"), &[FACTORY]);
    });
}

/// Rolls the chart back to an old release as the guide says, while the policy has a pin.
fn roll_back(installation: &Installation<'_, impl Tool>) {
    let platform = installation.platform;
    let host = platform.world.host();
    let crd_version = || {
        let definition = host.read(kinds::DEFINITION, "trafficpolicies.mcdns.io").expect("the CRD");
        definition["metadata"]["annotations"]["mcdns.io/crd-version"].clone()
    };
    let before = crd_version();
    platform.run(&format!(
        "git switch --quiet --create earlier
        rm -r mcdns/chart
        git -C \"$PROJECT\" archive {OLD_RELEASE} deploy/chart | tar --extract --strip-components 1 --directory mcdns
        git add --all
        git commit --quiet --message Earlier
        git switch --quiet main
        GOOD=earlier
        {}",
        platform.guide.rollback
    ));
    installation.tool.refresh();
    installation.until_healthy();
    let deployment = installation.deployment().expect("a Deployment");
    assert_eq!(deployment["metadata"]["labels"]["app.kubernetes.io/version"], "0.1.3");
    assert_eq!(crd_version(), before);
    installation.assert_pinned();
}
