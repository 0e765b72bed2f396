//! Writes a generated federation as a directory of Kubernetes manifests.

use std::{
    fmt::Write as _,
    fs::{self, File},
    io::{self, BufWriter, Write},
    net::Ipv4Addr,
    path::Path,
};

use super::{APEX, CREATED_TEXT, Cluster, DOMAIN, Federation, SYSTEM_NAMESPACE, Shard};

/// ServiceDNSRecords per file.
const RECORDS_PER_FILE: usize = 1000;
/// EndpointSlices per file. Small files keep a change of one slice cheap.
const SLICES_PER_FILE: usize = 50;
/// The label that KubeFed puts on objects in member clusters, and that mcdns selects by default.
const MANAGED: &str = "kubefed.io/managed";

impl Federation {
    /// Writes the federation into `directory`, creating it if necessary, and returns the number of bytes written. Other
    /// files are left alone.
    ///
    /// # Errors
    ///
    /// If a directory or file cannot be written.
    pub fn write(&self, directory: &Path) -> io::Result<u64> {
        self.write_with(directory, MANAGED)
    }

    /// Like [`Federation::write`], but without ServiceDNSRecords. The Services are labelled `mcdns.io/publish` instead.
    pub fn write_labelled(&self, directory: &Path) -> io::Result<u64> {
        self.write_with(directory, "mcdns.io/publish")
    }

    /// Adds a TrafficPolicy for each record to a written directory, with these weights for the first clusters.
    pub fn write_weights(&self, directory: &Path, weights: &[u32]) -> io::Result<u64> {
        let weights = self.clusters.iter().zip(weights).map(|(one, weight)| format!(r#""{}":{weight}"#, one.name));
        let weights = weights.collect::<Vec<_>>().join(",");
        let policy = |record| {
            let name = self.service(record);
            format!(
                r#"{{"apiVersion":"mcdns.io/v1alpha1","kind":"TrafficPolicy","metadata":{},"spec":{{"targetRefs":[{{"kind":"ServiceDNSRecord","name":"{name}"}}],"weights":{{"clusters":{{{weights}}}}}}}}}"#,
                metadata(self.namespace(record), name, "")
            )
        };
        write_list(&directory.join("host/policies.json"), (0..self.shape.records).map(policy))
    }

    fn write_with(&self, directory: &Path, label: &str) -> io::Result<u64> {
        let host = directory.join("host");
        fs::create_dir_all(&host)?;
        let mut octets = write_list(&host.join("domain.json"), [domain()])?;
        octets += write_list(&host.join("clusters.json"), self.clusters.iter().map(cluster))?;
        let records: Vec<u32> = (0..self.shape.records).collect();
        for (number, chunk) in records.chunks(RECORDS_PER_FILE).filter(|_| label == MANAGED).enumerate() {
            let objects = chunk.iter().map(|record| self.record_object(*record));
            octets += write_list(&host.join(format!("records-{number:03}.json")), objects)?;
        }
        let mut by_cluster: Vec<Vec<Shard<'_>>> = vec![Vec::new(); self.clusters.len()];
        for record in records {
            for shard in self.shards(record) {
                by_cluster[shard.position].push(shard);
            }
        }
        for (cluster, shards) in self.clusters.iter().zip(by_cluster) {
            let member = directory.join("members").join(&*cluster.name);
            fs::create_dir_all(&member)?;
            octets += write_list(&member.join("services.json"), shards.iter().map(|shard| service(shard, label)))?;
            for (number, chunk) in shards.chunks(SLICES_PER_FILE).enumerate() {
                let path = member.join(format!("endpointslices-{number:03}.json"));
                octets += write_list(&path, chunk.iter().map(|shard| slice(shard, label)))?;
            }
        }
        Ok(octets)
    }

    fn record_object(&self, record: u32) -> String {
        format!(
            r#"{{"apiVersion":"multiclusterdns.kubefed.io/v1alpha1","kind":"ServiceDNSRecord","metadata":{},"spec":{{"domainRef":"{DOMAIN}"}}}}"#,
            metadata(self.namespace(record), self.service(record), "")
        )
    }
}

impl Shard<'_> {
    /// The name of the EndpointSlice, in Kubernetes' style: the Service name and a five-character suffix.
    pub(super) fn slice_name(&self) -> String {
        format!("{}-abc12", self.service)
    }
}

fn domain() -> String {
    format!(
        r#"{{"apiVersion":"multiclusterdns.kubefed.io/v1alpha1","kind":"Domain","metadata":{},"domain":"{APEX}"}}"#,
        metadata(SYSTEM_NAMESPACE, DOMAIN, "")
    )
}

fn cluster(cluster: &Cluster) -> String {
    let Cluster { name, region, availability_zone } = cluster;
    let since = CREATED_TEXT;
    format!(
        r#"{{"apiVersion":"core.kubefed.io/v1beta1","kind":"KubeFedCluster","metadata":{},"spec":{{"apiEndpoint":"https://{name}.example.net:6443","secretRef":{{"name":"{name}"}}}},"status":{{"conditions":[{{"type":"Ready","status":"True","reason":"ClusterReady","message":"/healthz responded with ok","lastProbeTime":"{since}","lastTransitionTime":"{since}"}}],"region":"{region}","zones":["{availability_zone}"]}}}}"#,
        metadata(SYSTEM_NAMESPACE, name, "")
    )
}

fn service(shard: &Shard<'_>, label: &str) -> String {
    let metadata = metadata(shard.namespace, shard.service, &format!(r#","labels":{{"{label}":"true"}}"#));
    format!(
        r#"{{"apiVersion":"v1","kind":"Service","metadata":{metadata},"spec":{{"type":"LoadBalancer","ports":[{{"name":"http","port":80,"protocol":"TCP","targetPort":8080}}],"selector":{{"app":"{}"}}}},"status":{{"loadBalancer":{{"ingress":[{{"ip":"{}"}}]}}}}}}"#,
        shard.service, shard.load_balancer
    )
}

fn slice(shard: &Shard<'_>, label: &str) -> String {
    let labels = format!(
        r#","labels":{{"{label}":"true","kubernetes.io/service-name":"{}","endpointslice.kubernetes.io/managed-by":"endpointslice-controller.k8s.io"}}"#,
        shard.service
    );
    let mut text = format!(
        r#"{{"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice","metadata":{},"addressType":"IPv4","ports":[{{"name":"http","port":8080,"protocol":"TCP"}}],"endpoints":["#,
        metadata(shard.namespace, &shard.slice_name(), &labels)
    );
    for (index, address) in shard.endpoints.clone().enumerate() {
        let comma = if index == 0 { "" } else { "," };
        // Writing to a string does not fail.
        let _ = write!(
            text,
            r#"{comma}{{"addresses":["{}"],"conditions":{{"ready":true,"serving":true}},"nodeName":"node-{}"}}"#,
            Ipv4Addr::from_bits(address),
            address % 97
        );
    }
    text.push_str("]}");
    text
}

/// The JSON of `metadata`, with the fields in `more` appended. Nothing is escaped.
fn metadata(namespace: &str, name: &str, more: &str) -> String {
    format!(
        r#"{{"name":"{name}","namespace":"{namespace}","creationTimestamp":"{CREATED_TEXT}","generation":1{more}}}"#
    )
}

/// Writes a `List` with one object per line.
fn write_list(path: &Path, objects: impl IntoIterator<Item = String>) -> io::Result<u64> {
    let mut file = BufWriter::new(File::create(path)?);
    let mut octets = 0;
    let mut put = |text: &str| {
        octets += text.len() as u64;
        file.write_all(text.as_bytes())
    };
    put("{\"apiVersion\":\"v1\",\"kind\":\"List\",\"items\":[\n")?;
    for (index, object) in objects.into_iter().enumerate() {
        if index > 0 {
            put(",\n")?;
        }
        put(&object)?;
    }
    put("\n]}\n")?;
    file.flush()?;
    Ok(octets)
}
