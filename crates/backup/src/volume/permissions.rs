//! Decides who may use the files in a backup directory, and explains a denial.
//!
//! The files hold everything that the cluster does, also hashes of passwords. So only the members'
//! user can read them. If that user has different IDs on different machines, an administrator can
//! share the directory with a group. Other users never get access.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::Path;

use rustix::fs::{Access, access};
use rustix::process::geteuid;

/// Mode of a directory that is shared with its group: set-group-ID, and closed to other users.
const SHARED_MODE: u32 = 0o2770;

/// Who may read new files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readers {
    /// Only this user.
    Owner,
    /// Also the group with this ID.
    Group(u32),
}

impl Readers {
    /// Returns the readers that the mode of the repository's directory asks for.
    pub(super) fn of(root: &Path) -> Readers {
        match fs::metadata(root) {
            Ok(found) if found.mode() & 0o7777 == SHARED_MODE => Readers::Group(found.gid()),
            Ok(_) | Err(_) => Readers::Owner,
        }
    }

    pub(super) fn create_file(self, path: &Path) -> io::Result<File> {
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        self.share(&file, 0o640)?;
        Ok(file)
    }

    /// Creates a directory and its missing parents below `root`.
    pub(super) fn create_directories(self, root: &Path, directory: &Path) -> io::Result<()> {
        let missing = directory.ancestors().take_while(|one| *one != root && !one.is_dir());
        for one in Vec::from_iter(missing).into_iter().rev() {
            match DirBuilder::new().mode(0o700).create(one) {
                Ok(()) => self.share(&File::open(one)?, 0o770)?,
                // Another upload was faster.
                Err(_) if one.is_dir() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Gives a new file or directory to the group. It cannot inherit the group, because our systemd
    /// unit forbids modes with the set-group-ID bit. It stays private if this process is not in the
    /// group.
    fn share(self, file: &File, mode: u32) -> io::Result<()> {
        match self {
            Readers::Group(id) if fchown(file, None, Some(id)).is_ok() => {
                file.set_permissions(Permissions::from_mode(mode))
            }
            Readers::Group(_) | Readers::Owner => Ok(()),
        }
    }
}

/// Says why this process may not use a path below `root`, and what to do.
pub(super) fn explain_denial(root: &Path, path: &Path) -> String {
    // The deepest part that this process can see is the one that denies it. A readable file is no
    // obstacle: its directory has refused a change.
    let is_candidate = |one: &&Path| one.is_dir() || access(*one, Access::READ_OK).is_err();
    let mut visible = path.ancestors().filter(is_candidate);
    let Some((obstacle, found)) = visible.find_map(|one| Some((one, fs::metadata(one).ok()?)))
    else {
        return format!("check the permissions of {}", root.display());
    };
    describe_denial(obstacle, found.uid(), geteuid().as_raw())
}

fn describe_denial(obstacle: &Path, owner: u32, user: u32) -> String {
    let path = obstacle.components().as_path().display();
    if owner == user {
        return format!("check the mode of {path}");
    }
    let remedy = match owner {
        0 => {
            "if the members share it through a group, add this user to that group. Otherwise give \
             it to the user that runs the members, and run commands as that user"
        }
        // A new owner would lock out the members that use the directory now.
        _ => {
            "run commands as the members' user. If that user's ID differs between machines, do not \
             change the owner: see \"Machines with different user IDs\" in the manual"
        }
    };
    format!("{path} belongs to user ID {owner}, but this process has user ID {user}: {remedy}")
}
