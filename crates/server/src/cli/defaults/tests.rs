//! Tests that settings never direct a command to the wrong cluster, directory or object store.

use super::*;

/// Completes a command line, with `HOLDFAST_SETTINGS` naming a file of these settings.
fn complete(settings: &str, variables: &[(&str, &str)], words: &str) -> Result<Line> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, settings)?;
    let mut environment = Environment::from([("HOLDFAST_SETTINGS".into(), file.path().into())]);
    environment.extend(variables.iter().map(|&(name, value)| (name.into(), value.into())));
    let words = Vec::from_iter(words.split(' ').map(OsString::from));
    Line::new(&crate::cli::command(), &words, &environment)
}

#[test]
fn incomplete_settings_do_not_fall_back_to_defaults() {
    for (words, refusal) in [
        ("del a", "have no endpoints"),
        ("del a --settings=", "--settings is empty"),
        ("snapshot restore file", "describe no member"),
    ] {
        let error = complete("ETCDCTL_USER=app", &[], words).err().expect(words).to_string();
        assert!(error.contains(refusal), "{words}: {error}");
    }
}

#[test]
fn restore_into_another_directory_does_not_use_the_members_log() {
    let uses_log = |variables: &[(&str, &str)], words| {
        let settings = "HOLDFAST_NAME=m\nHOLDFAST_DATA_DIR=/data\nHOLDFAST_WAL_DIR=/log";
        complete(settings, variables, words).unwrap().environment.contains_key("ETCDCTL_WAL_DIR")
    };
    assert!(uses_log(&[], "snapshot restore file"));
    assert!(!uses_log(&[], "snapshot restore file --data-dir trial"));
    assert!(uses_log(&[("ETCDCTL_DATA_DIR", "/data")], "snapshot restore file"));
    assert!(!uses_log(&[("ETCDCTL_DATA_DIR", "trial")], "snapshot restore file"));
}

#[test]
fn another_repository_gets_the_encryption_key_but_not_the_credentials() {
    let settings = "HOLDFAST_BACKUP_URL=s3://own\nHOLDFAST_BACKUP_CREDENTIALS=credentials\n\
                    HOLDFAST_BACKUP_ENCRYPTION_KEY_FILE=key";
    for (url, is_own) in [("s3://own", true), ("s3://other", false)] {
        let line = complete(settings, &[], &format!("backup verify {url}")).unwrap();
        assert!(line.has("backup-encryption-key-file"), "{url}");
        assert_eq!(line.has("backup-credentials"), is_own, "{url}");
    }
}
