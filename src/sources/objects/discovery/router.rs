//! Shared parsing code for the routes of Istio, OpenShift and Traefik.

use mcdns_model::{
    NamespacedName, Resource,
    discovery::{ROUTER_ANNOTATION, RouterFact, RouterObject, UNREADY_ANNOTATION},
};
use serde::{Deserialize, de::DeserializeOwned};

use super::builtin::{Metadata, mislabelled};
use crate::objects::{
    field::FieldError,
    parser::{Input, Parsed},
};

/// Parses an object. `convert` handles the spec and status of its kind; this function adds the common annotations.
pub(super) fn parse<Spec: DeserializeOwned, Status: DeserializeOwned + Default>(
    input: &mut Input<'_>,
    convert: fn(&mut Input<'_>, Spec, Status) -> RouterObject,
) -> Parsed {
    #[derive(Deserialize)]
    struct Object<'a, Spec, Status> {
        #[serde(borrow)]
        metadata: Option<Metadata<'a>>,
        spec: Option<Spec>,
        status: Option<Status>,
    }
    let Object::<Spec, Status> { metadata, spec, status } = input.body.read("")?;
    let mut object = convert(input, spec.ok_or_else(|| FieldError::missing("spec"))?, status.unwrap_or_default());
    let metadata = metadata.unwrap_or_default();
    let mut keys = Vec::from_iter(object.fact.is_route().then_some(UNREADY_ANNOTATION));
    if let RouterFact::OpenShiftRoute(route) = &mut object.fact {
        route.router = metadata.plain_value(ROUTER_ANNOTATION).map(str::to_owned);
        keys.push(ROUTER_ANNOTATION);
    }
    metadata.report_unknown(&keys, input.warnings);
    let (annotations, allows_unready) = (metadata.external_dns(input)?, metadata.allows_unready(input.warnings));
    Ok(Some(Resource::Router(
        RouterObject { annotations, mislabelled: mislabelled(input), allows_unready, ..object }.into(),
    )))
}

/// Resolves a reference, whose namespace is by default that of the object.
pub(super) fn reference(input: &Input<'_>, namespace: Option<&str>, name: &str) -> NamespacedName {
    NamespacedName::new(namespace.filter(|one| !matches!(*one, "" | ".")).unwrap_or(input.namespace), name)
}
