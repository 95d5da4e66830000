//! Tests of members with names that cannot all be resolved. It must be sufficient that one of two
//! members can connect to the other.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::network::Network;
use tests::programs::require;
use tests::{Cluster, Options, Server, wait};

use super::crashes::FEW_ENTRIES;
use super::membership::Changing;
use super::run;

/// Time limit for a member to connect to its peers.
const REACHED_MAX: Duration = Duration::from_secs(30);

fn options(members: usize) -> Options {
    Options::new(Server::Holdfast, members).flags(&FEW_ENTRIES).with_names()
}

/// Writes, reads and renews a lease at a follower, which needs the leader for each.
async fn serves(cluster: &Cluster, at: usize) -> Result<()> {
    let client = cluster.client(at)?;
    client.put("name", "is missing").await?;
    ensure!(client.range("name").await?.count == 1, "{at} does not read what it wrote");
    let lease = client.lease().lease_grant(pb::LeaseGrantRequest { ttl: 60, id: 0 }).await?;
    let request = pb::LeaseTimeToLiveRequest { id: lease.into_inner().id, keys: false };
    let left = client.lease().lease_time_to_live(request).await?.into_inner();
    ensure!(left.ttl > 0, "{at} does not know its lease: {left:?}");
    Ok(())
}

/// Replaces the last of three members by one without data. `missing` contains for each member the
/// members whose names it cannot resolve.
async fn is_replaced(missing: [&[usize]; 3]) -> Result<()> {
    let cluster = Cluster::prepare(options(3))?;
    let mut scene = Changing::start(cluster, 3).await?;
    scene.remove(2).await?;
    scene.cluster.await_end(2)?;
    scene.cluster.wipe(2)?;
    for (at, missing) in missing.into_iter().enumerate() {
        scene.cluster.resolve_all_but(at, missing)?;
    }
    scene.cluster.turn_to(2, &[0, 1]);
    scene.cluster.launch(2)?;
    let id = scene.add_learner(2).await?;
    scene.cluster.await_ready(2).context("it was added")?;
    scene.promote(2, id).await?;
    serves(&scene.cluster, 2).await?;
    scene.finish().await
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn member_returns_while_the_name_of_the_leader_is_missing() {
        require(Network::check());
        run(async {
            let mut cluster = Cluster::start(options(3))?;
            let leader = cluster.leader().await?;
            (0..3).try_for_each(|at| cluster.resolve_all_but(at, &[leader]))?;
            let follower = (leader + 1) % 3;
            cluster.kill(follower);
            cluster.start_member(follower)?;
            ensure!(
                cluster.leader().await? == leader,
                "another member leads, which proves nothing"
            );
            serves(&cluster, follower).await
        });
    }

    #[test]
    fn peer_is_reached_at_the_second_address_of_its_name() {
        require(Network::check());
        run(async {
            let mut cluster = Cluster::start(options(4))?;
            // The first address of each name is that of a fifth member, which does not exist, so
            // that connecting to it takes seconds. The resolver sorts it first because it is close
            // to the address of the fourth member.
            let network = cluster.network()?;
            let places = |at| vec![network.address(4), network.address(at)];
            let names = (0..4).map(|at| (Network::name(at), places(at)));
            network.resolve(3, &names.collect::<Vec<_>>())?;
            cluster.kill(3);
            cluster.start_member(3)?;
            let process = cluster.process_mut(3)?;
            wait::until("the last member to reach its peers", REACHED_MAX, || {
                let connected = process.said().matches("connected to a peer").count();
                (connected == 3).then_some(())
            })
        });
    }

    #[test]
    fn newcomer_joins_though_no_member_can_call_it() {
        require(Network::check());
        run(is_replaced([&[2], &[2], &[]]));
    }

    #[test]
    fn newcomer_joins_though_it_can_call_no_member() {
        require(Network::check());
        run(is_replaced([&[], &[], &[0, 1]]));
    }
}
