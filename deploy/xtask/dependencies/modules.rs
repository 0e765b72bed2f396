//! Finds a cycle among the top-level modules of a crate. Test code does not count.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use anyhow::Context;
use syn::{Item, ItemMod, ItemUse, UseTree, visit::Visit};

type Segments = Vec<String>;
/// The modules that each module imports.
type Graph = BTreeMap<String, BTreeSet<String>>;

/// The paths in a file, and the modules that it declares in other files.
#[derive(Default)]
struct Contents {
    paths: Vec<Segments>,
    modules: Vec<String>,
}

/// Returns the modules on a cycle in the crate whose `lib.rs` is in `directory`, with the first repeated at the end.
pub(super) fn cycle(directory: &Path) -> anyhow::Result<Option<Vec<String>>> {
    let graph = imports(directory)?;
    Ok(graph.keys().find_map(|start| search(&graph, &mut vec![start.clone()], &mut BTreeSet::new())))
}

fn imports(directory: &Path) -> anyhow::Result<Graph> {
    let root = parse(&directory.join("lib.rs"))?;
    let mut exports = Vec::new();
    for item in &root.items {
        if let Item::Use(item) = item {
            flatten(&item.tree, Vec::new(), &mut exports);
        }
    }
    let modules = Contents::of(&root).modules;
    // Resolves `crate::NAME` to a top-level module: the module of that name, or the module that `lib.rs` re-exports the
    // name from.
    let origin = |name: &String| {
        let exported = |name: &str| exports.iter().find(|path| path.last().is_some_and(|last| last == name))?.first();
        modules.iter().find(|module| *module == name).or_else(|| exported(name)).or_else(|| exported("*"))
    };
    let mut graph = Graph::new();
    for module in &modules {
        let mut names = BTreeSet::new();
        root_names(&directory.join(module), 1, &mut names)?;
        graph.insert(module.clone(), names.iter().filter_map(origin).filter(|to| *to != module).cloned().collect());
    }
    Ok(graph)
}

/// Collects the names at the crate's root that a module and its children refer to.
fn root_names(module: &Path, depth: usize, names: &mut BTreeSet<String>) -> anyhow::Result<()> {
    let file = Some(module.with_extension("rs")).filter(|file| file.exists()).unwrap_or_else(|| module.join("mod.rs"));
    let Contents { paths, modules } = Contents::of(&parse(&file)?);
    for path in paths {
        let levels = path.iter().take_while(|segment| *segment == "super").count();
        match &path[..] {
            [first, name, ..] if first == "crate" => names.extend([name.clone()]),
            _ if levels == depth => names.extend(path.get(levels).cloned()),
            _ => {}
        }
    }
    modules.iter().try_for_each(|child| root_names(&module.join(child), depth + 1, names))
}

/// Searches depth first for a chain of imports from the last module of `path` back to its first.
fn search(graph: &Graph, path: &mut Vec<String>, seen: &mut BTreeSet<String>) -> Option<Vec<String>> {
    graph.get(path.last()?)?.iter().find_map(|next| {
        path.push(next.clone());
        let found = if path[0] == *next { Some(path.clone()) } else { None };
        let found = found.or_else(|| seen.insert(next.clone()).then(|| search(graph, path, seen))?);
        path.pop();
        found
    })
}

fn parse(file: &Path) -> anyhow::Result<syn::File> {
    let text = fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    syn::parse_file(&text).with_context(|| format!("cannot parse {}", file.display()))
}

fn flatten(tree: &UseTree, mut prefix: Segments, paths: &mut Vec<Segments>) {
    let last = match tree {
        UseTree::Path(path) => {
            prefix.push(path.ident.to_string());
            return flatten(&path.tree, prefix, paths);
        }
        UseTree::Group(group) => return group.items.iter().for_each(|item| flatten(item, prefix.clone(), paths)),
        UseTree::Name(name) => name.ident.to_string(),
        UseTree::Rename(rename) => rename.ident.to_string(),
        UseTree::Glob(_) => "*".to_owned(),
    };
    prefix.push(last);
    paths.push(prefix);
}

impl Contents {
    fn of(file: &syn::File) -> Self {
        let mut contents = Self::default();
        contents.visit_file(file);
        contents
    }
}

impl Visit<'_> for Contents {
    fn visit_item_mod(&mut self, module: &ItemMod) {
        let is_test = module.attrs.iter().any(|attribute| attribute.path().is_ident("cfg"));
        match module.content {
            _ if is_test => {}
            Some(_) => syn::visit::visit_item_mod(self, module),
            None => self.modules.push(module.ident.to_string()),
        }
    }

    fn visit_item_use(&mut self, item: &ItemUse) {
        flatten(&item.tree, Vec::new(), &mut self.paths);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.paths.push(path.segments.iter().map(|segment| segment.ident.to_string()).collect());
        syn::visit::visit_path(self, path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cycle_with(child_of_b: &str) -> Option<String> {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("b")).unwrap();
        for (file, text) in [
            ("lib.rs", "mod a; mod b; pub use a::{First, Second};"),
            ("a.rs", "use super::b::Third;"),
            ("b/mod.rs", "mod child;"),
            ("b/child.rs", child_of_b),
        ] {
            fs::write(directory.path().join(file), text).unwrap();
        }
        cycle(directory.path()).unwrap().map(|modules| modules.join(" "))
    }

    #[test]
    fn a_cycle_is_found_through_imports_paths_and_re_exports() {
        for text in ["use crate::{Second, b};", "use super::super::a::*;", "fn f() -> Vec<crate::a::First> { g() }"] {
            assert_eq!(cycle_with(text).as_deref(), Some("a b a"), "{text}");
        }
    }

    #[test]
    fn each_part_of_the_engine_imports_only_earlier_ones() {
        let parts = ["facts", "guard", "traffic", "layer", "inspect", "output", "engine", "simulation"];
        let graph = imports(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../src/engine")).unwrap();
        for (index, part) in parts.iter().enumerate() {
            let later: Vec<_> = parts[index..].iter().filter(|other| graph[*part].contains(**other)).collect();
            assert!(later.is_empty(), "{part} imports {later:?}");
        }
        assert!(parts[..6].iter().all(|part| graph["engine"].contains(*part)));
    }

    #[test]
    fn tests_and_imports_within_a_module_make_no_cycle() {
        assert_eq!(cycle_with("use super::a; use crate::b::Third; #[cfg(test)] mod tests { use crate::a; }"), None);
    }
}
