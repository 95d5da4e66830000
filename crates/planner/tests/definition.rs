//! Compares the generated CustomResourceDefinition with the files in the repository.

use std::path::Path;

use planner::crd::{DEFINITION_DIRECTORIES, definition, definition_yaml, definitions};

/// Maximum size of the annotation in which `kubectl apply` stores an object, in bytes.
const BYTES_MAX: usize = 256 * 1024;

#[test]
fn definitions_that_are_checked_in_are_the_one_of_the_types() {
    for (definition, directory) in definitions()
        .iter()
        .flat_map(|one| DEFINITION_DIRECTORIES.map(|directory| (one, directory)))
    {
        let made = definition_yaml(definition);
        let name = definition["metadata"]["name"].as_str().unwrap();
        let file = format!("{directory}/{name}.yaml");
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(&file);
        if std::env::var("UPDATE_GOLDENFILES").is_ok_and(|value| value == "1") {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(&path, &made).unwrap();
        }
        let found = std::fs::read_to_string(&path).unwrap_or_default();
        assert!(
            found == made,
            "{file} is not what the types in crd.rs make: run UPDATE_GOLDENFILES=1 cargo test -p \
             planner, and read the difference"
        );
    }
}

#[test]
fn definition_in_yaml_reads_as_it_was() {
    for made in definitions() {
        let read: serde_json::Value = serde_yaml::from_str(&definition_yaml(&made)).unwrap();
        assert_eq!(read, made);
    }
}

#[test]
fn definition_fits_into_an_annotation() {
    let bytes = definition().to_string().len();
    assert!(bytes < BYTES_MAX, "the definition has {bytes} bytes, and may have {BYTES_MAX}");
}

#[test]
fn empty_specification_makes_a_cluster_of_three() {
    let spec: planner::crd::RaftClusterSpec = serde_yaml::from_str("{}").unwrap();
    assert_eq!(spec, planner::crd::RaftClusterSpec::default());
    assert_eq!(spec.replicas, 3);
    assert!(spec.tls.client.auto.is_some() && spec.tls.peer.auto.is_some(), "{:?}", spec.tls);
}

#[test]
fn certificates_come_from_the_operator_unless_another_source_is_given() {
    let source = |text: &str| {
        let spec: planner::crd::RaftClusterSpec = serde_yaml::from_str(text).unwrap();
        spec.tls.client
    };
    assert_eq!(source("tls: {client: {}}"), planner::crd::TlsSource::default());
    assert_eq!(source("tls: {client: {auto: {}}}"), planner::crd::TlsSource::default());
    let own = source("tls: {client: {secretRef: {name: demo-tls}}}");
    assert!(own.auto.is_none() && own.secret_ref.is_some(), "{own:?}");
}
