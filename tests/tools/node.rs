//! Installs the programs that end-to-end tests need to run a one-node Kubernetes cluster.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::{
    CURRENT_ETCD, KUBE_APISERVER, KUBE_CONTROLLER_MANAGER, Recipe, Tool, debian,
    process::{command, output},
};

const KUBE_SCHEDULER: Tool = Tool {
    name: "kube-scheduler",
    recipe: Recipe::GoModule { module: "kube-apiserver", package: "k8s.io/kubernetes/cmd/kube-scheduler" },
    ..KUBE_APISERVER
};
const KUBELET: Tool = Tool {
    name: "kubelet",
    recipe: Recipe::GoModule { module: "kube-apiserver", package: "k8s.io/kubernetes/cmd/kubelet" },
    conda: Some(("kubernetes-node", "1.34.3")),
    ..KUBE_APISERVER
};
const KUBE_PROXY: Tool = Tool {
    name: "kube-proxy",
    recipe: Recipe::GoModule { module: "kube-apiserver", package: "k8s.io/kubernetes/cmd/kube-proxy" },
    ..KUBELET
};

/// Installs everything that a node runs. Returns the programs that do not come from Debian.
pub fn provide(work_dir: &Path) -> Result<Vec<PathBuf>> {
    ensure!(
        output(&mut command(work_dir, "id", &["-u"]))?.trim() == "0",
        "a test node maps 65,536 user IDs, which only root may do; run `cargo xtask test --only node` as root"
    );
    debian::provide_container_runtime(work_dir)?;
    // Debian's etcd is too old for the streaming lists that the controllers use.
    let programs = [CURRENT_ETCD, KUBE_APISERVER, KUBE_CONTROLLER_MANAGER, KUBE_SCHEDULER, KUBELET, KUBE_PROXY];
    programs.iter().map(Tool::provide).collect()
}
