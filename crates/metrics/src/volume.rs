//! Size of the volume with the member's data, from the file system.

use std::path::{Path, PathBuf};

use rustix::fs::{StatVfs, statvfs};

use crate::text::Page;

/// The volume with the data directory.
#[derive(Debug)]
pub struct Volume {
    data_dir: PathBuf,
}

impl Volume {
    /// Describes the volume that holds this directory.
    #[must_use]
    pub fn new(data_dir: &Path) -> Volume {
        Volume { data_dir: data_dir.to_owned() }
    }

    /// Returns the usable size and the free space in bytes, if the file system tells them. As for
    /// `df`, blocks that are reserved for root are neither used nor free.
    #[must_use]
    pub fn sizes(&self) -> Option<(u64, u64)> {
        self.read().as_ref().map(usable)
    }

    fn read(&self) -> Option<StatVfs> {
        // The data directory does not exist before the member has data.
        let mut places = self.data_dir.ancestors().filter(|place| !place.as_os_str().is_empty());
        places.find_map(|place| statvfs(place).ok())
    }

    /// Adds the sizes to the page, unless the file system does not tell them.
    pub fn describe(&self, page: &mut Page) {
        let Some(found) = self.read() else { return };
        let (size, (_, free)) = (found.f_blocks * found.f_frsize, usable(&found));
        let name = "holdfast_volume_bytes";
        page.value(name, "Size of the volume in bytes.", size);
        let name = "holdfast_volume_free_bytes";
        page.value(name, "Free space on the volume in bytes.", free);
    }
}

fn usable(found: &StatVfs) -> (u64, u64) {
    let used = found.f_blocks.saturating_sub(found.f_bfree);
    ((used + found.f_bavail) * found.f_frsize, found.f_bavail * found.f_frsize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_blocks_do_not_count_as_used() {
        let any = statvfs("/").unwrap();
        let found = StatVfs { f_frsize: 10, f_blocks: 100, f_bfree: 70, f_bavail: 10, ..any };
        assert_eq!(usable(&found), (400, 100));
    }

    #[test]
    fn size_of_the_volume_is_shown_before_the_data_directory_exists() {
        let mut page = Page::default();
        Volume::new(&std::env::temp_dir().join("absent/deeper")).describe(&mut page);
        let page = page.into_text();
        let value = |name: &str| -> u64 {
            let mut lines = page.lines().filter_map(|line| line.strip_prefix(name));
            lines.next().expect("it is shown").trim().parse().expect("it is a number")
        };
        let size = value("holdfast_volume_bytes ");
        assert!(size > 0 && value("holdfast_volume_free_bytes ") <= size);
    }
}
