//! Lists the public items of a crate, from rustdoc's JSON.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use super::Listing;
use super::signature::{Writer, list, tagged, text};

/// Traits that the compiler implements, and that stable code cannot name.
const UNSTABLE_TRAITS: &[&str] = &["Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"];

/// Lists the crate. If a type has several public paths, signatures use the shortest of those that
/// `released` knows, so that a new name for a type changes no line.
pub(super) fn of(documentation: &Value, released: &Listing) -> Result<Listing> {
    let list_all = || {
        let index = &documentation["index"];
        let root = &index[documentation["root"].to_string()];
        let mut items = Vec::new();
        collect(index, root, text(&root["name"])?, &mut items)?;
        let rank = |path: &String| {
            let is_known = |kind| released.contains(&format!("{kind} {path}"));
            (!["struct", "enum"].into_iter().any(is_known), path.len(), path.clone())
        };
        items.sort_by_cached_key(|(path, _)| rank(path));
        let mut names = BTreeMap::new();
        for (path, item) in &items {
            names.entry(item["id"].to_string()).or_insert_with(|| path.clone());
        }
        let writer = Writer { paths: &documentation["paths"], names: &names, self_type: "Self" };
        let mut lister = Lister { index, lines: Listing::new() };
        items.iter().try_for_each(|(path, item)| lister.item(writer, path, item))?;
        anyhow::Ok(lister.lines)
    };
    list_all().with_context(|| {
        let format = &documentation["format_version"];
        format!("cannot list rustdoc's JSON of format {format}; extend the module `api` of xtask")
    })
}

/// Collects the items of a module and of the modules below it, each under every public path.
fn collect<'a>(
    index: &'a Value,
    module: &'a Value,
    path: &str,
    items: &mut Vec<(String, &'a Value)>,
) -> Result<()> {
    for id in list(&module["inner"]["module"]["items"])? {
        let mut item = &index[id.to_string()];
        let mut name = &item["name"];
        if let Some(import) = item["inner"].get("use") {
            (item, name) = (&index[import["id"].to_string()], &import["name"]);
            if import["is_glob"] == true {
                collect(index, item, path, items)?;
                continue;
            }
        }
        let path = format!("{path}::{}", text(name)?);
        if item["inner"].get("module").is_some() {
            collect(index, item, &path, items)?;
        }
        items.push((path, item));
    }
    Ok(())
}

struct Lister<'a> {
    index: &'a Value,
    lines: Listing,
}

impl<'a> Lister<'a> {
    fn items(&self, ids: &Value) -> Result<Vec<&'a Value>> {
        let index = self.index;
        Ok(list(ids)?.iter().map(|id| &index[id.to_string()]).collect())
    }

    fn add(&mut self, line: String) {
        self.lines.insert(line);
    }

    fn item(&mut self, writer: Writer<'_>, path: &str, item: &Value) -> Result<()> {
        let (kind, inner) = tagged(&item["inner"]).with_context(|| format!("the item {path}"))?;
        match kind {
            "module" => self.add(format!("mod {path}")),
            "struct" | "enum" => self.definition(writer, path, item)?,
            "function" => {
                self.add(format!("fn {path}{}", writer.function(inner)?));
                if inner["header"]["is_const"] == true {
                    self.add(format!("fn {path} is const"));
                }
            }
            "constant" | "assoc_const" => {
                self.add(format!("const {path}: {}", writer.of_type(&inner["type"])?));
            }
            "type_alias" | "assoc_type" => {
                let generics = writer.generics(&inner["generics"])?;
                self.add(format!("type {path}{generics} = {}", writer.of_type(&inner["type"])?));
            }
            other => bail!("{path} is a `{other}`"),
        }
        Ok(())
    }

    /// Lists a struct or an enum.
    fn definition(&mut self, writer: Writer<'_>, path: &str, item: &Value) -> Result<()> {
        let (kind, inner) = tagged(&item["inner"])?;
        self.add(format!("{kind} {path}"));
        self.add(format!("{kind} {path}{}", writer.generics(&inner["generics"])?));
        if kind == "struct" {
            self.fields(writer, path, item, &inner["kind"])?;
        } else {
            let mut names = Vec::new();
            for variant in self.items(&inner["variants"])? {
                let name = text(&variant["name"])?;
                let path = format!("{path}::{name}");
                self.add(format!("variant {path}"));
                self.fields(writer, &path, variant, &variant["inner"]["variant"]["kind"])?;
                names.push(name);
            }
            // Their order decides casts to numbers and derived comparisons.
            if is_exhaustive(item) && inner["has_stripped_variants"] == false {
                self.add(format!("enum {path} has exactly the variants {}", names.join(", ")));
            }
        }
        for block in self.items(&inner["impls"])? {
            self.implementation(writer, path, &block["inner"]["impl"])?;
        }
        Ok(())
    }

    /// Lists the public fields of a struct or a variant, and the literal that builds it.
    fn fields(
        &mut self,
        writer: Writer<'_>,
        path: &str,
        item: &Value,
        shape: &Value,
    ) -> Result<()> {
        let (kind, inner) = tagged(shape)?;
        let fields = match inner {
            Value::Null => Vec::new(),
            Value::Array(_) => self.items(inner)?,
            Value::Object(_) | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                self.items(&inner["fields"])?
            }
        };
        let mut names = Vec::new();
        // A private field of a tuple is null.
        for field in fields.iter().filter(|field| !field.is_null()) {
            let name = text(&field["name"])?;
            let of_type = writer.of_type(&field["inner"]["struct_field"])?;
            self.add(format!("field {path}.{name}: {of_type}"));
            names.push(name);
        }
        let has_private = names.len() < fields.len() || inner["has_stripped_fields"] == true;
        if is_exhaustive(item) && !has_private {
            names.sort_unstable();
            self.add(match kind {
                _ if inner.is_null() => format!("literal {path}"),
                "tuple" => format!("literal {path}({})", names.join(", ")),
                _ => format!("literal {path} {{ {} }}", names.join(", ")),
            });
        }
        Ok(())
    }

    fn implementation(&mut self, writer: Writer<'_>, path: &str, block: &Value) -> Result<()> {
        // Blanket implementations follow from the others.
        if !block["blanket_impl"].is_null() || block["is_negative"] == true {
            return Ok(());
        }
        let self_type = writer.of_type(&block["for"])?;
        let writer = Writer { self_type: &self_type, ..writer };
        let generics = writer.generics(&block["generics"])?;
        let mut items = self.items(&block["items"])?;
        let owner = if block["trait"].is_null() {
            format!("{path}{generics}")
        } else {
            let name = writer.path(&block["trait"])?;
            if UNSTABLE_TRAITS.contains(&name.as_str()) {
                return Ok(());
            }
            self.add(format!("impl{generics} {name} for {self_type}"));
            // The trait determines its functions.
            items.retain(|item| item["inner"].get("assoc_type").is_some());
            format!("<{self_type} as {name}>")
        };
        for item in items {
            self.item(writer, &format!("{owner}::{}", text(&item["name"])?), item)?;
        }
        Ok(())
    }
}

fn is_exhaustive(item: &Value) -> bool {
    !item["attrs"].to_string().contains("non_exhaustive")
}
