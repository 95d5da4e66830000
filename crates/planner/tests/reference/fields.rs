//! Describes the fields, columns and rules of a CustomResourceDefinition.

use std::fmt::Write as _;

use serde_json::Value;

/// Returns the page about a kind.
pub(super) fn page(definition: &Value) -> String {
    let version = &definition["spec"]["versions"][0];
    let root = &version["schema"]["openAPIV3Schema"];
    let names = &definition["spec"]["names"];
    let (kind, singular) = (plain(&names["kind"]), plain(&names["singular"]));
    let api = format!("{}/{}", plain(&definition["spec"]["group"]), plain(&version["name"]));
    let mut text = format!(
        "# {kind}\n\n{}\n\nThe API version is `{api}`. `kubectl explain {singular}.spec` shows the \
         same texts. Conditions and events have [their own page](conditions.md).\n",
        meaning(root)
    );

    text.push_str("\n## Specification\n\n| field below `spec` | values | default | meaning |\n");
    text.push_str("| --- | --- | --- | --- |\n");
    for field in fields(&root["properties"]["spec"], "") {
        let Field { path, schema, .. } = &field;
        let (values, default, meaning) = (values(schema), default(&field), meaning(schema));
        writeln!(text, "| `{path}` | {values} | {default} | {meaning} |").unwrap();
    }

    text.push_str("\n## Rules\n\nThe API server refuses an object that breaks a rule, with this ");
    text.push_str("message.\n\n| field | message |\n| --- | --- |\n");
    let root_field = Field { path: String::new(), schema: root, is_required: true };
    for Field { path, schema, .. } in std::iter::once(root_field).chain(fields(root, "")) {
        for rule in schema["x-kubernetes-validations"].as_array().into_iter().flatten() {
            // Rules at the root are about the name, unless they point to a field.
            let own = if path.is_empty() { "metadata.name" } else { &path };
            let path = rule["fieldPath"].as_str().map_or(own, |path| &path[1..]);
            writeln!(text, "| `{path}` | {} |", cell(&rule["message"])).unwrap();
        }
    }

    text.push_str("\n## Status\n\n| field below `status` | type | meaning |\n");
    text.push_str("| --- | --- | --- |\n");
    for Field { path, schema, .. } in fields(&root["properties"]["status"], "") {
        writeln!(text, "| `{path}` | {} | {} |", type_of(schema), meaning(schema)).unwrap();
    }

    text.push_str("\n## Columns of `kubectl get`\n\n| column | shown | value |\n");
    text.push_str("| --- | --- | --- |\n");
    for column in version["additionalPrinterColumns"].as_array().unwrap() {
        let (name, path) = (plain(&column["name"]).to_uppercase(), plain(&column["jsonPath"]));
        let shown = if column["priority"].is_null() { "always" } else { "with `-o wide`" };
        writeln!(text, "| {name} | {shown} | `{path}` |").unwrap();
    }
    text
}

struct Field<'a> {
    path: String,
    schema: &'a Value,
    /// Whether the object that contains the field must set it.
    is_required: bool,
}

/// Returns all fields below a schema, each before those that it contains.
fn fields<'a>(schema: &'a Value, prefix: &str) -> Vec<Field<'a>> {
    let mut all = Vec::new();
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let is_required = schema["required"]
            .as_array()
            .is_some_and(|names| names.iter().any(|required| required == name));
        all.push(Field { path: format!("{prefix}{name}"), schema: field, is_required });
        let (inner, list) =
            if field["type"] == "array" { (&field["items"], "[]") } else { (field, "") };
        if has_own_fields(inner) {
            all.extend(fields(inner, &format!("{prefix}{name}{list}.")));
        }
    }
    all
}

/// Returns whether an object has fields that are described here, unlike Kubernetes' own types.
fn has_own_fields(schema: &Value) -> bool {
    let mut fields = schema["properties"].as_object().into_iter().flatten();
    fields.any(|(_, field)| field["description"].is_string())
}

fn default(field: &Field<'_>) -> String {
    let default = &field.schema["default"];
    if field.is_required {
        "required".to_owned()
    } else if default.is_null() || has_own_fields(field.schema) {
        String::new()
    } else {
        format!("`{}`", plain(default))
    }
}

/// Describes the values that a field of the specification takes.
fn values(schema: &Value) -> String {
    if let Some(values) = schema["enum"].as_array() {
        let values = values.iter().map(|value| format!("`{}`", plain(value)));
        return values.collect::<Vec<String>>().join(", ");
    }
    if let (Some(min), Some(max)) = (schema["minimum"].as_f64(), schema["maximum"].as_f64()) {
        return format!("{min} to {max}");
    }
    let kind = type_of(schema);
    let limits = [("maxLength", "characters"), ("maxItems", "items"), ("maxProperties", "entries")];
    let limit = limits.into_iter().find_map(|(key, unit)| Some((schema[key].as_u64()?, unit)));
    limit.map_or_else(|| kind.to_owned(), |(max, unit)| format!("{kind}, up to {max} {unit}"))
}

fn type_of(schema: &Value) -> &str {
    match schema["type"].as_str() {
        Some("array") => "list",
        Some("string") if schema["format"] == "date-time" => "time",
        Some("object") if schema["additionalProperties"].is_object() => "map",
        Some(name) => name,
        None => "quantity",
    }
}

fn meaning(schema: &Value) -> String {
    let text = &schema["description"];
    if text.is_null() { "As in the specification of a pod.".to_owned() } else { cell(text) }
}

/// Returns a text as the cell of a table.
fn cell(text: &Value) -> String {
    plain(text).replace('|', "\\|")
}

/// Returns a value without quotes.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
