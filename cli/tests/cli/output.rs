//! Output into pipes that close, onto full disks, and for the shell's completion.

use std::process::{Output, Stdio};
use std::time::Duration;

use crate::program::test_server::Act;
use crate::program::{cluster, code, holm, run, stderr, stdout, vm};
use serde_json::json;

#[tokio::test]
async fn the_shell_completes_names_from_the_cluster() {
    let (_server, endpoint) = cluster(|got| match got.target.split('?').next() {
        Some("/v1/vms") => {
            Act::json(200, &json!({"items": [{"name": "web"}, {"name": "db"}], "next": null, "revision": 3}))
        }
        _ => Act::problem(404, "no_such_route", "there is no such path"),
    })
    .await;
    let completed = async |words: &[&str]| {
        let mut command = holm(&["--", "holm"]);
        command.args(words).envs([("HOLM_COMPLETE", "bash"), ("HOLM_ENDPOINTS", &endpoint)]);
        command.envs([("_CLAP_IFS", "\n"), ("_CLAP_COMPLETE_INDEX", &words.len().to_string())]);
        stdout(&command.output().await.expect("holm can be started"))
    };
    assert_eq!(completed(&["vm", "show", "w"]).await, "web");
    assert_eq!(completed(&["vm", "delete", "db", "w"]).await, "web");
    assert_eq!(completed(&["flavor", "del"]).await, "delete");
}

#[tokio::test]
async fn completion_and_help_need_no_cluster() {
    let output = run(&["completion", "bash"]).await;
    assert_eq!(code(&output), 0);
    assert!(stdout(&output).contains("HOLM_COMPLETE=\"bash\""), "{}", stdout(&output));
    let output = run(&["--version"]).await;
    let version = stdout(&output);
    assert!(version.starts_with("holm 0.8.0 (commit ") && version.ends_with(")\n"), "{version}");
}

/// Runs `args` with a reader that has gone before anything is printed.
async fn without_reader(args: &[&str]) -> Output {
    let (reader, writer) = std::io::pipe().expect("pipes can be made");
    drop(reader);
    printing_to(args, writer.into()).await
}

async fn printing_to(args: &[&str], stdout: Stdio) -> Output {
    let child = holm(args).stdout(stdout).stderr(Stdio::piped()).spawn().expect("holm can be started");
    let ended = tokio::time::timeout(Duration::from_secs(30), child.wait_with_output());
    ended.await.expect("holm ends").expect("holm can be waited for")
}

#[tokio::test]
async fn commands_end_without_an_error_when_their_output_pipe_closes() {
    let (_server, endpoint) = cluster(|got| match got.target.as_str() {
        target if target.starts_with("/v1/events") => Act::Stream("text/event-stream", ":\n\n".into()),
        _ => Act::json(200, &json!({"items": [vm("ACTIVE", None)], "next": null, "revision": 3})),
    })
    .await;
    let cases: [&[&str]; 5] = [
        &["--help"],
        &["completion", "bash"],
        &["vm", "list", "--endpoint", &endpoint],
        &["vm", "list", "-o", "json", "--endpoint", &endpoint],
        &["vm", "list", "--watch", "--endpoint", &endpoint],
    ];
    for args in cases {
        let output = without_reader(args).await;
        assert_eq!((code(&output), stderr(&output)), (0, String::new()), "{args:?}");
    }
}

#[tokio::test]
async fn output_to_a_full_disk_is_an_error() {
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").expect("Linux has /dev/full");
    let output = printing_to(&["completion", "bash"], full.into()).await;
    assert_eq!(code(&output), 1);
    assert!(stderr(&output).starts_with("error: cannot write the output: "), "{}", stderr(&output));
}
