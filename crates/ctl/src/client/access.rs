//! Derives addresses, certificates and credentials from the flags.

use std::cell::OnceCell;
use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use client::{Channel, Credentials, Endpoint};
use http::Uri;
use settings::{CertificateFiles, Url};
use tls::{CallerTls, Pem, Tool};

use crate::flags::Calling;
use crate::password;

const DEFAULT_ENDPOINT: &str = "127.0.0.1:2379";

/// Members that the calling program has made reachable, and how to be let in.
#[derive(Clone, Default)]
pub struct Preset {
    /// The members, in the order in which they are tried.
    pub endpoints: Vec<Forwarded>,
    /// Certificates, if the members use TLS. The user's flags replace them.
    pub tls: Option<Pem>,
    /// Token to send, unless the user gives credentials.
    pub token: Option<String>,
    /// Name and password of a user, instead of a token.
    pub login: Option<(String, String)>,
    /// Texts in errors and their replacements, where the caller's users have other commands.
    pub wording: Vec<(String, String)>,
}

/// A local address that leads to a member.
#[derive(Clone, Debug)]
pub struct Forwarded {
    /// The address to connect to.
    pub address: SocketAddr,
    /// The name that the member's certificate must have. Output shows it as the endpoint.
    pub server_name: String,
}

impl Preset {
    /// Connects to one member, with the token. Returns the channel, and the origin of its requests.
    ///
    /// # Errors
    ///
    /// If the member cannot be reached, or the certificates cannot be used.
    pub async fn connect(&self, member: &Forwarded) -> Result<(Channel, Uri)> {
        let (endpoint, tls) = self.access(member)?;
        let (channel, origin) =
            Channel::open(&endpoint, Some(member.address), tls.as_ref()).await?;
        let credentials = self.token.clone().map_or(Credentials::None, Credentials::Token);
        Ok((channel.calling_as(&origin, &credentials).await?, origin))
    }

    /// Reads a page of one member.
    ///
    /// # Errors
    ///
    /// As for [`Preset::connect`].
    pub async fn page(&self, member: &Forwarded, path: &str) -> Result<String> {
        let (endpoint, tls) = self.access(member)?;
        endpoint.page(Some(member.address), tls.as_ref(), path).await
    }

    fn access(&self, member: &Forwarded) -> Result<(Endpoint, Option<CallerTls>)> {
        let tls = self.tls.clone().map(|pem| CallerTls::of_tool_with(Tool::default(), Some(pem)));
        let tls = tls.transpose()?;
        Ok((member.endpoint(if tls.is_some() { "https" } else { "http" })?, tls))
    }
}

impl Forwarded {
    fn endpoint(&self, scheme: &str) -> Result<Endpoint> {
        let Forwarded { address, server_name } = self;
        let url = Url::parse(&format!("{scheme}://{server_name}:{}", address.port()))
            .with_context(|| format!("`{server_name}` is not a valid host name"))?;
        Ok(Endpoint { text: server_name.clone(), url })
    }
}

/// A member to call.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) endpoint: Endpoint,
    pub(super) forwarded: Option<SocketAddr>,
}

/// What all connections of a command share.
pub(super) struct Access {
    pub(super) flags: Calling,
    preset: Option<Preset>,
    pub(super) targets: Vec<Target>,
    pub(super) tls: Option<CallerTls>,
    /// Found at the first connection, after the command has read its input.
    credentials: OnceCell<Credentials>,
}

impl Access {
    pub(super) fn new(flags: Calling, preset: Option<Preset>) -> Result<Access> {
        let targets = match &preset {
            Some(preset) => forwarded_targets(&flags, preset)?,
            None => given_targets(&flags)?,
        };
        ensure!(!targets.is_empty(), "--endpoints is empty: give the client URL of a member");
        let has_tls = targets.iter().any(|target| target.endpoint.url.scheme().is_tls());
        let pem = preset.as_ref().and_then(|preset| preset.tls.clone());
        let tls = has_tls.then(|| tls(&flags, pem)).transpose()?;
        Ok(Access { flags, preset, targets, tls, credentials: OnceCell::new() })
    }

    /// Returns whether nobody has said where the members are.
    pub(super) fn is_default(&self) -> bool {
        self.flags.endpoints.is_none() && self.preset.is_none()
    }

    /// Returns what proves who calls. Asks for a missing password, once.
    pub(super) fn credentials(&self) -> Result<&Credentials> {
        if let Some(credentials) = self.credentials.get() {
            return Ok(credentials);
        }
        let token = self.preset.as_ref().and_then(|preset| preset.token.clone());
        let found = credentials(&self.flags, token, || password::ask("Password: "))?;
        let login = self.preset.as_ref().and_then(|preset| preset.login.clone());
        let found = match login.filter(|_| matches!(found, Credentials::None)) {
            Some((name, password)) => Credentials::User { name, password },
            None => found,
        };
        Ok(self.credentials.get_or_init(|| found))
    }

    /// Returns how to reach a member with these client URLs.
    pub(super) fn target_for(&self, urls: &[String]) -> Result<Target> {
        ensure!(!urls.is_empty(), "the member has not started yet");
        let parsed = urls.iter().filter_map(|text| Some((text, Url::parse(text).ok()?)));
        if self.preset.is_some() {
            let leads_to = |target: &&Target| {
                parsed.clone().any(|(_, url)| is_same_host(url.host(), &target.endpoint.text))
            };
            return self.targets.iter().find(leads_to).cloned().context("not forwarded");
        }
        let has_tls = self.tls.is_some();
        // A password that was meant for TLS must not travel without it.
        let (text, url) = { parsed }.find(|(_, url)| url.scheme().is_tls() == has_tls).context(
            "its client URLs and --endpoints differ in their use of TLS: add the member to \
             --endpoints",
        )?;
        Ok(Target { endpoint: Endpoint { text: text.clone(), url }, forwarded: None })
    }
}

/// Returns whether `host` is `name`, possibly with more domains.
fn is_same_host(host: &str, name: &str) -> bool {
    host.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

fn forwarded_targets(flags: &Calling, preset: &Preset) -> Result<Vec<Target>> {
    ensure!(flags.endpoints.is_none(), "the members are already chosen: leave out --endpoints");
    let scheme = if preset.tls.is_some() || wants_tls(flags) { "https" } else { "http" };
    let target = |member: &Forwarded| {
        Ok(Target { endpoint: member.endpoint(scheme)?, forwarded: Some(member.address) })
    };
    preset.endpoints.iter().map(target).collect()
}

/// Reads `--endpoints`. Addresses without a scheme use TLS if there are flags for TLS.
fn given_targets(flags: &Calling) -> Result<Vec<Target>> {
    ensure!(
        flags.discovery_srv.is_none() || flags.endpoints.is_some(),
        "--discovery-srv is not supported: give --endpoints"
    );
    let scheme = if wants_tls(flags) { "https" } else { "http" };
    let texts = flags.endpoints.clone().unwrap_or_else(|| vec![DEFAULT_ENDPOINT.to_owned()]);
    let target = |text: &str| {
        let host = if text.starts_with(':') { "127.0.0.1" } else { "" };
        let full = match text.contains("://") {
            true => text.to_owned(),
            false => format!("{scheme}://{host}{text}"),
        };
        let url = Url::parse(full.trim_end_matches('/'))
            .with_context(|| format!("invalid URL `{text}` in --endpoints"))?;
        Ok(Target { endpoint: Endpoint { text: text.to_owned(), url }, forwarded: None })
    };
    texts.iter().map(|text| text.trim()).filter(|text| !text.is_empty()).map(target).collect()
}

fn wants_tls(flags: &Calling) -> bool {
    [&flags.cacert, &flags.cert, &flags.key_file].iter().any(|path| path.is_some())
        || flags.insecure_skip_tls_verify
        || flags.insecure_transport == Some(false)
}

fn tls(flags: &Calling, pem: Option<Pem>) -> Result<CallerTls> {
    let identity = match (flags.cert.clone(), flags.key_file.clone()) {
        (None, None) => None,
        (Some(certificate), Some(key)) => Some(CertificateFiles { certificate, key }),
        (Some(_), None) => bail!("--cert needs --key: give both or neither"),
        (None, Some(_)) => bail!("--key needs --cert: give both or neither"),
    };
    let (trusted_ca, is_unverified) = (flags.cacert.clone(), flags.insecure_skip_tls_verify);
    Ok(CallerTls::of_tool_with(Tool { identity, trusted_ca, is_unverified }, pem)?)
}

fn credentials(
    flags: &Calling,
    preset: Option<String>,
    ask: impl FnOnce() -> Result<Option<String>>,
) -> Result<Credentials> {
    let given = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    if let Some(path) = &flags.operator_token_file {
        let token = settings::secret::read(path)
            .with_context(|| format!("--operator-token-file {} cannot be read", path.display()))?;
        return Ok(Credentials::Token(token.trim().to_owned()));
    }
    if let Some(token) = given(&flags.auth_jwt_token) {
        return Ok(Credentials::Token(token));
    }
    let Some(user) = given(&flags.user) else {
        return Ok(preset
            .filter(|_| flags.cert.is_none())
            .map_or(Credentials::None, Credentials::Token));
    };
    let (name, password) = match (user.split_once(':'), given(&flags.password)) {
        (Some((name, password)), _) => (name.to_owned(), password.to_owned()),
        (None, Some(password)) => (user, password),
        (None, None) => {
            let password = ask()?.with_context(|| format!("--user {user} needs --password"))?;
            (user, password)
        }
    };
    Ok(Credentials::User { name, password })
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};

    use super::*;

    fn flags(line: &str) -> Calling {
        let command = Calling::augment_args(Command::new("").no_binary_name(true));
        Calling::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap()
    }

    fn urls(line: &str) -> Vec<String> {
        let targets = given_targets(&flags(line)).unwrap();
        targets.iter().map(|target| target.endpoint.url.to_string()).collect()
    }

    #[test]
    fn endpoints_without_scheme_use_tls_if_there_are_tls_flags() {
        assert_eq!(urls(""), ["http://127.0.0.1:2379"]);
        assert_eq!(urls("--endpoints :1"), ["http://127.0.0.1:1"]);
        assert_eq!(urls("--cacert ca --endpoints=a:1,http://b:2/"), ["https://a:1", "http://b:2"]);
        assert_eq!(urls("--insecure-transport=false --endpoints a:1"), ["https://a:1"]);
        let error = Access::new(flags("--endpoints="), None).err().unwrap();
        assert!(error.to_string().contains("is empty"), "{error}");
    }

    #[test]
    fn flags_replace_the_token_of_a_preset() {
        let found = |line: &str, typed: Option<&str>| match credentials(
            &flags(line),
            Some("preset".into()),
            || Ok(typed.map(Into::into)),
        ) {
            Ok(Credentials::User { name, password }) => format!("{name} {password}"),
            Ok(Credentials::Token(token)) => token,
            Ok(Credentials::None) => String::new(),
            Err(error) => error.to_string(),
        };
        assert_eq!(found("", None), "preset");
        assert_eq!(found("--cert own", None), "");
        assert_eq!(found("--user=root:a:b", None), "root a:b");
        assert_eq!(found("--user=root --password=a:b", None), "root a:b");
        assert_eq!(found("--user=root", Some("typed")), "root typed");
        assert_eq!(found("--user=root", None), "--user root needs --password");
        assert!(found("--operator-token-file=/no/file", None).contains("/no/file cannot be read"));
    }

    #[test]
    fn members_that_are_found_are_called_only_as_safely_as_the_given_ones() {
        let access =
            Access::new(flags("--insecure-skip-tls-verify --endpoints a:1"), None).unwrap();
        let urls = ["http://b:1".to_owned(), "https://b:2".to_owned()];
        assert_eq!(access.target_for(&urls).unwrap().endpoint.text, "https://b:2");
        assert!(access.target_for(&urls[..1]).is_err());

        let forwarded =
            Forwarded { address: ([127, 0, 0, 1], 9).into(), server_name: "m-1".into() };
        let preset = Preset { endpoints: vec![forwarded], ..Preset::default() };
        let access = Access::new(flags(""), Some(preset)).unwrap();
        assert!(access.target_for(&["http://m-1.ns:2379".into()]).unwrap().forwarded.is_some());
        assert!(access.target_for(&["http://m-10.ns:2379".into()]).is_err());
    }
}
