//! Tests the steps around the promotion, where a mistake leaves clients with two stores or none.

use clap::Parser as _;
use rustix::process::{self, getpid, kill_process};

use super::*;
use crate::api::fake::refusing;
use crate::flags::{Command, Flags};
use crate::tests::load;

fn flags() -> Adopt {
    let flags = Flags::parse_from(["raft", "adopt", "sts/etcd", "store"]);
    let Command::Adopt(flags) = flags.command else { panic!("{flags:?}") };
    flags
}

/// Returns an approved run whose source still runs, and has its Service.
fn approved<'a>(kubernetes: &'a Kubernetes, flags: &'a Adopt) -> Driver<'a> {
    let source: Value = load("etcd").unwrap();
    let mut driver = Driver::new(kubernetes, flags, Record::default(), None, None);
    driver.routes.set = Some(source["set"].clone());
    driver.routes.services = vec![source["services"][0].clone()];
    driver.run.is_approved = true;
    driver
}

#[tokio::test]
async fn copy_is_promoted_only_if_the_services_can_be_redirected() {
    for (refused, changed) in [(&[][..], &["raftclusters/store"][..]), (&["services/etcd"], &[])] {
        let ((kubernetes, changes), flags) = (refusing(refused), flags());
        let result = approved(&kubernetes, &flags).execute(Step::Promote).await;
        assert_eq!(result.is_ok(), refused.is_empty(), "{result:?}");
        assert_eq!(Vec::from_iter(changes.try_iter().map(|(object, _)| object)), changed);
    }
}

#[tokio::test]
async fn refused_redirection_stops_the_source_only_after_the_promotion() {
    let ((kubernetes, changes), flags) = (refusing(&["services/etcd"]), flags());
    let mut driver = approved(&kubernetes, &flags);
    driver.execute(Step::Redirect).await.unwrap_err();
    assert_eq!(changes.try_recv().ok(), None);

    driver.is_promoted = true;
    driver.execute(Step::Redirect).await.unwrap_err();
    let (object, patch) = changes.try_recv().expect("the source is stopped");
    assert_eq!((&*object, &patch["spec"]), ("statefulsets/etcd", &json!({"replicas": 0})));
}

#[tokio::test]
async fn stopped_source_keeps_its_claims_despite_its_retention_policy() {
    let ((kubernetes, changes), flags) = (refusing(&[]), flags());
    let mut driver = approved(&kubernetes, &flags);
    let policy = "persistentVolumeClaimRetentionPolicy";
    driver.routes.set.as_mut().unwrap()["spec"][policy] = json!({"whenScaled": "Delete"});
    driver.execute(Step::Stop).await.unwrap();
    let (_, patch) = changes.try_recv().unwrap();
    assert_eq!(patch["spec"], json!({"replicas": 0, policy: {"whenScaled": "Retain"}}));
}

#[tokio::test]
async fn signal_ends_the_command_only_after_the_source_is_stopped() {
    let ((kubernetes, _), flags) = (refusing(&[]), flags());
    for sent in [process::Signal::INT, process::Signal::TERM, process::Signal::HUP] {
        let mut driver = approved(&kubernetes, &flags);
        driver.heed_interrupts(Some(Next::Step(Step::Promote))).unwrap();
        // This listener also keeps the process alive if the driver has none.
        let mut delivery = signal(SignalKind::from_raw(sent.as_raw())).unwrap();
        kill_process(getpid(), sent).unwrap();
        delivery.recv().await;
        driver.heed_interrupts(Some(Next::Step(Step::Stop))).unwrap();
        let afterwards = driver.heed_interrupts(Some(Next::Step(Step::Finish)));
        assert!(afterwards.is_err(), "the driver does not handle {sent:?}");
    }
}
