//! Flux's source, Helm and Kustomize controllers.

use e2e::{api::Kind, objects::SYSTEM};
use jiff::Timestamp;
use serde_json::{Value, json};
use support::free_address;

use super::{
    Tool,
    platform::Platform,
    pods::{items, text},
};

pub(super) const KUSTOMIZATION: Kind =
    Kind { group: "apis/kustomize.toolkit.fluxcd.io/v1", plural: "kustomizations", namespaced: true };
const RELEASE: Kind = Kind { group: "apis/helm.toolkit.fluxcd.io/v2", plural: "helmreleases", namespaced: true };
const REPOSITORY: Kind =
    Kind { group: "apis/source.toolkit.fluxcd.io/v1", plural: "gitrepositories", namespaced: true };

pub(super) struct Flux<'a>(&'a Platform);

impl<'a> Flux<'a> {
    pub(super) fn start(platform: &'a Platform) -> Self {
        let program = tools::FLUX.path();
        platform.world.host().namespace("flux-system");
        platform.install_crds(&program.with_file_name("../bases"), "*.yaml");
        for name in ["source-controller", "helm-controller", "kustomize-controller"] {
            let mut command = platform.controller(&program.with_file_name(name));
            command.env("RUNTIME_NAMESPACE", "flux-system");
            command.args([
                "--metrics-addr",
                "0",
                "--log-encoding",
                "console",
                "--health-addr",
                &free_address().to_string(),
            ]);
            if name == "source-controller" {
                let storage = free_address().to_string();
                command.args(["--storage-addr", &storage, "--storage-adv-addr", &storage]);
                command.arg("--storage-path").arg(platform.world.folder("artifacts"));
            }
            platform.spawn(name, &mut command);
        }
        Self(platform)
    }
}

impl Tool for Flux<'_> {
    const NAME: &'static str = "Flux";
    const REFUSAL: &'static str = "health check failed after";

    fn install(&self) {
        self.0.run(&self.0.guide.flux);
    }

    fn refresh(&self) {
        let request =
            json!({"metadata": {"annotations": {"reconcile.fluxcd.io/requestedAt": Timestamp::now().to_string()}}});
        self.0.world.host().patch(REPOSITORY, &format!("{SYSTEM}/mcdns"), "", &request);
    }

    fn problems(&self, commit: &str) -> Vec<String> {
        let objects = [RELEASE, KUSTOMIZATION].map(|kind| self.0.world.host().list(kind).expect("the objects of Flux"));
        objects.iter().flatten().filter_map(|object| problem_of(object, commit)).collect()
    }

    fn remove(&self) {
        self.0.run(&format!("kubectl delete kustomizations,helmreleases --all --namespace {SYSTEM} --timeout 3m"));
    }
}

fn problem_of(object: &Value, commit: &str) -> Option<String> {
    let name = text(&object["metadata"]["name"]);
    let status = &object["status"];
    let condition = |kind: &str| items(&status["conditions"]).find(|condition| condition["type"] == kind);
    let is_ready =
        condition("Ready").is_some_and(|ready| ready["status"] == "True") && condition("Reconciling").is_none();
    // The version of a chart has twelve digits of the commit.
    let has_commit = text(&status["lastAttemptedRevision"]).contains(&commit[..12]);
    if is_ready && has_commit {
        return None;
    }
    let messages: Vec<&str> = items(&status["conditions"]).map(|condition| text(&condition["message"])).collect();
    Some(format!("{name} at {}: {}", status["lastAttemptedRevision"], messages.join("; ")))
}
