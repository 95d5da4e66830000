//! Finds out whether this machine has a member, for a command that was given no endpoints.

use std::path::Path;

use settings::SettingsFile;

/// Says how to reach the member that is installed below `root`. Returns `None` if there is none.
pub(super) fn remedy(root: &Path) -> Option<&'static str> {
    let has_own_urls = |file: SettingsFile| file.flags.contains_key("advertise-client-urls");
    if !is_missing(&root.join("etc/holdfast/settings")) {
        Some("to reach this machine's cluster, run as root with --settings /etc/holdfast")
    } else if SettingsFile::read(&root.join("etc/default/holdfast")).is_ok_and(has_own_urls) {
        Some("to reach this machine's member, run as root with --settings /etc/default/holdfast")
    } else if !is_missing(&root.join("var/lib/holdfast/member")) {
        Some("check this machine's member with `systemctl status holdfast`, or give --endpoints")
    } else {
        None
    }
}

/// Only root and the member's user may look into its directories. Others must assume the file.
fn is_missing(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn remedy_fits_the_way_in_which_the_member_was_installed() {
        let root = tempfile::tempdir().unwrap();
        let after = |file: &str, content: &str| {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
            remedy(root.path()).unwrap_or_default()
        };
        // The package alone, as on an administrator's computer.
        assert_eq!(after("etc/default/holdfast", "HOLDFAST_AUTO_COMPACTION_RETENTION=1h"), "");
        assert!(after("var/lib/holdfast/member/file", "").contains("systemctl status"));
        after("etc/holdfast/ca.crt", "");
        let by_hand = after("etc/default/holdfast", "ETCD_ADVERTISE_CLIENT_URLS=https://a:2379");
        assert!(by_hand.ends_with("--settings /etc/default/holdfast"), "{by_hand}");
        assert!(after("etc/holdfast/settings", "").ends_with("--settings /etc/holdfast"));
    }
}
