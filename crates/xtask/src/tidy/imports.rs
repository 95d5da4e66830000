//! Finds which top-level modules of a crate use which others.
//!
//! A module uses another if it, or a module below it, has a path that leads there: through `crate`,
//! through `super`, or through a name that the crate's root imports. Paths in macro calls and
//! attributes count. Comments and code that is compiled only for tests do not.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{TokenStream, TokenTree};
use syn::ext::IdentExt as _;
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Attribute, Expr, Item, ItemMod, Lit, Meta, Token, UseTree};

use super::{Finding, SourceFile, Tree};

/// A path and a line number.
pub(super) type Location<'a> = (&'a str, usize);

/// For each top-level module, the other top-level modules that it uses, and where it does.
pub(super) type Graph<'a> = BTreeMap<String, BTreeMap<String, BTreeSet<Location<'a>>>>;

/// Returns the graph of the crate whose root is the file `root`, or the files that cannot be read.
pub(super) fn graph<'a>(tree: &'a Tree, root: &'a SourceFile) -> Result<Graph<'a>, Vec<Finding>> {
    let mut reader = Reader {
        tree,
        file: root,
        directory: parent(&root.path).to_owned(),
        module: Vec::new(),
        modules: BTreeMap::new(),
        errors: Vec::new(),
    };
    reader.read(root);
    if !reader.errors.is_empty() {
        return Err(reader.errors);
    }
    let owners = owners(&reader.modules);
    let mut graph = Graph::new();
    for (path, module) in &reader.modules {
        let Some(user) = path.first() else { continue };
        let imports_root = module.globs.iter().any(|glob| absolute(path, glob) == Some(Vec::new()));
        for (segments, location) in &module.paths {
            let name = match absolute(path, segments) {
                Some(absolute) => absolute.into_iter().next(),
                None if imports_root && !module.names.contains(&segments[0]) => {
                    Some(segments[0].clone())
                }
                None => None,
            };
            let used = name.and_then(|name| owners.get(&name)).filter(|used| *used != user);
            if let Some(used) = used {
                let uses = graph.entry(user.clone()).or_default();
                uses.entry(used.clone()).or_default().insert(*location);
            }
        }
    }
    Ok(graph)
}

/// The names and paths in one module, without those in the modules below it.
#[derive(Default)]
struct Module<'a> {
    /// Names that it defines or imports.
    names: BTreeSet<String>,
    /// Imported names with their paths.
    imports: BTreeMap<String, Vec<String>>,
    /// Paths before `::*`.
    globs: Vec<Vec<String>>,
    /// All paths, as written. None is empty.
    paths: Vec<(Vec<String>, Location<'a>)>,
}

/// Maps each name in the crate's root to the top-level module that it comes from.
fn owners(modules: &BTreeMap<Vec<String>, Module<'_>>) -> BTreeMap<String, String> {
    let mut owners: BTreeMap<String, String> =
        modules.keys().filter_map(|path| path.first()).map(|m| (m.clone(), m.clone())).collect();
    let Some(root) = modules.get(&Vec::new()) else { return owners };
    let from_root = |path: &[String]| absolute(&[], path).unwrap_or_else(|| path.to_vec());
    for (name, path) in &root.imports {
        if let Some(owner) = from_root(path).first().and_then(|first| owners.get(first)).cloned() {
            owners.entry(name.clone()).or_insert(owner);
        }
    }
    for glob in root.globs.iter().map(|glob| from_root(glob)) {
        let (Some(module), Some(owner)) = (modules.get(&glob), glob.first()) else { continue };
        for name in module.names.difference(&root.names) {
            owners.entry(name.clone()).or_insert_with(|| owner.clone());
        }
    }
    owners
}

/// Resolves a path that is written in `module` and begins with `crate`, `self` or `super`.
fn absolute(module: &[String], path: &[String]) -> Option<Vec<String>> {
    let mut absolute = module.to_vec();
    if !matches!(path.first()?.as_str(), "crate" | "self" | "super") {
        return None;
    }
    for segment in path {
        match segment.as_str() {
            "crate" => absolute.clear(),
            "self" => {}
            "super" => drop(absolute.pop()),
            name => absolute.push(name.to_owned()),
        }
    }
    Some(absolute)
}

/// Walks through the files of a crate.
struct Reader<'a> {
    tree: &'a Tree,
    file: &'a SourceFile,
    /// Directory of the files of the current module's children.
    directory: String,
    /// Path of the current module.
    module: Vec<String>,
    modules: BTreeMap<Vec<String>, Module<'a>>,
    errors: Vec<Finding>,
}

impl<'a> Reader<'a> {
    fn read(&mut self, file: &'a SourceFile) {
        let outer = std::mem::replace(&mut self.file, file);
        match syn::parse_file(&file.text) {
            Ok(syntax) if is_test_only(&syntax.attrs) => {}
            Ok(syntax) => self.visit_file(&syntax),
            Err(error) => {
                let line = error.span().start().line;
                self.errors.push(file.finding(line, "Rust", error.to_string(), "correct it"));
            }
        }
        self.file = outer;
    }

    /// Reads the file of a module that is declared as `mod name;`.
    fn read_declared(&mut self, item: &ItemMod) {
        let path = item.attrs.iter().find_map(|attribute| string_value(attribute, "path"));
        let candidates = match path {
            Some(path) => vec![join(parent(&self.file.path), &path)],
            None => vec![format!("{}.rs", self.directory), format!("{}/mod.rs", self.directory)],
        };
        match candidates.iter().find_map(|path| self.tree.file(path)) {
            Some(file) => self.read(file),
            None => self.errors.push(self.file.finding(
                item.ident.span().start().line,
                format!("the file {}", candidates[0]),
                "none",
                "create it, or remove the module",
            )),
        }
    }

    fn current(&mut self) -> &mut Module<'a> {
        self.modules.entry(self.module.clone()).or_default()
    }

    fn record(&mut self, path: Vec<String>, line: usize) {
        if !path.is_empty() {
            let location = (self.file.path.as_str(), line);
            self.current().paths.push((path, location));
        }
    }

    fn import(&mut self, mut path: Vec<String>, tree: &UseTree) {
        let (last, name) = match tree {
            UseTree::Path(step) => {
                path.push(step.ident.unraw().to_string());
                return self.import(path, &step.tree);
            }
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.import(path.clone(), tree));
            }
            UseTree::Glob(glob) => {
                self.current().globs.push(path.clone());
                return self.record(path, glob.star_token.span.start().line);
            }
            UseTree::Name(name) => (&name.ident, &name.ident),
            UseTree::Rename(rename) => (&rename.ident, &rename.rename),
        };
        if last != "self" {
            path.push(last.unraw().to_string());
        }
        let name = match path.last() {
            Some(module) if name == "self" => module.clone(),
            Some(_) | None => name.unraw().to_string(),
        };
        self.current().names.insert(name.clone());
        self.current().imports.insert(name, path.clone());
        self.record(path, last.span().start().line);
    }
}

impl<'ast> Visit<'ast> for Reader<'_> {
    fn visit_item(&mut self, item: &'ast Item) {
        let (attributes, name) = describe(item);
        if !is_test_only(attributes) {
            self.current().names.extend(name.map(|name| name.unraw().to_string()));
            visit::visit_item(self, item);
        }
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        if !is_test_only(&item.attrs) {
            visit::visit_impl_item_fn(self, item);
        }
    }

    fn visit_field(&mut self, field: &'ast syn::Field) {
        if !is_test_only(&field.attrs) {
            visit::visit_field(self, field);
        }
    }

    fn visit_item_mod(&mut self, item: &'ast ItemMod) {
        let name = item.ident.unraw().to_string();
        let directory = join(&self.directory, &name);
        let outer = std::mem::replace(&mut self.directory, directory);
        self.module.push(name);
        self.current();
        match &item.content {
            Some((_, items)) => items.iter().for_each(|item| self.visit_item(item)),
            None => self.read_declared(item),
        }
        self.module.pop();
        self.directory = outer;
    }

    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        self.import(Vec::new(), &item.tree);
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        let segments = path.segments.iter().map(|segment| segment.ident.unraw().to_string());
        if let Some(first) = path.segments.first() {
            self.record(segments.collect(), first.ident.span().start().line);
        }
        visit::visit_path(self, path);
    }

    /// Finds paths in the arguments of macros and attributes, which are not parsed.
    fn visit_token_stream(&mut self, tokens: &'ast TokenStream) {
        let mut path = Vec::new();
        let (mut line, mut colons) = (0, 0);
        for token in tokens.clone() {
            match &token {
                TokenTree::Punct(punct) if punct.as_char() == ':' => {
                    colons += 1;
                    continue;
                }
                TokenTree::Ident(name) => {
                    if colons != 2 {
                        self.record(std::mem::take(&mut path), line);
                    }
                    path.push(name.unraw().to_string());
                    line = name.span().start().line;
                }
                TokenTree::Group(group) => self.visit_token_stream(&group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
            colons = 0;
        }
        self.record(path, line);
    }
}

/// Returns the attributes of an item, and the name that it defines.
fn describe(item: &Item) -> (&[Attribute], Option<&syn::Ident>) {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others cannot name a module")]
    match item {
        Item::Const(item) => (&item.attrs, Some(&item.ident)),
        Item::Enum(item) => (&item.attrs, Some(&item.ident)),
        Item::Fn(item) => (&item.attrs, Some(&item.sig.ident)),
        Item::Impl(item) => (&item.attrs, None),
        Item::Macro(item) => (&item.attrs, item.ident.as_ref()),
        Item::Mod(item) => (&item.attrs, Some(&item.ident)),
        Item::Static(item) => (&item.attrs, Some(&item.ident)),
        Item::Struct(item) => (&item.attrs, Some(&item.ident)),
        Item::Trait(item) => (&item.attrs, Some(&item.ident)),
        Item::Type(item) => (&item.attrs, Some(&item.ident)),
        Item::Use(item) => (&item.attrs, None),
        _ => (&[], None),
    }
}

/// Returns whether the attributes restrict their item to tests.
fn is_test_only(attributes: &[Attribute]) -> bool {
    fn requires_test(condition: &Meta) -> bool {
        let Meta::List(list) = condition else { return condition.path().is_ident("test") };
        (list.path.is_ident("cfg") || list.path.is_ident("all"))
            && list
                .parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)
                .is_ok_and(|conditions| conditions.iter().any(requires_test))
    }
    attributes.iter().any(|attribute| requires_test(&attribute.meta))
}

/// Returns the text of an attribute of the form `#[name = "text"]`.
fn string_value(attribute: &Attribute, name: &str) -> Option<String> {
    let pair = attribute.meta.require_name_value().ok().filter(|pair| pair.path.is_ident(name))?;
    let Expr::Lit(syn::ExprLit { lit: Lit::Str(text), .. }) = &pair.value else { return None };
    Some(text.value())
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// Appends a relative path to a directory, and resolves `..`.
fn join(directory: &str, path: &str) -> String {
    match path.strip_prefix("../") {
        Some(rest) => join(parent(directory), rest),
        None if directory.is_empty() => path.to_owned(),
        None => format!("{directory}/{path}"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::locations;
    use super::*;

    /// Returns the edges of a crate with the modules `a` and `b`, as `user used path:line`.
    fn edges(root: &str, files: &[(&str, &str)]) -> Vec<String> {
        let root = format!("mod a;\nmod b {{ pub struct B; pub fn f() {{}} }}\n{root}");
        let tree = Tree::of(&[&[("src/lib.rs", root.as_str())], files].concat());
        let mut edges = Vec::new();
        for (user, uses) in graph(&tree, &tree.files[0]).expect("the crate can be read") {
            for (used, locations) in uses {
                edges.extend(locations.iter().map(|(at, n)| format!("{user} {used} {at}:{n}")));
            }
        }
        edges
    }

    #[test]
    fn every_form_of_path_is_an_edge() {
        for (root, text) in [
            ("", "use crate::b::B;"),
            ("", "use super::b;"),
            ("", "use crate::{a::A, b::{self, B}};"),
            ("", "use crate::b::*;"),
            ("", "fn g(x: Vec<crate::b::B>) {}"),
            ("", "fn g() { super::b::f() }"),
            ("", "fn g() { assert!(h(x, [crate::b::f()])) }"),
            ("", "macro_rules! m { () => { $crate::b::f() } }"),
            ("", "#[error(\"{}\", crate::b::f())] struct E;"),
            ("", "mod inner { use super::super::b::B; }"),
            ("", "#[cfg(not(test))] use crate::b::B;"),
            ("", "use super::*; fn g() { b::f() }"),
            ("pub use b::B;", "use crate::B;"),
            ("pub use crate::b::{B as C, f};", "use crate::{C};"),
            ("pub use self::b::*;", "fn g() { crate::f() }"),
        ] {
            assert_eq!(edges(root, &[("src/a.rs", text)]), ["a b src/a.rs:1"], "{root} {text}");
        }
    }

    #[test]
    fn tests_comments_and_own_items_are_no_edges() {
        for (root, text) in [
            ("", "/// See [`crate::b::B`].\nstruct A; // crate::b::f"),
            ("", "const A: &str = \"crate::b::B\";"),
            ("", "#[cfg(test)] mod tests { use crate::b::B; }"),
            ("", "#[cfg(test)] mod tests;"),
            ("", "#[cfg(all(unix, test))] use crate::b::B;"),
            ("", "impl A { #[cfg(test)] fn g() { crate::b::f() } }"),
            ("", "mod b {} mod inner { use super::b; }"),
            ("", "use crate::a::A; use other::b::B;"),
            ("pub use other::B; pub struct R;", "use crate::{B, R};"),
        ] {
            assert_eq!(edges(root, &[("src/a.rs", text)]), [""; 0], "{root} {text}");
        }
    }

    #[test]
    fn files_below_a_module_count_for_it() {
        let files = [
            ("src/a.rs", "mod x;\n#[path = \"../shared.rs\"]\nmod y;"),
            ("src/a/x/mod.rs", "mod z;"),
            ("src/a/x/z.rs", "\nuse crate::b::B;"),
            ("shared.rs", "use crate::b::B;"),
        ];
        assert_eq!(edges("", &files), ["a b shared.rs:1", "a b src/a/x/z.rs:2"]);
    }

    #[test]
    fn file_that_cannot_be_read_is_reported() {
        let tree = Tree::of(&[("src/lib.rs", "mod a;\nmod gone;"), ("src/a.rs", "\n\nfn 1() {}")]);
        let errors = graph(&tree, &tree.files[0]).expect_err("two files cannot be read");
        assert_eq!(locations(&errors), ["src/a.rs:3", "src/lib.rs:2"]);
    }
}
