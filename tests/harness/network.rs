//! A network of namespaces, one for each member. Links can be cut in one or both directions.
//!
//! ```text
//!  this process ── bridge 10.125.n.254 ─┬─ veth ─ namespace of member 0, 10.125.n.1
//!                                       ├─ veth ─ namespace of member 1, 10.125.n.2
//!                                       └─ …
//! ```
//!
//! A link is cut by giving the sender a wrong hardware address for the receiver. Packets are then
//! lost silently, as on a broken link, and other links are not affected.
//!
//! Members can have names instead of addresses. Each namespace has its own `/etc/hosts`, which `ip
//! netns exec` mounts from `/etc/netns`. Names can be removed from it while a member is running.

use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::programs;

/// A hardware address that does not exist.
const NOWHERE: &str = "02:00:00:00:de:ad";
/// Maximum number of networks at a time.
const NETWORKS_MAX: u8 = 100;

/// Namespaces that are connected by a bridge. They are deleted on drop.
#[derive(Debug)]
pub struct Network {
    number: u8,
    members: usize,
}

impl Network {
    /// Checks whether networks can be created here.
    ///
    /// # Errors
    ///
    /// If not, with the reason.
    pub fn check() -> Result<()> {
        programs::on_path("ip")?;
        ensure!(
            rustix::process::geteuid().is_root(),
            "network namespaces need root; run this test as root"
        );
        Ok(())
    }

    /// Creates a network for `members` members.
    ///
    /// # Errors
    ///
    /// If that is not permitted here, or fails.
    pub fn new(members: usize) -> Result<Network> {
        Self::check()?;
        let first = u8::try_from(std::process::id() % 90).expect("below 90");
        for next in 0..NETWORKS_MAX {
            let number = (first + next) % NETWORKS_MAX;
            // The name of the bridge reserves the number.
            if ip(&format!("link add hfb{number} type bridge")).is_ok() {
                let network = Network { number, members };
                network.set_up()?;
                return Ok(network);
            }
        }
        bail!("{NETWORKS_MAX} networks hfb0 and up exist; delete what earlier runs left behind")
    }

    fn set_up(&self) -> Result<()> {
        let bridge = format!("hfb{}", self.number);
        ip(&format!("addr add {}/24 dev {bridge}", self.host(254)))?;
        ip(&format!("link set {bridge} up"))?;
        for member in 0..self.members {
            let (namespace, veth) = (self.namespace(member), self.veth(member));
            ip(&format!("netns add {namespace}"))?;
            ip(&format!("link add {veth} type veth peer name eth0 netns {namespace}"))?;
            ip(&format!("link set {veth} master {bridge} up"))?;
            let address = self.address(member);
            ip(&format!("-n {namespace} addr add {address}/24 dev eth0"))?;
            ip(&format!("-n {namespace} link set eth0 up"))?;
            ip(&format!("-n {namespace} link set lo up"))?;
            fs::create_dir_all(self.settings(member)).context("cannot write to /etc/netns")?;
            // No server listens there, so that a name that is not in the file fails immediately.
            fs::write(self.settings(member).join("resolv.conf"), "nameserver 127.0.0.1\n")?;
            self.resolve(member, &[])?;
        }
        Ok(())
    }

    /// Returns the directory with the files that replace those in `/etc` for a member.
    fn settings(&self, member: usize) -> PathBuf {
        PathBuf::from("/etc/netns").join(self.namespace(member))
    }

    /// Returns the name of a member.
    #[must_use]
    pub fn name(member: usize) -> String {
        format!("m{member}.test")
    }

    /// Makes a member resolve only these names, each to the given addresses.
    ///
    /// # Errors
    ///
    /// If the file cannot be written.
    pub fn resolve(&self, member: usize, names: &[(String, Vec<IpAddr>)]) -> Result<()> {
        let mut hosts = "127.0.0.1 localhost\n".to_owned();
        for (name, addresses) in names {
            for address in addresses {
                hosts.push_str(&format!("{address} {name}\n"));
            }
        }
        let path = self.settings(member).join("hosts");
        fs::write(&path, hosts).with_context(|| format!("cannot write {}", path.display()))
    }

    /// Returns the name of a member's namespace.
    #[must_use]
    pub fn namespace(&self, member: usize) -> String {
        format!("hfn{}-{member}", self.number)
    }

    /// Returns the address of a member.
    #[must_use]
    pub fn address(&self, member: usize) -> IpAddr {
        IpAddr::V4(self.host(u8::try_from(member + 1).expect("clusters are small")))
    }

    /// Loses everything that `from` sends to `to` from now on.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
    pub fn cut_one_way(&self, from: usize, to: usize) -> Result<()> {
        let (namespace, address) = (self.namespace(from), self.address(to));
        ip(&format!(
            "-n {namespace} neigh replace {address} lladdr {NOWHERE} dev eth0 nud permanent"
        ))
    }

    /// Cuts all links between two groups of members, in both directions.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
    pub fn cut(&self, one: &[usize], other: &[usize]) -> Result<()> {
        for a in one {
            for b in other {
                self.cut_one_way(*a, *b)?;
                self.cut_one_way(*b, *a)?;
            }
        }
        Ok(())
    }

    /// Limits what a member sends, in megabits a second.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
    pub fn limit_rate(&self, member: usize, megabits: u32) -> Result<()> {
        let (namespace, tc) = (self.namespace(member), programs::on_path("tc")?);
        let filter = format!("tbf rate {megabits}mbit burst 16k limit 2m");
        ip(&format!("netns exec {namespace} {} qdisc add dev eth0 root {filter}", tc.display()))
    }

    /// Repairs all links.
    ///
    /// # Errors
    ///
    /// If the kernel refuses.
    pub fn heal(&self) -> Result<()> {
        for member in 0..self.members {
            ip(&format!("-n {} neigh flush dev eth0 nud permanent", self.namespace(member)))?;
        }
        Ok(())
    }

    fn host(&self, host: u8) -> Ipv4Addr {
        Ipv4Addr::new(10, 125, 100 + self.number, host)
    }

    fn veth(&self, member: usize) -> String {
        format!("hfv{}-{member}", self.number)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for member in 0..self.members {
            // Some of these may not exist if the creation failed.
            let _ = ip(&format!("netns del {}", self.namespace(member)));
            let _ = ip(&format!("link del {}", self.veth(member)));
            let _ = fs::remove_dir_all(self.settings(member));
        }
        let _ = ip(&format!("link del hfb{}", self.number));
    }
}

/// Runs `ip`. The arguments must not contain spaces.
fn ip(words: &str) -> Result<()> {
    let program = programs::on_path("ip")?;
    let output = Command::new(program)
        .args(words.split(' '))
        .output()
        .with_context(|| format!("cannot run ip {words}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "ip {words} failed: {}", said.trim());
    Ok(())
}
