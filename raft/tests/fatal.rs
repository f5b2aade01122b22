//! A member that failed ends its process, with a message and an exit code: it must never live on as a zombie that
//! answers. Each case runs in a process of its own.

mod support;

use std::path::Path;
use std::process::{Command, Output, Stdio};

use holm_model::version::CLUSTER_VERSION;
use holm_raft::types::TypeConfig;
use holm_raft::{EXIT_CODE, essential, faults, init_cluster, store};
use openraft::alias::{EntryOf, VoteOf};
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::testing::log_id;
use support::{Cluster, PATIENCE, flavor, keyed, quick};

const CASE: &str = "HOLM_FATAL_CASE";
const DIR: &str = "HOLM_FATAL_DIR";

/// Not a test by itself: the other tests start it as a process of its own.
#[test]
#[ignore = "the tests beside it start it as a process of its own"]
fn child() {
    let (Ok(case), Some(dir)) = (std::env::var(CASE), std::env::var_os(DIR)) else { return };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(run(&case, Path::new(&dir)));
}

async fn run(case: &str, dir: &Path) {
    if case == "fsync" {
        return vote_after_a_failed_fsync(dir).await;
    }
    let cluster = Cluster::one_in(dir, quick()).await;
    let node = cluster.node(0);
    match case {
        "apply" => {
            faults::panic_in_apply();
            let _ = node.propose(keyed(node, flavor("f", 0)), PATIENCE).await;
        }
        "core" => faults::panic_in_core(node).await,
        "task" => faults::panic_in_a_task(),
        "ended" => essential("of a test", || false, async {}).await,
        "future" => faults::commit_entry_of_the_future(node).await,
        other => panic!("no case {other}"),
    }
    tokio::time::sleep(PATIENCE).await;
}

/// Uses the store without Raft, whose core would notice the failed append as well, but perhaps after the vote was
/// answered.
async fn vote_after_a_failed_fsync(dir: &Path) {
    let data_dir = dir.join("data");
    let identity = init_cluster(&data_dir, "test", "a", "127.0.0.1:1", "127.0.0.1:2").unwrap();
    let mut store = store::open(&data_dir, &identity).unwrap();
    faults::fail_next_sync();
    let entry = EntryOf::<TypeConfig>::new_blank(log_id::<TypeConfig>(1, 1, 0));
    store.append([entry], IOFlushed::noop()).await.unwrap();
    if store.save_vote(&VoteOf::<TypeConfig>::new(1, 1)).await.is_ok() {
        // Append and vote may have shared the fsync that failed.
        println!("VOTED");
    }
    let again = store.save_vote(&VoteOf::<TypeConfig>::new(2, 1)).await;
    println!("VOTED {again:?}");
}

fn fails(case: &str, dir: &Path) -> (Output, String) {
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--ignored", "--exact", "child", "--nocapture", "--test-threads=1"])
        .env(CASE, case)
        .env(DIR, dir)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(EXIT_CODE), "{said}");
    (output, said)
}

#[test]
fn a_panic_in_apply_ends_the_process() {
    let dir = tempfile::tempdir().unwrap();
    let (_, said) = fails("apply", dir.path());
    assert!(said.contains("apply panicked at log entry") && said.contains("CreateFlavor"), "{said}");
}

#[test]
fn a_panic_of_the_core_ends_the_process() {
    let dir = tempfile::tempdir().unwrap();
    let (_, said) = fails("core", dir.path());
    assert!(said.contains("holm: cannot continue: Raft has failed"), "{said}");
}

#[test]
fn a_panic_of_a_task_beside_raft_ends_the_process() {
    let dir = tempfile::tempdir().unwrap();
    let (_, said) = fails("task", dir.path());
    assert!(said.contains("the task `member addresses` panicked: planted in a task"), "{said}");
}

#[test]
fn a_task_that_ends_early_ends_the_process() {
    let dir = tempfile::tempdir().unwrap();
    let (_, said) = fails("ended", dir.path());
    assert!(said.contains("the task `of a test` ended"), "{said}");
}

/// A process that panicked while writing its final message would live on without the task.
#[test]
fn a_task_that_ends_early_ends_the_process_even_when_stderr_is_closed_or_full() {
    let dir = tempfile::tempdir().unwrap();
    let closed = std::io::pipe().unwrap().1;
    let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
    for stderr in [Stdio::from(closed), Stdio::from(full)] {
        let status = Command::new(std::env::current_exe().unwrap())
            .args(["--ignored", "--exact", "child", "--nocapture", "--test-threads=1"])
            .envs([(CASE, "ended".as_ref()), (DIR, dir.path().as_os_str())])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(stderr)
            .status()
            .unwrap();
        assert_eq!(status.code(), Some(EXIT_CODE));
    }
}

#[tokio::test]
async fn a_task_may_end_while_the_node_stops() {
    essential("of a test", || true, async {}).await;
}

#[test]
fn a_failed_fsync_ends_the_process_before_another_fsync() {
    let dir = tempfile::tempdir().unwrap();
    let (output, said) = fails("fsync", dir.path());
    assert!(said.contains("cannot write the store: planted in the fsync"), "{said}");
    assert!(!String::from_utf8_lossy(&output.stdout).contains("VOTED"));
}

#[test]
fn an_entry_of_a_later_version_ends_the_process_and_every_restart() {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let (_, said) = fails("future", dir.path());
        let (known, next) = (CLUSTER_VERSION, CLUSTER_VERSION + 1);
        let words = [format!("cluster version {next}"), format!("versions up to {known}")];
        assert!(words.iter().all(|words| said.contains(words)), "{said}");
    }
}
