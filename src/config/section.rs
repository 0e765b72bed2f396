//! A mapping that only the file can set, without flags and variables: mostly an entry of a list.

use std::sync::Arc;

use super::{
    layers::{Layers, Origin},
    parse::Misfit,
    tree::{Content, Node},
};

/// The mapping at `path`, with what is needed to read it.
pub(super) struct Section<'a, 'b> {
    pub(super) layers: &'a mut Layers<'b>,
    pub(super) file: &'a Arc<str>,
    pub(super) path: String,
}

impl Section<'_, '_> {
    /// Parses a scalar, and returns it with its line. None, with a finding, if it is invalid.
    pub(super) fn scalar<T>(
        &mut self,
        node: &Node,
        key: &str,
        parse: impl Fn(&str) -> Result<T, Misfit>,
    ) -> Option<(T, u32)> {
        let path = self.path_of(key);
        Some((self.layers.parse_node(self.file, node, &path, parse)?.value, node.line))
    }

    /// Parses the scalar that `node` holds under `key`, if any.
    pub(super) fn child<T>(
        &mut self,
        node: &Node,
        key: &str,
        parse: impl Fn(&str) -> Result<T, Misfit>,
    ) -> Option<(T, u32)> {
        let child = present(node, key)?;
        self.scalar(child, key, parse)
    }

    /// Parses the list of scalars that `node` holds under `key`; none if there is no such key. Invalid items are
    /// reported and left out.
    pub(super) fn list<T>(
        &mut self,
        node: &Node,
        key: &str,
        parse: impl Fn(&str) -> Result<T, Misfit>,
    ) -> Option<Vec<T>> {
        let child = present(node, key)?;
        let single = matches!(child.content, Content::Scalar(_));
        let mut values = Vec::new();
        for (index, item) in child.values().iter().enumerate() {
            let key = if single { key.to_owned() } else { format!("{key}[{index}]") };
            values.extend(self.scalar(item, &key, &parse).map(|(value, _)| value));
        }
        Some(values)
    }

    /// Refuses what is written under `key`.
    pub(super) fn refuse(&mut self, node: &Node, key: &str, misfit: Misfit) {
        let path = self.path_of(key);
        self.layers.refuse_node(self.file, node, &path, misfit);
    }

    /// Records the value of a setting for the table of settings.
    pub(super) fn row(&mut self, key: &str, value: String, line: u32) {
        let path = self.path_of(key);
        self.layers.row(&path, value, Origin::File { file: self.file.clone(), line });
    }

    fn path_of(&self, key: &str) -> String {
        if key.is_empty() { self.path.clone() } else { format!("{}.{key}", self.path) }
    }
}

/// What a mapping holds under a key, if that is not empty.
pub(super) fn present<'a>(node: &'a Node, key: &str) -> Option<&'a Node> {
    node.child(key).filter(|child| child.content != Content::Nothing)
}
