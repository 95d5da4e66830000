//! Combines the kubeconfig with the flags that override it.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use kube::Config;
use kube::config::{KubeConfigOptions, Kubeconfig};
use x509_parser::pem::Pem;

use crate::flags::Connection;
use crate::text::quoted;

pub(super) async fn load(flags: &Connection) -> Result<Config> {
    let mut config = base(flags).await?;
    if let Some(path) = &flags.certificate_authority {
        config.root_cert = Some(authorities(path)?);
        config.root_cert_file = None;
    }
    config.accept_invalid_certs =
        flags.insecure_skip_tls_verify.unwrap_or(config.accept_invalid_certs);
    config.tls_server_name = flags.tls_server_name.clone().or(config.tls_server_name);
    let user = &mut config.auth_info;
    if let Some(token) = &flags.token {
        user.token = Some(token.clone().into());
        (user.token_file, user.exec, user.auth_provider, user.username) = (None, None, None, None);
    }
    if let Some(path) = &flags.client_certificate {
        (user.client_certificate, user.client_certificate_data) = (Some(path.clone()), None);
    }
    if let Some(path) = &flags.client_key {
        (user.client_key, user.client_key_data) = (Some(path.clone()), None);
    }
    user.impersonate = flags.as_user.clone().or(user.impersonate.take());
    user.impersonate_uid = flags.as_uid.clone().or(user.impersonate_uid.take());
    if !flags.as_group.is_empty() {
        user.impersonate_groups = Some(flags.as_group.clone());
    }
    Ok(config)
}

/// Reads the kubeconfig. Without one, `--server` or the pod's own account applies.
async fn base(flags: &Connection) -> Result<Config> {
    let server = flags.server.as_deref().map(|url| {
        let url = if url.contains("://") { url.to_owned() } else { format!("https://{url}") };
        url.parse().context("--server is not a URL")
    });
    let server = server.transpose()?;
    let is_chosen = [&flags.context, &flags.cluster, &flags.user].iter().any(|name| name.is_some());
    let Some(file) = kubeconfig(flags)? else {
        let config = server.map(Config::new).or_else(|| Config::incluster().ok());
        let config = config.filter(|_| !is_chosen);
        return config.context("there is no kubeconfig: set KUBECONFIG, or add --kubeconfig");
    };
    // The library would continue without credentials.
    if let Some(user) = &flags.user {
        let is_known = file.auth_infos.iter().any(|known| known.name == *user);
        ensure!(is_known, "the kubeconfig has no user {user}");
    }
    if let Some(context) = &flags.context {
        let is_known = file.contexts.iter().any(|known| known.name == *context);
        ensure!(is_known, "the kubeconfig has no context {context}");
    }
    if let Some(server) = server.clone().filter(|_| file.contexts.is_empty()) {
        return Ok(Config::new(server));
    }
    let options = KubeConfigOptions {
        context: flags.context.clone(),
        cluster: flags.cluster.clone(),
        user: flags.user.clone(),
    };
    let config = Config::from_custom_kubeconfig(file, &options).await;
    let mut config = config.context("cannot use the kubeconfig")?;
    config.cluster_url = server.unwrap_or(config.cluster_url);
    Ok(config)
}

/// Reads the kubeconfig. `None` if there is none.
pub(crate) fn kubeconfig(flags: &Connection) -> Result<Option<Kubeconfig>> {
    if let Some(path) = &flags.kubeconfig {
        return read(path).map(Some);
    }
    let list = std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty());
    let default =
        || std::env::home_dir().map(|home| home.join(".kube/config")).into_iter().collect();
    merged(list.map_or_else(default, |list| std::env::split_paths(&list).collect()))
}

/// Merges kubeconfigs. Like kubectl, and unlike the library, it skips those that do not exist.
fn merged(paths: Vec<PathBuf>) -> Result<Option<Kubeconfig>> {
    let mut merged: Option<Kubeconfig> = None;
    for path in paths.iter().filter(|path| path.exists()) {
        merged = Some(merged.unwrap_or_default().merge(read(path)?)?);
    }
    Ok(merged)
}

fn read(path: &Path) -> Result<Kubeconfig> {
    // The library's errors repeat their causes, and quote the path twice.
    Kubeconfig::read_from(path).map_err(|error| {
        let cause = anyhow::Error::from(error).root_cause().to_string();
        anyhow!("cannot read the kubeconfig {}: {cause}", path.display())
    })
}

/// Says which API server the flags lead to.
pub(crate) async fn destination(flags: &Connection) -> Option<String> {
    let server = base(flags).await.ok()?.cluster_url;
    let context = flags.context.clone().or_else(|| kubeconfig(flags).ok()??.current_context);
    let context = context.map(|context| format!(", the context {context}")).unwrap_or_default();
    Some(format!("the server is {server}{context}"))
}

fn authorities(path: &Path) -> Result<Vec<Vec<u8>>> {
    let failed = || format!("cannot read certificates from {}", path.display());
    let file = std::fs::read(path).with_context(failed)?;
    let all = Pem::iter_from_buffer(&file).map(|pem| pem.map(|pem| pem.contents));
    all.collect::<Result<Vec<_>, _>>().ok().filter(|all| !all.is_empty()).with_context(failed)
}

/// Returns the flags without which a suggested command would reach another Kubernetes.
pub(super) fn for_suggestions(flags: &Connection) -> String {
    let kubeconfig = flags.kubeconfig.as_ref().map(|path| path.display().to_string());
    let all = [
        ("kubeconfig", &kubeconfig),
        ("context", &flags.context),
        ("cluster", &flags.cluster),
        ("server", &flags.server),
    ];
    let given = all.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
    given.map(|(name, value)| format!(" --{name} {}", quoted(value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn errors_name_the_file_the_server_and_the_context() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config");
        let flags = Connection { kubeconfig: Some(path.clone()), ..Connection::default() };
        let error = kubeconfig(&flags).unwrap_err().to_string();
        let start = format!("cannot read the kubeconfig {}: No such", path.display());
        assert!(error.starts_with(&start), "{error}");
        let text = "{current-context: lab, contexts: [{name: lab, context: {cluster: c}}], \
                    clusters: [{name: c, cluster: {server: 'http://127.0.0.1:1'}}]}";
        std::fs::write(&path, text).unwrap();
        let found = destination(&flags).await.unwrap();
        assert_eq!(found, "the server is http://127.0.0.1:1/, the context lab");
    }

    #[test]
    fn missing_files_in_a_list_are_skipped_and_the_first_one_wins() {
        let directory = tempfile::tempdir().unwrap();
        let [missing, a, b] = ["missing", "a", "b"].map(|name| directory.path().join(name));
        std::fs::write(&a, "current-context: a").unwrap();
        std::fs::write(&b, "current-context: b").unwrap();
        let found = merged(vec![missing.clone(), a, b]).unwrap().unwrap();
        assert_eq!(found.current_context.as_deref(), Some("a"));
        assert!(merged(vec![missing]).unwrap().is_none());
    }
}
