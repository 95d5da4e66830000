//! Tests of the replica's interface: one or more replicas on simulated disks, controlled by the
//! test.

mod args;
mod compaction;
mod crash;
mod damage;
mod draw;
mod full_disk;
mod loading;
mod memory;
mod pieces;
mod promise;
mod quarantine;
mod script;
mod scripts;
mod segment_files;
mod segments;
mod slow_links;
mod sole_voter;
mod succession;
mod test_cluster;
