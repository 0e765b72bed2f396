//! Relates records to the DNSEndpoints that mcdns writes for them, which are never input.
//!
//! A record object has its own DNSEndpoint. All records of a workload share one DNSEndpoint, which is recognized as
//! output by its name; see [`WorkloadRef::endpoint_name`]. DNSEndpoints that mcdns writes for another site's records
//! have a label, so that it does not read them back.

use mcdns_model::{
    EndpointEntry, EndpointFamily, EndpointId, NamespacedName, RecordId, RecordKind, Resource, WorkloadRef,
};

use super::Model;

impl Model {
    /// Whether a DNSEndpoint is the output of a record. The output has the same name in every API group.
    pub(crate) fn is_output(&self, endpoint: &EndpointId) -> bool {
        let NamespacedName { namespace, name } = &endpoint.name;
        let record = |name| NamespacedName::new(namespace, name);
        match name.split_once('-') {
            Some(("service", name)) => self.services.get(&record(name)).is_some_and(|all| all.record.is_some()),
            Some(("ingress", name)) => self.ingresses.get(&record(name)).is_some_and(|all| all.record.is_some()),
            _ => endpoint.family != EndpointFamily::StandIn && WorkloadRef::of_endpoint(name).is_some(),
        }
    }

    /// Returns the known DNSEndpoints that are input or output depending on whether this record exists.
    pub(crate) fn endpoints_named_after(&self, record: &RecordId) -> impl Iterator<Item = EndpointId> {
        let name = record.endpoint_name().map(|name| NamespacedName { name: name.into(), ..record.name.clone() });
        let ids = name
            .into_iter()
            .flat_map(|name| EndpointFamily::ALL.map(|family| EndpointId { name: name.clone(), family }));
        ids.filter(|id| self.foreign.contains_key(id))
    }

    /// Returns all records of a record's workload. For a record object, that is only the record itself.
    pub(crate) fn records_of(&self, record: &RecordId) -> impl Iterator<Item = RecordId> + use<'_> {
        let hosts = record.workload().into_iter().flat_map(move |workload| {
            let ids = self.discovered.range(RecordId::of_workload(&workload, Some(""))..).map(|(id, _)| id);
            ids.take_while(move |id| id.host().is_some() && id.workload().as_ref() == Some(&workload))
        });
        let whole = Some(record.without_host());
        hosts.cloned().chain(whole.filter(|id| id.workload().is_none() || self.discovered.contains_key(id)))
    }

    /// Returns the records whose names are in a DNSEndpoint in the system namespace.
    pub(crate) fn records_written_to(&self, endpoint: &str) -> Vec<RecordId> {
        let Some(workload) = WorkloadRef::of_endpoint(endpoint) else {
            return self.remote_record_written_to(endpoint).into_iter().collect();
        };
        if endpoint.len() < WorkloadRef::MAX_ENDPOINT_NAME {
            return self.records_of(&RecordId::of_workload(&workload, None)).collect();
        }
        // A shortened name has only the beginning of the workload's name.
        let prefix = &workload.name;
        let similar = [RecordKind::Ingress, RecordKind::Service].into_iter().flat_map(|kind| {
            let following = self.discovered.range(RecordId::object(kind, prefix.clone())..).map(|(id, _)| id);
            following.take_while(move |id| {
                id.host().is_some() == (kind == RecordKind::Ingress)
                    && id.name.namespace == prefix.namespace
                    && id.name.name.starts_with(&*prefix.name)
            })
        });
        similar.filter(|id| id.workload().is_some_and(|one| one.endpoint_name() == endpoint)).cloned().collect()
    }

    fn remote_record_written_to(&self, endpoint: &str) -> Option<RecordId> {
        let mut record = RecordId::of_system_endpoint(endpoint)?;
        if endpoint.len() == WorkloadRef::MAX_ENDPOINT_NAME {
            let names = self.services.keys().chain(self.ingresses.keys());
            let mut similar = names
                .filter(|name| name.namespace == record.name.namespace)
                .map(|name| RecordId { name: name.clone(), requester: record.requester.clone() });
            record = similar.find(|one| one.system_endpoint_name() == endpoint)?;
        }
        self.host_object(&record.object_key()?)?.is_remote().then_some(record)
    }

    /// Returns the workloads that are known only by the DNSEndpoints that mcdns wrote for them earlier, each with its
    /// `spec.endpoints`.
    ///
    /// As an exception, such a DNSEndpoint is input: it stands in for its workload while no member has been read.
    pub(crate) fn stand_ins(&self) -> impl Iterator<Item = (WorkloadRef, &[EndpointEntry])> {
        self.foreign.iter().filter_map(|(id, object)| match (id.family, &object.resource) {
            (EndpointFamily::StandIn, Resource::DnsEndpoint(entries)) => {
                Some((WorkloadRef::of_endpoint(&id.name.name)?, &entries[..]))
            }
            _ => None,
        })
    }
}
