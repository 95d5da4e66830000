//! Object stores on this machine.

use std::ffi::OsString;
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use certificates::Request;
use tempfile::TempDir;
use tests::address::Loopback;
use tests::process::Process;
use tests::{programs, wait};

use super::way::Way;

const PORT: u16 = 9000;

/// Time limit for a store to start.
const START_MAX: Duration = Duration::from_secs(90);

/// The public account of azurite, and its key.
const AZURE_ACCOUNT: &str = "devstoreaccount1";
const AZURE_KEY: &str =
    "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";

/// Creates a container, which needs a signature.
const CREATE_CONTAINER: &str = r#"
import base64, email.utils, hashlib, hmac, sys, urllib.request
endpoint, account, key = sys.argv[1:]
date, version = email.utils.formatdate(usegmt=True), "2021-08-06"
signed = "PUT" + "\n" * 12 + f"x-ms-date:{date}\nx-ms-version:{version}\n"
signed += f"/{account}/{account}/backups\nrestype:container"
digest = hmac.new(base64.b64decode(key), signed.encode(), hashlib.sha256).digest()
headers = {"x-ms-date": date, "x-ms-version": version,
           "Authorization": f"SharedKey {account}:{base64.b64encode(digest).decode()}"}
url = f"{endpoint}/backups?restype=container"
urllib.request.urlopen(urllib.request.Request(url, method="PUT", headers=headers))
"#;

/// The protocol of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    S3,
    Google,
    Azure,
}

/// A store with the bucket `backups`. It ends, and its data is deleted, on drop.
pub(super) struct Store {
    protocol: Protocol,
    process: Option<Process>,
    program: PathBuf,
    is_tls: bool,
    address: SocketAddr,
    /// Where the store is reached.
    way: SocketAddr,
    directory: TempDir,
    claim: Loopback,
}

impl Store {
    /// Returns the program for a protocol.
    pub(super) fn program(protocol: Protocol) -> Result<PathBuf> {
        match protocol {
            Protocol::S3 => programs::versitygw(),
            Protocol::Google => programs::gcs(),
            Protocol::Azure => programs::azurite(),
        }
    }

    /// Prepares a store without starting it.
    pub(super) fn new(protocol: Protocol) -> Result<Store> {
        let claim = Loopback::claim()?;
        let directory = tempfile::tempdir()?;
        fs::create_dir_all(directory.path().join("data/backups"))?;
        fs::create_dir(directory.path().join("credentials"))?;
        let [address, way] = [0, 1].map(|number| SocketAddr::new(claim.member(number), PORT));
        let program = Store::program(protocol)?;
        let is_tls = protocol == Protocol::S3;
        let process = None;
        let store =
            Store { protocol, process, program, is_tls, address, way: address, directory, claim };
        match protocol {
            Protocol::S3 => {
                store.set("AWS_ACCESS_KEY_ID", "tests")?;
                store.set("AWS_SECRET_ACCESS_KEY", "secret")?;
                let hosts = [address, way].map(|address| address.ip().to_string());
                Request::server(hosts).self_signed()?.write(store.directory.path(), "tls")?;
            }
            Protocol::Google => store.set(
                "GOOGLE_SERVICE_ACCOUNT_KEY",
                r#"{"disable_oauth":true,"client_email":"","private_key":"","private_key_id":""}"#,
            )?,
            Protocol::Azure => store.set("AZURE_STORAGE_ACCOUNT_KEY", AZURE_KEY)?,
        }
        Ok(store)
    }

    /// Lets the store do without TLS.
    pub(super) fn without_tls(mut self) -> Store {
        self.is_tls = false;
        self
    }

    /// Starts the store and waits until it answers.
    pub(super) fn start(&mut self) -> Result<()> {
        let (ip, port) = (self.address.ip().to_string(), PORT.to_string());
        let (certificate, key) = (self.file("tls.crt"), self.file("tls.key"));
        let data = self.file("data");
        let args: Vec<OsString> = match self.protocol {
            Protocol::S3 => {
                let mut args = ["--access", "tests", "--secret", "secret", "--port"]
                    .map(OsString::from)
                    .to_vec();
                args.push(self.address.to_string().into());
                if self.is_tls {
                    args.extend(["--cert".into(), certificate.into(), "--key".into(), key.into()]);
                }
                // Object Lock needs versions.
                let versions = self.file("versions");
                fs::create_dir_all(&versions)?;
                args.extend([
                    "posix".into(),
                    "--versioning-dir".into(),
                    versions.into(),
                    data.into(),
                ]);
                args
            }
            Protocol::Google => vec![self.address.to_string().into(), "backups".into()],
            Protocol::Azure => {
                let words =
                    ["--inMemoryPersistence", "--skipApiVersionCheck", "--disableTelemetry"];
                let mut args = words.map(OsString::from).to_vec();
                args.extend(["--blobHost", &ip, "--blobPort", &port].map(OsString::from));
                args
            }
        };
        self.process = Some(Process::start(&self.program, &args, &[], &self.file("log"))?);
        wait::until("the object store", START_MAX, || TcpStream::connect(self.address).ok())?;
        if self.protocol == Protocol::Azure {
            let created = Command::new("/usr/bin/python3")
                .args(["-c", CREATE_CONTAINER, &self.endpoint(), AZURE_ACCOUNT, AZURE_KEY])
                .status();
            ensure!(created.context("cannot run python3")?.success(), "cannot create a container");
        }
        Ok(())
    }

    /// Returns a free address for which the certificate of the store is valid too.
    pub(super) fn second_address(&self) -> SocketAddr {
        SocketAddr::new(self.address.ip(), PORT + 1)
    }

    /// Sets a file with credentials.
    pub(super) fn set(&self, name: &str, value: &str) -> Result<()> {
        Ok(fs::write(self.file("credentials").join(name), value)?)
    }

    /// Returns the path of a file of the store.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Opens a way to the store, on which servers and commands reach it from now on.
    pub(super) async fn open_way(&mut self) -> Result<Way> {
        self.way.set_ip(self.claim.member(1));
        Way::open(self.way, self.address).await
    }

    /// Returns the URL of a path in the bucket.
    pub(super) fn url(&self, path: &str) -> String {
        match self.protocol {
            Protocol::S3 => format!("s3://backups/{path}"),
            Protocol::Google => format!("gs://backups/{path}"),
            Protocol::Azure => format!("az://{AZURE_ACCOUNT}/backups/{path}"),
        }
    }

    pub(super) fn endpoint(&self) -> String {
        match self.protocol {
            Protocol::S3 if self.is_tls => format!("https://{}", self.way),
            Protocol::S3 | Protocol::Google => format!("http://{}", self.way),
            Protocol::Azure => format!("http://{}/{AZURE_ACCOUNT}", self.way),
        }
    }

    /// Returns the flags with which servers and commands reach the store.
    pub(super) fn flags(&self) -> Vec<String> {
        let mut flags = vec![
            format!("--backup-endpoint={}", self.endpoint()),
            format!("--backup-credentials={}", self.file("credentials").display()),
        ];
        if self.is_tls {
            flags.push(format!("--backup-cacert={}", self.file("tls.crt").display()));
        }
        flags
    }
}
