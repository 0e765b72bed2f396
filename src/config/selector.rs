//! Parses Kubernetes label selectors in the settings file. They have no flags or environment variables.

use mcdns_model::{LabelOperator, LabelRequirement, LabelSelector};

use super::{
    field::Field,
    layers::{Layers, Setting, join},
    parse::ParseError,
    schema,
    tree::{Content, Node},
};

/// Reads `memberSelector`; the default is the label that KubeFed sets.
pub(super) fn read_members(layers: &mut Layers<'_>, section: &Field<schema::Selector>) -> Setting<LabelSelector> {
    read(layers, section, vec![equals("kubefed.io/managed", "true")])
}

/// Reads a selector.
pub(super) fn read(
    layers: &mut Layers<'_>,
    section: &Field<schema::Selector>,
    default: Vec<LabelRequirement>,
) -> Setting<LabelSelector> {
    let mut requirements = Vec::new();
    if let Some(Content::Map(labels)) = layers.node(&section.match_labels).map(|node| &node.content) {
        for (key, value) in labels {
            if let Some(text) = value.text() {
                requirements.push(equals(&key.text, text));
            } else {
                let path = format!("{}.{}", layers.path(&section.match_labels), key.text);
                layers.refuse_path(path, value.position(), ParseError::new("is not a single value", "write text"));
            }
        }
    }
    requirements.extend(section.match_expressions.iter().filter_map(|entry| read_requirement(layers, entry)));
    let found = layers.has(section).then(|| Setting { value: requirements, origin: layers.origin(section) });
    let show = |all: &Vec<_>| if all.is_empty() { "everything".to_owned() } else { join(all, show_requirement) };
    layers.finish(section, found, default, show).map(|requirements| LabelSelector { requirements })
}

fn equals(key: &str, value: &str) -> LabelRequirement {
    LabelRequirement { key: key.to_owned(), operator: LabelOperator::In, values: vec![value.to_owned()] }
}

fn read_requirement(layers: &mut Layers<'_>, entry: &Field<schema::Expression>) -> Option<LabelRequirement> {
    if layers.node(&entry.key).is_none() || layers.node(&entry.operator).is_none() {
        layers.refuse(entry, "needs a key and an operator", "write {key: tier, operator: In, values: [public]}");
        return None;
    }
    let (key, operator) = (layers.parse(&entry.key)?, layers.parse(&entry.operator)?);
    let items = layers.node(&entry.values).map_or_default(Node::items);
    let values: Vec<_> = items.iter().filter_map(Node::text).map(str::to_owned).collect();
    match (matches!(operator, LabelOperator::In | LabelOperator::NotIn), values.is_empty()) {
        (true, true) => layers.refuse(entry, "has no values", "In and NotIn need at least one"),
        (false, false) => layers.refuse(entry, "has values", "Exists and DoesNotExist take none"),
        _ => {}
    }
    Some(LabelRequirement { key, operator, values })
}

fn show_requirement(requirement: &LabelRequirement) -> String {
    let LabelRequirement { key, operator, values } = requirement;
    match operator {
        LabelOperator::In if values.len() == 1 => format!("{key}={}", values[0]),
        LabelOperator::In => format!("{key} in ({})", values.join(",")),
        LabelOperator::NotIn => format!("{key} notin ({})", values.join(",")),
        LabelOperator::Exists => key.clone(),
        LabelOperator::DoesNotExist => format!("!{key}"),
    }
}
