//! Writes types and signatures of rustdoc's JSON as text, without the names of arguments.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use serde_json::Value;

#[derive(Clone, Copy)]
pub(super) struct Writer<'a> {
    /// rustdoc's table of the paths at which items are defined, by ID.
    pub(super) paths: &'a Value,
    /// The public path of each item of the crate, by ID.
    pub(super) names: &'a BTreeMap<String, String>,
    /// The type that `Self` stands for.
    pub(super) self_type: &'a str,
}

impl Writer<'_> {
    /// Writes what follows the name of a function.
    pub(super) fn function(self, function: &Value) -> Result<String> {
        let generics = self.generics(&function["generics"])?;
        let inputs = join(&function["sig"]["inputs"], ", ", |input| {
            let receiver = if input[0] == "self" { "self: " } else { "" };
            Ok(format!("{receiver}{}", self.of_type(&input[1])?))
        })?;
        let output = self.output(&function["sig"]["output"])?;
        let is_async = if function["header"]["is_async"] == true { " (async)" } else { "" };
        Ok(format!("{generics}({inputs}){output}{is_async}"))
    }

    pub(super) fn of_type(self, of_type: &Value) -> Result<String> {
        let (kind, inner) = tagged(of_type)?;
        Ok(match kind {
            "generic" if inner == "Self" => self.self_type.to_owned(),
            "generic" | "primitive" => text(inner)?.to_owned(),
            "resolved_path" => self.path(inner)?,
            "tuple" if list(inner)?.len() == 1 => format!("({},)", self.of_type(&inner[0])?),
            "tuple" => format!("({})", join(inner, ", ", |part| self.of_type(part))?),
            "slice" => format!("[{}]", self.of_type(inner)?),
            "array" => format!("[{}; {}]", self.of_type(&inner["type"])?, text(&inner["len"])?),
            "impl_trait" => format!("impl {}", self.bounds(inner)?),
            "borrowed_ref" => {
                let lifetime = inner["lifetime"].as_str().map(|name| format!("{name} "));
                let mutable = if inner["is_mutable"] == true { "mut " } else { "" };
                let target = self.of_type(&inner["type"])?;
                format!("&{}{mutable}{target}", lifetime.unwrap_or_default())
            }
            "dyn_trait" => {
                let traits = join(&inner["traits"], " + ", |bound| self.path(&bound["trait"]))?;
                let lifetime = inner["lifetime"].as_str().map(|name| format!(" + {name}"));
                format!("dyn {traits}{}", lifetime.unwrap_or_default())
            }
            other => bail!("a type is a `{other}`"),
        })
    }

    /// Writes a type or trait with its arguments. Private modules are left out, so that items can
    /// move, here and in other crates.
    pub(super) fn path(self, path: &Value) -> Result<String> {
        let id = path["id"].to_string();
        let name = match (self.names.get(&id), list(&self.paths[&id]["path"]).unwrap_or_default()) {
            (Some(public), _) => public.clone(),
            (None, [owner, .., name]) => match text(owner)? {
                "alloc" | "core" | "std" => text(name)?.to_owned(),
                owner => format!("{owner}::{}", text(name)?),
            },
            (None, _) => bail!("{} has no definition", path["path"]),
        };
        Ok(name + &self.arguments(&path["args"])?)
    }

    /// Writes generic parameters with their bounds, followed by the `where` clause.
    pub(super) fn generics(self, generics: &Value) -> Result<String> {
        let mut parts = Vec::new();
        for parameter in list(&generics["params"])? {
            let name = text(&parameter["name"])?;
            let bounds = match tagged(&parameter["kind"])? {
                // An argument of the type `impl Trait`, which is written there.
                ("type", inner) if inner["is_synthetic"] == true => continue,
                ("type", inner) => self.bounds(&inner["bounds"])?,
                ("lifetime", inner) => join(&inner["outlives"], " + ", |l| Ok(text(l)?.into()))?,
                (other, _) => bail!("the parameter {name} is a `{other}`"),
            };
            parts.push(if bounds.is_empty() { name.into() } else { format!("{name}: {bounds}") });
        }
        for predicate in list(&generics["where_predicates"])? {
            let inner = &predicate["bound_predicate"];
            let (of_type, bounds) = (self.of_type(&inner["type"])?, self.bounds(&inner["bounds"])?);
            parts.push(format!("where {of_type}: {bounds}"));
        }
        Ok(in_angle_brackets(&parts))
    }

    fn bounds(self, bounds: &Value) -> Result<String> {
        join(bounds, " + ", |bound| match tagged(bound)? {
            ("trait_bound", inner) => {
                let maybe = if inner["modifier"] == "maybe" { "?" } else { "" };
                Ok(format!("{maybe}{}", self.path(&inner["trait"])?))
            }
            ("outlives", lifetime) => Ok(text(lifetime)?.to_owned()),
            (other, _) => bail!("a bound is a `{other}`"),
        })
    }

    fn arguments(self, arguments: &Value) -> Result<String> {
        if arguments.is_null() {
            return Ok(String::new());
        }
        let (kind, inner) = tagged(arguments)?;
        if kind == "parenthesized" {
            let inputs = join(&inner["inputs"], ", ", |input| self.of_type(input))?;
            return Ok(format!("({inputs}){}", self.output(&inner["output"])?));
        }
        let mut parts = Vec::new();
        for argument in list(&inner["args"])? {
            parts.push(match tagged(argument)? {
                ("type", of_type) => self.of_type(of_type)?,
                (_, lifetime) => text(lifetime)?.to_owned(),
            });
        }
        for constraint in list(&inner["constraints"])? {
            let of_type = self.of_type(&constraint["binding"]["equality"]["type"])?;
            parts.push(format!("{} = {of_type}", text(&constraint["name"])?));
        }
        Ok(in_angle_brackets(&parts))
    }

    fn output(self, output: &Value) -> Result<String> {
        Ok(if output.is_null() { String::new() } else { format!(" -> {}", self.of_type(output)?) })
    }
}

fn in_angle_brackets(parts: &[String]) -> String {
    if parts.is_empty() { String::new() } else { format!("<{}>", parts.join(", ")) }
}

fn join(values: &Value, between: &str, write: impl Fn(&Value) -> Result<String>) -> Result<String> {
    Ok(list(values)?.iter().map(write).collect::<Result<Vec<_>>>()?.join(between))
}

/// Returns the name and the content of an enum's variant. The content of a unit variant is null.
pub(super) fn tagged(value: &Value) -> Result<(&str, &Value)> {
    let with_content = || value.as_object()?.iter().next().map(|(tag, inner)| (&**tag, inner));
    let variant = value.as_str().map(|tag| (tag, &Value::Null)).or_else(with_content);
    variant.with_context(|| format!("expected a variant, found {value}"))
}

pub(super) fn list(value: &Value) -> Result<&[Value]> {
    value.as_array().map(Vec::as_slice).with_context(|| format!("expected a list, found {value}"))
}

pub(super) fn text(value: &Value) -> Result<&str> {
    value.as_str().with_context(|| format!("expected a string, found {value}"))
}
