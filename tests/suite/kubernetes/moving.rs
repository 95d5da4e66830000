//! Kubernetes moves from etcd to Holdfast while clients create, list and watch objects. No write
//! may fail, and the watch must get every event once.

use std::sync::atomic::Ordering;
use std::sync::mpsc;
use std::thread;

use anyhow::ensure;
use tests::programs::require;
use tests::{Cluster, Options, Server};

use super::control_plane::{ControlPlane, Programs};
use super::survival::{Api, CLIENTS, Done, OBJECTS, PATH, check_objects, text};
use crate::process::follow::{await_state, follow, follower};
use crate::process::run;

/// Number of objects that are created while only etcd serves clients.
const EARLIER: usize = OBJECTS / 10;

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn kubernetes_moves_from_etcd_to_holdfast_while_clients_write() {
        let programs = require(Programs::find());
        run(async {
            let source = Cluster::start(Options::new(Server::Etcd, 1))?;
            let old = ControlPlane::start_on(&programs, &source.client_urls())?;
            let (_old_proxy, address) = old.proxy(&programs)?;
            let old = Api { address };
            let copy = Cluster::start(follower(&source, 3, &["--follow-forwards-writes"]))?;
            await_state(&copy, "following")?;
            (0..EARLIER).try_for_each(|number| old.create(number).map(drop))?;
            let plane = ControlPlane::start_on(&programs, &copy.client_urls())?;
            let (_proxy, address) = plane.proxy(&programs)?;
            let api = Api { address };
            let mut version = text(&api.get(PATH)?["metadata"]["resourceVersion"]);
            let (sender, told) = mpsc::channel();
            let watcher = api.clone();
            // This thread ends with the proxy.
            thread::spawn(move || while let Ok(()) = watcher.watch(&mut version, &sender) {});

            let done = Done::after(EARLIER);
            let said = thread::scope(|scope| {
                (0..CLIENTS).for_each(|_| drop(scope.spawn(|| done.make(&api))));
                scope.spawn(|| done.read(&api));
                let promoted =
                    done.wait_for(OBJECTS / 2).and_then(|()| follow(&copy, &["promote"]));
                let finished = done.wait_for(OBJECTS);
                done.is_over.store(true, Ordering::Relaxed);
                finished?;
                promoted
            });
            let (said, is_promoted) = said?;
            ensure!(is_promoted, "{said}");
            println!("{said}the slowest write took {} ms", done.slowest.load(Ordering::Relaxed));
            ensure!(done.repeated.load(Ordering::Relaxed) == 0, "a write failed");

            check_objects(&api, &told, EARLIER)
        });
    }
}
