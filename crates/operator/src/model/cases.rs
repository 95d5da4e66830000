//! Written cases that must keep passing.

use planner::crd::{REPLACE, RemedyAction};
use serde_json::{Value, json};

use super::world::{CLAIMS, ORDINALS, PODS, Platform, SETS, Space, VOLUMES, is_deleting};
use super::{Run, run};

#[test]
fn authorities_return_before_the_first_claim_is_marked() {
    run(0..2, async |run| {
        run.grow_to(1).await;
        run.create_again(true).await;
    });
}

#[test]
fn damaged_member_and_volume_that_needs_a_restart_do_not_block_each_other() {
    for replicas in [3, 5] {
        run(0..1, async |run| {
            run.world.lock().edit(&json!({"replicas": replicas, "version": "0.3.0"}));
            run.settle().await;
            let mut world = run.world.lock();
            world.platform.grows_offline = true;
            world.disks.get_mut(&1).unwrap().is_damaged = true;
            world.disks.get_mut(&2).unwrap().space = Space::Short;
        });
    }
}

#[test]
fn empty_learner_is_no_lost_data() {
    run(0..1, async |run| {
        run.world.lock().edit(&json!({"replicas": 3, "version": "0.3.0"}));
        run.grow_to(3).await;
        run.reconcile(true).await;
        let mut world = run.world.lock();
        world.disks.get_mut(&0).unwrap().space = Space::Full;
        world.leader = None;
    });
}

#[test]
fn empty_learner_is_no_lost_data_without_a_status() {
    run(0..1, async |run| {
        run.world.lock().edit(&json!({"replicas": 3, "version": "0.3.0"}));
        run.grow_to(3).await;
        {
            let mut world = run.world.lock();
            world.disks.get_mut(&0).unwrap().space = Space::Full;
            world.leader = None;
            world.lose_status();
        }
        for _ in 0..3 {
            run.reconcile(true).await;
            assert!(!run.status().to_string().contains("DataLost"), "{}", run.status());
        }
    });
}

/// Runs a case on a healthy cluster of three members, with these further fields.
fn on_healthy(platform: Platform, spec: &Value, case: impl AsyncFn(&mut Run)) {
    run(0..1, async |run| {
        run.world.lock().platform = platform;
        run.world.lock().edit(&json!({"replicas": 3, "version": "0.3.0", "backup": null}));
        run.edit(spec).await;
        assert!(run.is_healthy());
        case(run).await;
    });
}

impl Run {
    async fn edit(&mut self, spec: &Value) {
        self.world.lock().edit(spec);
        self.settle().await;
    }

    fn suffer(&mut self, accident: &str, ordinal: u32) {
        self.world.lock().have_accident(accident, ordinal, &mut self.rng);
    }

    fn status(&self) -> Value {
        self.world.lock().cluster()["status"].clone()
    }

    fn actions(&self) -> Vec<RemedyAction> {
        self.world.lock().remedies().iter().map(|remedy| remedy.action).collect()
    }

    fn pod_uids(&self) -> Vec<Value> {
        let world = self.world.lock();
        ORDINALS.filter_map(|at| Some(world.pod(at)?["metadata"]["uid"].clone())).collect()
    }
}

fn pool(name: &str) -> Value {
    json!({"podTemplate": {"nodeSelector": {"pool": name}}})
}

#[test]
fn only_a_volume_that_may_hold_data_holds_up_the_bootstrap() {
    for is_reserved in [false, true] {
        run(0..1, async |run| {
            let claim = json!({"namespace": "shop", "name": "data-demo-2"});
            let volume = json!({"spec": {"claimRef": is_reserved.then_some(claim)}});
            run.world.lock().put(VOLUMES, "kept", volume);
            run.world.lock().faults.unschedulable.insert(2);
            run.edit(&json!({"replicas": 3})).await;
            assert_eq!(run.status()["clusterID"].is_null(), is_reserved);
            assert_eq!(run.status()["remedies"].to_string().contains("pv/kept"), is_reserved);
        });
    }
}

#[test]
fn claim_of_another_application_is_looked_at_and_left_as_it_is() {
    run(0..4, async |run| {
        let claim = json!({"spec": {"selector": {}, "storageClassName": "slow",
            "resources": {"requests": {"storage": "1Gi"}}}});
        run.world.lock().put(CLAIMS, "data-demo-3", claim);
        run.edit(&json!({"replicas": 3, "storage": {"retention": {"whenDeleted": "Delete"}}}))
            .await;
        assert!(run.is_healthy());
        let claim = run.world.lock().claim(3).unwrap().to_string();
        assert!(!claim.contains("holdfast") && !claim.contains("8Gi"), "{claim}");
    });
}

#[test]
fn storage_format_returns() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        run.create_again(false).await;
        run.settle().await;
        assert_eq!(run.status()["storageFormat"], "Segments");
    });
}

#[test]
fn loss_of_status_and_uid_restarts_no_pod() {
    on_healthy(Platform::default(), &json!({"auth": {}}), async |run| {
        let pods = run.pod_uids();
        for accident in ["uid-loss", "status-loss"] {
            run.suffer(accident, 0);
            run.settle().await;
            assert!(run.is_healthy() && run.pod_uids() == pods, "{accident}");
        }
    });
}

#[test]
fn recovery_survives_the_loss_of_the_status_at_every_step() {
    for steps in 0..12 {
        on_healthy(Platform::default(), &json!({}), async |run| {
            (0..2).for_each(|ordinal| run.suffer("wipe", ordinal));
            run.take_advice(1).await;
            for _ in 0..steps {
                run.reconcile(true).await;
            }
            run.suffer("uid-loss", 0);
            run.settle().await;
            assert_ne!(run.status()["summary"], "Mismatch");
        });
    }
}

#[test]
fn leftover_declaration_gives_up_no_new_member() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        (0..2).for_each(|ordinal| run.suffer("no-mount", ordinal));
        run.take_advice(9).await;
        assert!(run.is_healthy());
        (0..2).for_each(|ordinal| run.suffer("silent-node", ordinal));
        run.settle().await;
        assert_eq!(run.actions(), [RemedyAction::RemoveFromLost]);
    });
}

#[test]
fn repair_and_scaling_go_on_while_a_change_is_held_back() {
    let too_small = json!({"server": {"quotaBytes": 64 << 20}});
    let refused = json!({"podTemplate": {"priorityClassName": "typo"}});
    for change in [too_small, refused, json!({"image": {"repository": "typo"}})] {
        on_healthy(Platform::default(), &json!({}), async |run| {
            let template =
                |run: &Run| run.world.lock().get(SETS, "demo").unwrap()["spec"]["template"].clone();
            let before = template(run);
            run.edit(&change).await;
            run.suffer("wipe", 0);
            run.edit(&json!({"replicas": 5})).await;
            assert_eq!(run.status()["summary"], "Blocked");
            assert_eq!(run.status()["ready"], "5/5");
            assert_eq!(template(run), before);
        });
    }
}

#[test]
fn lower_limits_are_held_back_only_if_the_data_does_not_fit() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        let memory = |limit| json!({"resources": {"limits": {"memory": limit}}});
        for change in [json!({"server": {"quotaBytes": 101 << 20}}), memory("512Mi")] {
            run.edit(&change).await;
            assert!(run.is_healthy(), "{change}");
        }
        let pods = run.pod_uids();
        run.edit(&memory("256Mi")).await;
        assert_eq!(run.status()["heldChange"]["reason"], "TooSmall");
        assert_eq!(run.pod_uids(), pods);
        run.edit(&memory("512Mi")).await;
    });
}

#[test]
fn memory_limit_without_room_for_the_program_is_held_back() {
    on_healthy(Platform::default(), &json!({"replicas": 1}), async |run| {
        run.edit(&json!({"resources": {"limits": {"memory": "2Mi"}}})).await;
        assert!(run.status()["heldChange"]["cause"].to_string().contains("no member can start"));
        run.edit(&json!({"resources": null})).await;
    });
}

#[test]
fn correction_is_the_first_remedy_when_a_change_has_stopped_the_service() {
    on_healthy(Platform::default(), &json!({"replicas": 1}), async |run| {
        run.world.lock().edit(&json!({"image": {"repository": "typo"}}));
        for _ in 0..20 {
            run.round().await;
            if run.status()["trial"]["symptom"] == "Crashing" {
                break;
            }
        }
        assert_eq!(run.actions()[0], RemedyAction::CorrectSpec);
    });
}

#[test]
fn nobody_is_asked_to_start_a_member_that_runs() {
    on_healthy(Platform::default(), &json!({"replicas": 1}), async |run| {
        run.suffer("wipe", 0);
        run.settle().await;
        assert_eq!(run.status()["summary"], "DataLost");
        assert_eq!(run.actions(), []);
    });
}

#[test]
fn upgrade_of_a_large_index_waits_for_the_memory_that_the_status_names() {
    on_healthy(Platform::default(), &json!({"version": "0.2.0"}), async |run| {
        run.world.lock().store.metrics = "\nholdfast_index_bytes 3e8\nholdfast_leases 0\n\
            holdfast_index_limit_bytes 357913941\netcd_debugging_mvcc_keys_total 1e6\n\
            holdfast_past_versions 0\netcd_mvcc_db_total_size_in_use_in_bytes 1e8\n\
            holdfast_storage_format{format=\"segments\"} 1";
        let pods = run.pod_uids();
        run.edit(&json!({"version": "0.3.0"})).await;
        assert_eq!(run.pod_uids(), pods);
        assert!(run.status()["heldChange"]["cause"].to_string().contains("memory of 1216Mi"));
        run.edit(&json!({"resources": {"limits": {"memory": "1216Mi"}}})).await;
        assert!(run.is_healthy());
    });
}

#[test]
fn members_wait_for_the_autoscaler_in_each_zone() {
    on_healthy(Platform { has_zones: true, ..Platform::default() }, &json!({}), async |run| {
        run.edit(&pool(super::nodes::AUTOSCALED)).await;
        assert!(run.is_healthy());
    });
}

#[test]
fn change_without_a_node_is_taken_back_and_tried_again_with_one() {
    on_healthy(Platform::default(), &json!({"progressDeadlineSeconds": 100}), async |run| {
        run.edit(&pool("new")).await;
        assert_eq!(run.status()["heldChange"]["reason"], "NoNode");
        assert_eq!(run.status()["ready"], "3/3");
        run.world.lock().add_node("new", "0");
        run.settle().await;
        assert!(run.is_healthy());
    });
}

#[test]
fn members_on_local_volumes_move_to_another_pool_by_the_advice() {
    on_healthy(
        Platform { has_local_volumes: true, ..Platform::default() },
        &pool("a"),
        async |run| {
            run.edit(&pool("b")).await;
            run.take_advice(4).await;
            let world = run.world.lock();
            assert!((0..3).all(|at| world.node_of(at).unwrap().starts_with('b')));
        },
    );
}

#[test]
fn two_voters_make_room_for_the_third() {
    let requests = |memory| json!({"resources": {"requests": {"memory": memory}}});
    for vacant in 0..3 {
        on_healthy(Platform::default(), &requests("100Mi"), async |run| {
            run.world.lock().platform.memory_quota = Some(200 << 20);
            run.world.lock().replace(vacant);
            run.settle().await;
            let pods = run.pod_uids();
            run.edit(&requests("80Mi")).await;
            assert_eq!(run.pod_uids(), pods, "this change makes too little room");
            assert_eq!(run.actions(), [RemedyAction::CorrectSpec]);
            run.edit(&requests("60Mi")).await;
            assert!(run.is_healthy());
        });
    }
}

#[test]
fn member_is_replaced_once_its_node_is_out_of_service() {
    on_healthy(
        Platform { has_local_volumes: true, ..Platform::default() },
        &json!({}),
        async |run| {
            let node = run.world.lock().node_of(1).unwrap().to_owned();
            run.world.lock().kill_node(&node);
            run.settle().await;
            assert_eq!(run.actions(), [RemedyAction::ReplaceMember]);
            run.world.lock().take_out_of_service(&node);
            run.settle().await;
            assert!(run.is_healthy());
        },
    );
}

#[test]
fn damaged_member_is_replaced() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        run.world.lock().disks.get_mut(&1).unwrap().is_damaged = true;
        run.settle().await;
        assert!(run.is_healthy());
    });
}

#[test]
fn lost_token_holds_up_no_repair() {
    on_healthy(Platform::default(), &json!({"auth": {}}), async |run| {
        run.suffer("wipe", 1);
        run.suffer("token-loss", 0);
        run.settle().await;
        assert!(run.is_healthy());
    });
}

#[test]
fn old_report_of_damage_does_not_cost_the_new_claim() {
    on_healthy(Platform::default(), &json!({"repair": {"enabled": false}}), async |run| {
        run.world.lock().disks.get_mut(&1).unwrap().is_damaged = true;
        run.take_advice(1).await;
        let mut late = Vec::new();
        for _ in 0..20 {
            run.world.lock().tick();
            late.extend(run.world.lock().changes.extract_if(.., |(kind, ..)| kind == PODS));
            run.deliver(|_| true);
            run.reconcile(false).await;
            let claim = run.world.lock().get(CLAIMS, "data-demo-1").cloned().unwrap_or_default();
            assert!(!is_deleting(&claim) || claim["metadata"]["annotations"][REPLACE] == "true");
        }
        run.world.lock().changes.splice(..0, late);
    });
}

#[test]
fn shared_secret_of_a_new_cluster_is_valid_only_for_clients() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        let world = run.world.lock();
        let text = world.secret("demo-client-tls", "etcd-client.crt").unwrap();
        let (_, pem) = x509_parser::pem::parse_x509_pem(text.as_bytes()).unwrap();
        let certificate = pem.parse_x509().unwrap();
        let usage = certificate.extended_key_usage().unwrap().unwrap().value;
        assert!(usage.client_auth && !usage.server_auth);
        assert_eq!(certificate.subject().to_string(), "O=holdfast, CN=demo");
        assert!(!world.pod(0).unwrap().to_string().contains("demo-client-tls"));
    });
}

#[test]
fn restore_stays_applied_after_the_loss_of_the_status() {
    let spec = json!({"restore": {"snapshot": "pvc://spare/etcd.db"}});
    on_healthy(Platform::default(), &spec, async |run| {
        run.suffer("status-loss", 0);
        run.settle().await;
        assert_eq!(run.status()["restore"]["phase"], "Applied");
    });
}

#[test]
fn promoted_cluster_is_not_healthy_while_its_source_takes_writes() {
    let spec = json!({"follow": {"endpoints": ["http://source:2379"], "promote": true}});
    on_healthy(Platform::default(), &spec, async |run| {
        for (explanation, summary) in [
            ("the source takes writes again, so there are two stores", "SourceWrites"),
            ("", "Healthy"),
        ] {
            run.world.lock().store.explanation = explanation;
            run.settle().await;
            assert_eq!(run.status()["summary"], summary);
        }
    });
}

#[test]
fn source_waits_for_volumes_that_may_hold_data() {
    let spec = json!({"restore": {"snapshot": "pvc://spare/etcd.db"}});
    on_healthy(Platform::default(), &spec, async |run| {
        run.suffer("new-claims", 0);
        run.world.lock().faults.unmounted.extend([1, 2]);
        run.settle().await;
        assert!(run.status()["clusterID"].is_null());
    });
}

#[test]
fn members_with_new_claims_wake_although_fewer_are_wanted() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        run.suffer("new-claims", 0);
        run.world.lock().faults.unmounted = [1].into();
        run.settle().await;
        run.edit(&json!({"replicas": 0})).await;
        run.edit(&json!({"replicas": 1})).await;
        assert!(run.world.lock().runs(2), "{}", run.status());
    });
}

#[test]
fn wait_for_the_autoscaler_is_neither_a_failure_nor_a_loss() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        run.world.lock().edit(&pool(super::nodes::AUTOSCALED));
        for _ in 0..30 {
            run.round().await;
            assert_eq!(run.actions(), []);
            // The pod crashes once, when it has got its node.
            let trial = run.status()["trial"].take();
            let waiting =
                ORDINALS.filter(|at| trial["ordinal"] == *at && trial["symptom"] == "Unscheduled");
            run.world.lock().faults.crashing = waiting.collect();
        }
    });
}

#[test]
fn blocked_change_stays_out_of_a_new_stateful_set() {
    on_healthy(Platform::default(), &json!({}), async |run| {
        run.edit(&json!({"server": {"quotaBytes": 64 << 20}})).await;
        run.world.lock().remove(SETS, "demo");
        run.settle().await;
        assert_eq!(run.world.lock().get(SETS, "demo"), None);
    });
}

#[test]
fn refused_change_takes_a_canary_back_and_holds_up_no_scaling() {
    on_healthy(Platform::default(), &json!({"update": {"canarySeconds": 3600}}), async |run| {
        run.world.lock().edit(&json!({"ui": true}));
        for _ in 0..8 {
            run.round().await;
        }
        run.edit(&json!({"podTemplate": {"priorityClassName": "typo"}, "replicas": 5})).await;
        assert_eq!(run.status()["ready"], "5/5");
        assert!((0..5).all(|at| !run.world.lock().pod(at).unwrap().to_string().contains("--ui")));
        run.edit(&json!({"update": {"canarySeconds": 0}})).await;
    });
}

#[test]
fn template_that_has_lost_its_secret_is_not_put_back() {
    let volume = json!({"name": "own", "secret": {"secretName": "root"}});
    on_healthy(Platform::default(), &json!({"podTemplate": {"volumes": [volume]}}), async |run| {
        run.world.lock().remove("secrets", "root");
        run.world.lock().edit(&json!({"podTemplate": {"volumes": null}}));
        run.world.lock().faults.crashing.insert(2);
        run.settle().await;
        assert!(run.status()["heldChange"].is_null());
    });
}
