//! Generates the tables of `docs/kubernetes.md` from the definition of `RaftCluster`.

use std::fmt::Write as _;
use std::path::Path;

use planner::crd::definition;

use serde_json::Value;

const PAGE: &str = "docs/kubernetes.md";
const BEGIN: &str = "<!-- generated from the definition of RaftCluster: begin -->";
const END: &str = "<!-- generated from the definition of RaftCluster: end -->";

#[test]
fn manual_has_every_field_of_the_definition() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(PAGE);
    let page = std::fs::read_to_string(&path).unwrap();
    let (before, rest) = page.split_once(BEGIN).expect("the page marks where the tables begin");
    let (_, after) = rest.split_once(END).expect("the page marks where the tables end");
    let made = format!("{before}{BEGIN}\n{}\n{END}{after}", tables(&definition()));
    if std::env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value == "1") {
        std::fs::write(&path, &made).unwrap();
        return;
    }
    assert!(
        page == made,
        "{PAGE} differs from the definition of RaftCluster: run UPDATE_GOLDENFILES=1 cargo test -p \
         planner, and read the difference"
    );
}

/// Returns the tables of all columns and fields.
fn tables(definition: &Value) -> String {
    let version = &definition["spec"]["versions"][0];
    let fields = &version["schema"]["openAPIV3Schema"]["properties"];
    let mut text =
        String::from("\n### Columns\n\n| column | shown | value |\n| --- | --- | --- |\n");
    for column in version["additionalPrinterColumns"].as_array().unwrap() {
        let (name, path) = (plain(&column["name"]), plain(&column["jsonPath"]));
        let shown = if column["priority"].is_null() { "always" } else { "with `-o wide`" };
        writeln!(text, "| {name} | {shown} | `{path}` |").unwrap();
    }
    text.push_str("\n### Fields of the specification\n\n");
    text.push_str(
        "| field below `spec` | values | default | meaning |\n| --- | --- | --- | --- |\n",
    );
    for (path, schema) in leaves(&fields["spec"], "") {
        let default = &schema["default"];
        let is_shown = !default.is_null() && !default.is_object();
        let default = if is_shown { format!("`{}`", plain(default)) } else { String::new() };
        let (values, meaning) = (values(schema), meaning(schema));
        writeln!(text, "| `{path}` | {values} | {default} | {meaning} |").unwrap();
    }
    text.push_str(
        "\n### Fields of the status\n\n| field below `status` | meaning |\n| --- | --- |\n",
    );
    for (path, schema) in leaves(&fields["status"], "") {
        writeln!(text, "| `{path}` | {} |", meaning(schema)).unwrap();
    }
    text
}

/// Returns all fields below a schema that have no documented fields themselves, with their paths.
fn leaves<'a>(schema: &'a Value, path: &str) -> Vec<(String, &'a Value)> {
    let Some(fields) = schema["properties"].as_object() else { return Vec::new() };
    let mut all = Vec::new();
    for (name, field) in fields {
        let is_list = field["type"] == "array";
        let inner = if is_list { &field["items"] } else { field };
        let path = format!("{path}{name}{}", if is_list { "[]" } else { "" });
        let below = leaves(inner, &format!("{path}."));
        // The fields of Kubernetes' own types are documented there.
        if below.iter().any(|(_, field)| field["description"].is_string()) {
            all.extend(below);
        } else {
            all.push((path, field));
        }
    }
    all
}

/// Describes the values that a field takes.
fn values(schema: &Value) -> String {
    if let Some(values) = schema["enum"].as_array() {
        let values: Vec<String> =
            values.iter().map(|value| format!("`{}`", plain(value))).collect();
        return values.join(", ");
    }
    match (schema["minimum"].as_f64(), schema["maximum"].as_f64()) {
        (Some(min), Some(max)) => format!("{min} to {max}"),
        (None | Some(_), None) | (None, Some(_)) => match schema["type"].as_str() {
            Some("array") => "list".to_owned(),
            Some(name) => name.to_owned(),
            None => "quantity".to_owned(),
        },
    }
}

/// Returns a field's description as the cell of a table.
fn meaning(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or("As in the specification of a pod.");
    text.replace('|', "\\|")
}

/// Returns a value without quotes.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
