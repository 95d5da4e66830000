//! Records are written as text: `AGE KIND PEER TERM [DURATION]`, with times in milliseconds.

use super::*;

/// A member that has followed member 1 in term 1 for an hour.
const BEFORE: &str = "3600000 role 1 1, 3600000 commit 1 1";

/// Member 2 wins term 2. It last heard from member 1 at 10,000, and commits at 9,200.
const WINS: &str = "9300 lost 1 1 700, 9300 role 0 1, 9250 got-vote 3 2, 9250 role 2 2, \
                    9200 commit 2 2";

fn event(text: &str) -> RecordedEvent {
    let words: Vec<&str> = text.split_whitespace().collect();
    let number = |at: usize| words.get(at).map_or(0, |word| word.parse::<u64>().unwrap());
    let (kind, message) = match words[1] {
        "role" => (Kind::Role, Message::NoMessage),
        "commit" => (Kind::TermCommitted, Message::NoMessage),
        "lost" => (Kind::LeaderLost, Message::NoMessage),
        "closed" => (Kind::Disconnected, Message::NoMessage),
        "connected" => (Kind::Connected, Message::NoMessage),
        "transfer" => (Kind::Transfer, Message::NoMessage),
        "gave-up" => (Kind::TransferFailed, Message::NoMessage),
        "sync" => (Kind::SlowSync, Message::NoMessage),
        "pause" => (Kind::Pause, Message::NoMessage),
        "got-vote" => (Kind::Received, Message::VoteGranted),
        "got-timeout-now" => (Kind::Received, Message::TimeoutNow),
        "got-transfer-request" => (Kind::Received, Message::TransferVoteRequest),
        other => panic!("no kind {other}"),
    };
    RecordedEvent {
        age_micros: number(0) * 1_000,
        kind: kind.into(),
        message: message.into(),
        peer: number(2),
        term: number(3),
        micros: number(4) * 1_000,
        text: String::new(),
    }
}

/// Returns the outages, except for the start, of members 1 to `voters`. A record that is empty is
/// missing. One that begins with `!` begins there; the others begin with [`BEFORE`].
fn outages(voters: u64, records: &[&str]) -> Vec<String> {
    let records = records.iter().zip(1..).filter(|(text, _)| !text.is_empty());
    let records = records.map(|(text, member_id)| {
        let text = text.strip_prefix('!').map_or(format!("{BEFORE}, {text}"), str::to_owned);
        let events: Vec<_> = text.split(',').filter(|at| at.trim() != "-").map(event).collect();
        Record { member_id, uptime_micros: events[0].age_micros, events }
    });
    let found = find(&records.collect::<Vec<_>>(), &(1..=voters).collect::<Vec<_>>());
    let is_start = |outage: &Outage| outage.age_micros == 3_600_000_000;
    let line = |outage: &Outage| {
        let Outage { age_micros, micros, suspects, new_leader, voters, .. } = outage;
        let (at, len) = (age_micros / 1_000, micros / 1_000);
        let (state, cause) = (outage.state(), outage.cause());
        format!("{at}+{len} {state:?} {cause:?}{suspects:?} to {new_leader}{voters:?}")
    };
    found.iter().filter(|outage| !is_start(outage)).map(line).collect()
}

#[test]
fn killed_leader_is_explained_without_its_record() {
    let winner = format!("9950 closed 1 1, {WINS}");
    let expected = ["10000+800 Over LeaderEnded[1] to 2[3]"];
    assert_eq!(outages(3, &["", &winner, ""]), expected);
    let restarted = "!5000 role 0 1, 4900 role 2 2, 4900 commit 2 2";
    assert_eq!(outages(3, &[restarted, &winner, ""]), expected);
}

#[test]
fn cause_follows_from_the_record_of_the_old_leader() {
    let rejoins = "5000 role 2 2, 5000 commit 2 2";
    for (record, cause) in [
        (String::new(), "LeaderSilent"),
        (format!("9000 lost 1 1 1000, {rejoins}"), "ConnectionLost"),
        (format!("20000 sync 0 0 900, 9000 lost 1 1 1000, {rejoins}"), "ConnectionLost"),
        (format!("9000 lost 1 1 1000, 6000 sync 0 0 4100, {rejoins}"), "SlowDisk"),
        // When it continues, it reads old answers, and its last write seems slow.
        (format!("5001 pause 0 0 4950, 5001 sync 0 0 4990, 5001 lost 1 1 0, {rejoins}"), "Paused"),
    ] {
        let expected = format!("10000+800 Over {cause}[1] to 2[3]");
        assert_eq!(outages(3, &[&record, WINS, ""]), [expected], "{record}");
    }
}

#[test]
fn transfer_counts_from_its_request() {
    let winner = format!("9310 got-timeout-now 1 1, {WINS}");
    let leader = "9320 transfer 2 1, 9290 lost 1 1 90, 9190 role 2 2, 9190 commit 2 2";
    assert_eq!(outages(3, &[leader, &winner, ""]), ["9320+130 Over HandedOver[1] to 2[3]"]);
    assert_eq!(outages(3, &["", &winner, ""]), ["9310+110 Over HandedOver[1] to 2[3]"]);
    let third = "9300 got-transfer-request 2 2, 9300 lost 1 1 50, 9200 role 2 2, 9200 commit 2 2";
    assert_eq!(outages(3, &["", "", third]), ["9350+150 Over HandedOver[1] to 2[]"]);
}

#[test]
fn transfer_that_fails_is_an_outage_without_an_election() {
    let leader = "9000 transfer 2 1, 8000 gave-up 2 1 1000";
    assert_eq!(outages(3, &[leader, "", "-"]), ["9000+1000 Over TransferFailed[2] to 0[]"]);
}

#[test]
fn member_that_was_cut_off_alone_makes_no_outage_and_no_longer_one() {
    let cut_off = "500000 lost 1 1 700, 500000 role 0 1";
    assert_eq!(outages(3, &["-", "-", cut_off]), [""; 0]);
    let returns = format!("{cut_off}, 100 role 2 2, 100 commit 2 2");
    assert_eq!(outages(3, &["", WINS, &returns]), ["10000+800 Over LeaderSilent[1] to 2[3]"]);
}

#[test]
fn old_heartbeats_after_a_partition_do_not_shorten_it() {
    let follower =
        |found: u64| format!("17300 lost 1 1 700, 17300 role 0 1, {found} role 1 1, {WINS}");
    let leader = "17000 lost 1 1 1000, 17000 role 0 1, 9190 role 2 2, 9190 commit 2 2";
    let healed = follower(10_010);
    assert_eq!(outages(3, &[leader, &healed, ""]), ["18000+8800 Over ConnectionLost[1] to 2[3]"]);
    assert_eq!(outages(3, &["", &healed, ""]), ["18000+8800 Over LeaderSilent[1] to 2[3]"]);
    // Here the leader was back for five seconds.
    assert_eq!(
        outages(3, &["", &follower(15_000), ""]),
        ["10000+800 Over LeaderSilent[1] to 2[3]"]
    );
}

#[test]
fn one_follower_of_five_members_is_no_majority() {
    let stays = "9400 lost 1 1 0, 9400 role 2 2, 9190 commit 2 2";
    assert_eq!(outages(5, &["", WINS, stays]), ["10000+800 Over LeaderSilent[1] to 2[3]"]);
}

#[test]
fn clock_that_drifts_does_not_change_the_duration() {
    let ahead = "9900 lost 1 1 700, 9790 role 2 2, 9790 commit 2 2";
    assert_eq!(outages(3, &["", WINS, ahead]), ["10000+800 Over LeaderSilent[1] to 2[3]"]);
}

#[test]
fn outage_is_ongoing_only_if_enough_voters_say_so() {
    let alone = "9300 lost 1 1 700, 9300 role 0 1";
    assert_eq!(outages(3, &["", alone, ""]), ["10000+10000 Unconfirmed LeaderSilent[1] to 0[]"]);
    assert_eq!(outages(3, &["", alone, alone]), ["10000+10000 Ongoing LeaderSilent[1] to 0[]"]);
}

#[test]
fn followers_that_end_cost_the_majority() {
    let leader = "90000 closed 2 1, 9950 closed 3 1, 9000 lost 1 1 1000, 9000 role 0 1, \
                  2000 role 1 2, 2000 commit 1 2";
    let restarted = "!2500 role 0 1, 1990 role 1 2, 1990 commit 1 2";
    assert_eq!(
        outages(3, &[leader, "", restarted]),
        ["10000+8000 Over MajorityEnded[2, 3] to 1[]"]
    );
}

#[test]
fn leader_that_ends_with_a_follower_costs_the_majority() {
    let survivor = |follower: &str, later: &str| {
        let lost = "9950 closed 1 1, 9900 lost 1 1 100, 9900 role 0 1";
        outages(3, &["", &format!("{follower}, {lost}, {later}"), ""])
    };
    let (elects, majority) = ("2000 role 2 2, 2000 commit 2 2", "MajorityEnded[1, 3]");
    for follower in ["9960 closed 3 1", "90000 closed 3 1"] {
        assert_eq!(survivor(follower, "-"), [format!("10000+10000 Unconfirmed {majority} to 0[]")]);
        let returns = format!("8000 connected 3 1, {elects}");
        assert_eq!(survivor(follower, &returns), [format!("10000+8000 Over {majority} to 2[]")]);
    }
    // The follower was back before, and ends again only after the election.
    let found = survivor(
        "90000 closed 3 1, 80000 connected 3 1",
        "9800 commit 2 2, 9700 closed 3 2, 9600 role 2 2",
    );
    assert_eq!(found, ["10000+200 Over LeaderEnded[1] to 2[]"]);
}

#[test]
fn first_election_is_listed_as_a_start() {
    let first = "!5000 role 0 0, 4700 got-vote 2 1, 4700 role 1 1, 4690 commit 1 1";
    assert_eq!(outages(3, &[first]), ["5000+310 Over Started[] to 1[2]"]);
    assert_eq!(outages(3, &["!5000 role 0 0"]), ["5000+5000 Unconfirmed Started[] to 0[]"]);
}

#[test]
fn slow_disks_stop_writes_only_without_a_majority_of_others() {
    let (slow, later) = ("7000 sync 0 0 3000", "6000 sync 0 0 3000");
    assert_eq!(outages(3, &[slow, "-", "-"]), [""; 0]);
    assert_eq!(outages(3, &[slow, later, "-"]), ["9000+2000 Over SlowDisk[2, 1] to 0[]"]);
    assert_eq!(outages(1, &["0 sync 0 0 3000"]), ["3000+3000 Ongoing SlowDisk[1] to 0[]"]);
}

#[test]
fn pause_stops_writes_only_on_the_leader() {
    let paused = "7000 pause 0 0 600, 7000 sync 0 0 610";
    assert_eq!(outages(3, &["-", paused, "-"]), [""; 0]);
    assert_eq!(outages(3, &[paused, "-", "-"]), ["7600+600 Over Paused[1] to 0[]"]);
}
