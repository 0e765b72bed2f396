//! Generates the Kustomize files. The base is the chart with default values, and each example becomes an overlay.

use std::{collections::BTreeMap, path::Path};

use anyhow::{Context, ensure};
use serde_json::{Value, json};

use super::{
    BANNER, GeneratedFile,
    chart::{self, Rendered},
    patch, yaml,
};
use crate::{
    helm::Helm,
    process::{command, output},
};

/// The namespace of the installation. The base includes it, whereas Helm creates it with a flag.
const NAMESPACE: &str = "kube-federation-system";

/// The overlay for host clusters that run KubeFed. It omits the CRDs and the namespace, which KubeFed owns. The base
/// labels the namespace with the "restricted" Pod Security level, under which KubeFed's pods could not restart.
const KUBEFED_OVERLAY: &str = "beside-kubefed";

/// Identity of an object within one installation.
type Key = (String, String, String);

/// The base's directory.
pub(super) const BASE: &str = "deploy/kustomize/base";

/// The overlays' directory.
const OVERLAYS: &str = "deploy/kustomize/overlays";

/// Names of the files that are in the base already.
pub(super) fn in_base(generated: &[GeneratedFile]) -> Vec<String> {
    let names = generated.iter().filter_map(|generated| generated.path.strip_prefix(BASE).ok());
    names.map(|name| name.to_string_lossy().into_owned()).collect()
}

/// The chart's objects without its hooks and Helm's labels.
pub(super) fn rendered(workspace_root: &Path, helm: &Helm) -> anyhow::Result<Rendered> {
    // By default, the chart copies the settings into a pod annotation. Kustomize users patch the ConfigMap, which would
    // leave that copy out of date, so it is turned off.
    let mut rendered = chart::rendered(workspace_root, helm, &["settingsInAnnotation=false"])?;
    for objects in rendered.values_mut() {
        let installed = objects.iter().filter(|object| object["metadata"]["annotations"]["helm.sh/hook"].is_null());
        *objects = installed.map(without_helm).collect();
    }
    Ok(rendered)
}

/// Generates the base and the overlays. The base also lists the CRD files in `definitions`.
pub(super) fn generate(rendered: &Rendered, definitions: &[String]) -> anyhow::Result<Vec<GeneratedFile>> {
    let base = rendered.get("default").context("the chart was not rendered with its default values")?;
    let mut resources = definitions.to_vec();
    resources.push("namespace.yaml".to_owned());
    let mut generated = files(BASE, base, &resources, &[])?;
    generated
        .push(GeneratedFile::new(format!("{BASE}/namespace.yaml"), format!("{BANNER}{}", yaml::write(&namespace())?)));
    for (name, objects) in rendered.iter().filter(|(name, _)| *name != "default") {
        let (added, mut patches) = overlay(base, objects);
        if name == KUBEFED_OVERLAY {
            patches.extend(mcdns_crds::crd::crds().iter().chain([&namespace()]).map(delete_patch));
        }
        let directory = format!("{OVERLAYS}/{name}");
        generated.extend(files(&directory, &added, &["../../base".to_owned()], &patches)?);
    }
    Ok(generated)
}

/// Builds the base and each overlay with `kubectl kustomize`, and fails if the result differs from the chart's.
pub(super) fn verify(workspace_root: &Path, rendered: &Rendered) -> anyhow::Result<()> {
    let kubectl = tools::KUBECTL.provide()?;
    for (name, objects) in rendered {
        let directory = if name == "default" { BASE.to_owned() } else { format!("{OVERLAYS}/{name}") };
        let text = output(&mut command(workspace_root, &kubectl.to_string_lossy(), &["kustomize", &directory]))?;
        let found = yaml::read_all(&text)?;
        let mut found: BTreeMap<Key, Value> = found.into_iter().map(|object| (key(&object), object)).collect();
        // The chart's templates do not render these kinds.
        found.retain(|(kind, ..), _| kind != "CustomResourceDefinition" && kind != "Namespace");
        for object in objects {
            let generated = found.remove(&key(object));
            ensure!(
                generated.as_ref() == Some(object),
                "{directory} does not render {:?} as the chart does",
                key(object)
            );
        }
        ensure!(found.is_empty(), "{directory} has objects that the chart lacks: {:?}", found.keys());
    }
    Ok(())
}

/// Removes the labels that mark an object as managed by Helm.
fn without_helm(object: &Value) -> Value {
    let mut object = object.clone();
    for pointer in ["/metadata/labels", "/spec/template/metadata/labels"] {
        if let Some(labels) = object.pointer_mut(pointer).and_then(Value::as_object_mut) {
            labels.retain(|label, _| !matches!(label.as_str(), "helm.sh/chart" | "app.kubernetes.io/managed-by"));
        }
    }
    object
}

fn files(
    directory: &str,
    objects: &[Value],
    resources: &[String],
    patches: &[Value],
) -> anyhow::Result<Vec<GeneratedFile>> {
    let mut by_file: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for object in objects {
        let kind = object["kind"].as_str().context("an object without a kind")?;
        by_file.entry(format!("{}.yaml", kind.to_ascii_lowercase())).or_default().push(object.clone());
    }
    let resources: Vec<String> = resources.iter().cloned().chain(by_file.keys().cloned()).collect();
    let mut generated = vec![GeneratedFile::new(
        format!("{directory}/kustomization.yaml"),
        format!("{BANNER}{}", yaml::write(&kustomization(&resources, patches))?),
    )];
    for (file, objects) in by_file {
        generated
            .push(GeneratedFile::new(format!("{directory}/{file}"), format!("{BANNER}{}", yaml::write_all(&objects)?)));
    }
    Ok(generated)
}

/// What an overlay adds to the base, and how it patches it.
fn overlay(base: &[Value], objects: &[Value]) -> (Vec<Value>, Vec<Value>) {
    let wanted: BTreeMap<Key, &Value> = objects.iter().map(|object| (key(object), object)).collect();
    let mut patches = Vec::new();
    for old in base {
        let (kind, namespace, name) = key(old);
        let mut target = json!({"kind": kind, "name": name});
        if !namespace.is_empty() {
            target["namespace"] = namespace.clone().into();
        }
        if let Some(new) = wanted.get(&key(old)) {
            let operations = patch::between(old, new);
            if !operations.is_empty() {
                patches.push(json!({"target": target, "patch": text(&Value::Array(operations))}));
            }
        } else {
            patches.push(delete_patch(old));
        }
    }
    let base_keys: Vec<Key> = base.iter().map(key).collect();
    let added = objects.iter().filter(|object| !base_keys.contains(&key(object))).cloned().collect();
    (added, patches)
}

/// The patch that deletes an object of the base.
fn delete_patch(object: &Value) -> Value {
    let (kind, namespace, name) = key(object);
    let metadata =
        if namespace.is_empty() { json!({"name": name}) } else { json!({"name": name, "namespace": namespace}) };
    let deletion = json!({"$patch": "delete", "apiVersion": object["apiVersion"], "kind": kind, "metadata": metadata});
    json!({"patch": text(&deletion)})
}

/// Formats an inline patch, which a kustomization holds as a string.
fn text(patch: &Value) -> String {
    serde_json::to_string_pretty(&yaml::sorted(patch)).unwrap_or_default()
}

fn kustomization(resources: &[String], patches: &[Value]) -> Value {
    let mut file = json!({
        "apiVersion": "kustomize.config.k8s.io/v1beta1",
        "kind": "Kustomization",
        "resources": resources,
    });
    if !patches.is_empty() {
        file["patches"] = json!(patches);
    }
    file
}

fn namespace() -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {
            "name": NAMESPACE,
            "labels": {"pod-security.kubernetes.io/enforce": "restricted"},
            // The namespace has the members, the DNSSEC keys and the dynamic records.
            "annotations": {
                "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
                "kustomize.toolkit.fluxcd.io/prune": "disabled",
            },
        },
    })
}

fn key(object: &Value) -> Key {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    (text(&object["kind"]), text(&object["metadata"]["namespace"]), text(&object["metadata"]["name"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(kind: &str, name: &str, size: u32) -> Value {
        json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "x"}, "spec": {"size": size}})
    }

    #[test]
    fn an_overlay_patches_adds_and_deletes() {
        let base = [object("A", "same", 1), object("A", "other", 1), object("B", "gone", 1)];
        let wanted = [object("A", "same", 1), object("A", "other", 2), object("C", "new", 1)];
        let (added, patches) = overlay(&base, &wanted);
        assert_eq!(added, [object("C", "new", 1)]);
        assert_eq!(patches.len(), 2, "{patches:?}");
        assert_eq!(patches[0]["target"], json!({"kind": "A", "name": "other", "namespace": "x"}));
        assert!(patches[0]["patch"].as_str().is_some_and(|patch| patch.contains("/spec/size")));
        assert!(patches[1]["patch"].as_str().is_some_and(|patch| patch.contains("$patch")));
    }
}
