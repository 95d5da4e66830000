//! The seeds that have found a real or a planted bug.

use super::{Run, run};

/// Declares a test for each seed.
macro_rules! known_seeds {
    ($($name:ident = $seed:literal,)+) => {
        $(#[test] fn $name() { run($seed..=$seed, Run::disturb); })+
    };
}

known_seeds! {
    full_member_is_no_part_of_a_quorum = 4,
    member_short_of_space_stands_in_for_nobody = 70,
    last_copy_stays = 13,
    retain_holds_during_a_pause = 30,
    unknown_storage_class_costs_no_member = 24,
    refused_pod_costs_no_member = 32,
    correction_needs_no_leader = 49,
    volumes_wait_for_no_other_member = 55,
    authorities_return = 30,
    restart_for_a_token_relies_on_no_full_member = 2305,
    restart_for_a_token_reaches_a_full_single_member = 1108,
    restart_for_a_token_asks_before_it_stops_one_of_two_voters = 20003,
    members_that_refuse_the_operator_and_are_not_ready_restart_in_turn = 10110,
    restore_of_files_on_a_dead_node_gets_a_remedy = 10343,
    recovery_with_a_stale_declaration_gets_a_remedy = 10399,
    sole_voter_restarts_for_its_volume_without_a_status = 20412,
    restored_cluster_without_status_and_data_is_not_bootstrapping = 10524,
    claim_with_a_mistyped_class_follows_the_correction = 20444,
    ready_majority_that_refuses_the_operator_is_not_called_leaderless = 30793,
    recovered_cluster_that_refuses_the_operator_is_not_called_unavailable = 40204,
    last_member_that_accepts_the_operator_stays = 40793,
    full_volume_behind_an_unproven_template_gets_a_remedy = 40820,
    supervised_restart_for_a_token_names_its_downtime = 41386,
    restart_for_a_token_beside_a_lost_volume_gets_a_remedy = 41434,
    full_disk_is_named_beside_the_quota = 41484,
    sole_voter_that_nobody_can_join_is_not_to_be_replaced = 43004,
    damaged_founder_gets_a_remedy_without_a_status = 43048,
    unchecked_volume_that_is_being_deleted_keeps_its_pod = 43185,
    member_without_a_node_beside_a_deleted_claim_gets_a_remedy = 50496,
    survivor_that_refuses_its_list_of_members_restarts = 70288,
    founder_that_fails_without_a_cause_gets_a_remedy = 70670,
    single_member_that_is_full_and_not_ready_gets_its_token = 71617,
    founder_that_serves_and_refuses_the_operator_is_not_bootstrapping = 72026,
    full_member_that_cannot_be_spared_is_not_to_be_replaced = 72799,
    user_is_deleted_after_the_correction_that_the_token_needs = 73710,
    sole_voter_that_refuses_the_operator_keeps_its_node = 73752,
    cluster_that_refuses_the_operator_waits_for_the_autoscaler = 74787,
    full_member_that_refuses_the_operator_makes_no_quorum = 75225,
    volume_of_a_lost_cluster_goes_without_a_member_id = 75562,
    listed_member_with_a_new_claim_gets_its_pod = 80247,
    failed_change_is_taken_back_beside_a_blocked_hibernation = 81065,
    recovered_member_restarts_to_grow_its_volume = 82818,
    late_volumes_get_no_second_cluster = 1088,
    small_quota_reaches_no_pod = 1022,
    refused_budget_holds_up_nothing = 1045,
    lost_volume_gets_a_remedy = 1020,
    available_needs_an_endpoint = 1000,
    update_and_drain_stop_one_member = 1023,
    restored_pod_waits_for_its_files = 1051,
    password_follows_its_secret = 1001,
}
