//! The procedures of `docs/backups-kubernetes.md`, with the keys and revisions of its examples.

use anyhow::{Result, ensure};

use super::{Page, Shell};

/// URL of the repository on the page. A volume takes its place.
const BUCKET: &str = "s3://company-backups/holdfast";
const VOLUME: &str = "pvc://backups";

/// The point in time to which the page reverts and restores.
const TIME: &str = "2027-01-04T19:31:07Z";

/// Fields of `spec` for members that need little.
const SMALL: &str = "  storage: {size: 1Gi}
  server: {quotaBytes: 268435456}
  resources: {requests: {cpu: 20m, memory: 64Mi}, limits: {memory: 512Mi}}
";

/// Keys are deleted twice, an earlier state is copied, and two of three members lose their volumes.
pub(super) fn incidents(page: &Page, shell: &Shell) -> Result<()> {
    let page = page.with(BUCKET, VOLUME);
    turn_backups_on(&page, shell)?;
    shell.follow(&page.steps::<1>("See what can be restored")?)?;
    shell.follow(&page.steps::<1>("Test that a restore works")?)?;

    shell.run("kubectl raft ctl shop -- del --prefix /orders/")?;
    shell.follow(&page.steps::<3>("Bring back deleted keys")?)?;

    let page = page.with(TIME, shell.run("date -u +%FT%T.%3NZ")?.trim());
    shell.run(
        "kubectl raft ctl shop -- del --prefix /orders/
         kubectl raft ctl shop -- put /config/region us
         kubectl raft ctl shop -- compaction 9",
    )?;
    shell.follow(&page.steps::<2>("Revert to an earlier moment")?)?;
    shell.follow(&page.steps::<3>("Restore")?)?;

    // The named backup makes sure that the backups have every write, as in the page's proposal.
    shell.run(
        "kubectl raft backup shop before-the-loss
         kubectl delete pvc/data-shop-0 pvc/data-shop-1 pod/shop-0 pod/shop-1 --timeout 3m
         kubectl wait raftcluster shop --for 'jsonpath={.status.summary}=DataLost' --timeout 3m
         kubectl wait raftcluster shop --for 'jsonpath={.status.ready}=0/3' --timeout 3m",
    )?;
    shell.follow(&page.steps::<5>("Recover from a lost majority")?)?;
    expect(shell, "/orders/1", "paid")?;
    expect(shell, "/config/region", "us")
}

/// One manifest starts an empty cluster, and brings its keys back after the namespace is deleted.
pub(super) fn everything_gone(page: &Page, shell: &Shell) -> Result<()> {
    let page = page.with(BUCKET, VOLUME).with("backup-volume", "backups");
    turn_backups_on(&page, shell)?;
    shell.run("kubectl delete namespace shop --timeout 3m")?;

    let [secrets, apply, check, verify] = page.steps("Everything is gone")?;
    shell.follow([&secrets])?;
    shell.follow(&page.steps::<1>("Backups on a volume")?)?;
    shell.run("kubectl apply -f volume.yaml")?;
    shell.follow([&apply, &check, &verify])?;

    // The named backup has outlived its RaftBackup.
    shell.run("kubectl raft ctl shop -- put /config/region us; kubectl raft backup shop later")?;
    shell.follow(&page.steps::<1>("If the restore does not finish")?)?;
    shell.run("sed -i 's/restore: {}/restore: {backup: before-the-migration}/' shop.yaml")?;
    shell.follow([&apply])?;
    shell.run("kubectl wait raftcluster shop --for condition=Ready --timeout 5m")?;
    expect(shell, "/config/region", "eu")
}

/// Creates the cluster, writes four keys, and takes the named backup.
fn turn_backups_on(page: &Page, shell: &Shell) -> Result<()> {
    let heading = "Turn backups on";
    let manifest = page.file(heading, "yaml")?;
    let is_for_s3 = |line: &&str| line.contains("region:") || line.contains("auth:");
    let lines: Vec<&str> = manifest.lines().filter(|line| !is_for_s3(line)).collect();
    shell.write("shop.yaml", &format!("{}\n{SMALL}", lines.join("\n")))?;
    shell.write("credentials.env", &page.file(heading, "ini")?)?;
    shell.run("kubectl apply -f volume.yaml")?;
    shell.follow(&page.steps::<3>(heading)?)?;
    shell.run(
        "for order in 1 2 3; do kubectl raft ctl shop -- put /orders/$order paid; done
         kubectl raft ctl shop -- put /config/region eu",
    )?;
    shell.follow(&page.steps::<1>("Take a named backup")?)
}

fn expect(shell: &Shell, key: &str, value: &str) -> Result<()> {
    let found = shell.run(&format!("kubectl raft ctl shop -- get {key} --print-value-only"))?;
    ensure!(found.trim() == value, "{key} is {found:?} instead of {value}");
    Ok(())
}
