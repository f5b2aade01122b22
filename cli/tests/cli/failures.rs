//! Commands that fail: a server that is down, wrong or refuses, and wrong usage. Each has its exit code and a next
//! step.

use crate::program::test_server::{Act, Got, TestServer, nobody};
use crate::program::{cluster, code, holm, run, stderr, stdout};
use serde_json::{Value, json};

#[tokio::test]
async fn an_unreachable_server_is_reported_with_the_next_step() {
    let address = nobody().to_string();
    let output = run(&["vm", "list", "--endpoint", &address]).await;
    assert_eq!((code(&output), stdout(&output)), (3, String::new()));
    assert_eq!(
        stderr(&output),
        format!(
            "error: cannot reach Holm (http://{address}: connection refused)\n  hint: check that holmd is \
             running at that address (`systemctl status holmd`), or choose another node with --endpoint or HOLM_ENDPOINTS\n"
        )
    );
}

#[tokio::test]
async fn with_json_a_failure_is_a_problem_on_stderr() {
    let address = nobody().to_string();
    let create = ["-o", "json", "vm", "create", "a", "--flavor", "f", "--image", "i", "--endpoint", &address];
    let output = run(&create).await;
    assert_eq!((code(&output), stdout(&output)), (3, String::new()));
    let problem: Value = serde_json::from_slice(&output.stderr).expect("stderr is JSON");
    assert_eq!((&problem["code"], &problem["exit_code"]), (&json!("unreachable"), &json!(3)));
}

#[tokio::test]
async fn a_missing_socket_and_a_foreign_service_have_different_errors() {
    let output = run(&["node", "list", "--endpoint", "unix:/nowhere/api.sock"]).await;
    assert_eq!(code(&output), 3);
    assert!(stderr(&output).contains("the socket does not exist"), "{}", stderr(&output));
    let web = TestServer::start(|_, _| Act::Answer(200, "text/html", "<html>".into())).await;
    let output = run(&["node", "list", "--endpoint", &web.address.to_string()]).await;
    assert_eq!(code(&output), 3);
    assert!(stderr(&output).contains("does not match this version of the Holm API"), "{}", stderr(&output));
}

#[tokio::test]
async fn endpoints_come_from_the_environment_too() {
    let address = nobody();
    let mut command = holm(&["cluster", "status"]);
    let output = command.env("HOLM_ENDPOINTS", format!("{address},{address}")).output().await.unwrap();
    assert_eq!(code(&output), 3);
    assert!(stderr(&output).contains(&address.to_string()));
    let output = holm(&["cluster", "status"]).env("HOLM_SOCKET", "/nowhere/x.sock").output().await.unwrap();
    assert!(stderr(&output).contains("unix:/nowhere/x.sock"), "{}", stderr(&output));
}

#[tokio::test]
async fn error_about_a_local_file_names_the_option_and_a_next_step() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("plain"), "text").unwrap();
    let address = nobody().to_string();
    let cases = [
        ("vm create a --flavor f --image i --ssh-key nope", "--ssh-key"),
        ("vm create a --flavor f --image i --user-data nope", "--user-data"),
        ("keypair create a --public-key nope", "--public-key"),
        ("access token create a --role reader --certificate nope", "--certificate"),
        ("vm backup a --to nope", "--to"),
        ("image import plain --checksum-file nope", "--checksum-file"),
        ("cluster backup new.holm --passphrase-file nope", "--passphrase-file"),
        ("cluster backup nope/new.holm", "the directory nope does not exist"),
        ("cluster backup verify nope", "cannot read nope"),
        ("dev up --dir plain", "--dir"),
        ("dev guest nope/guest.elf", "cannot write nope/guest.elf"),
    ];
    for (line, expected) in cases {
        let mut command = holm(&line.split(' ').collect::<Vec<_>>());
        let output = command.current_dir(dir.path()).env("HOLM_ENDPOINTS", &address).output().await.unwrap();
        let message = stderr(&output);
        assert!(matches!(code(&output), 1 | 2), "{line}: {message}");
        assert!(message.contains(expected) && message.contains("hint: "), "{line}: {message}");
    }
}

#[tokio::test]
async fn wrong_usage_is_exit_code_2_and_names_the_way_out() {
    let cases: [(&[&str], &str); 12] = [
        (&["vm", "fly"], "unrecognized subcommand 'fly'"),
        (&["vm", "create", "web"], "--flavor <FLAVOR>"),
        (&["vm", "show", ""], "names and ids begin with a letter or a digit"),
        (&["vm", "list", "--status", "running"], "one of BUILD, ACTIVE"),
        (&["vm", "stop", "web", "--timeout", "soon"], "Use a form such as `30s`"),
        (&["vm", "stop", "web", "--timeout", "1s", "--force"], "cannot be used with"),
        (&["vm", "list", "--endpoint", "https://a:1"], "requires a login"),
        (&["flavor", "create", "f", "--memory", "lots"], "invalid value 'lots'"),
        (
            &["flavor", "create", "f", "--memory", "64", "--vcpus", "-1"],
            "must be a whole number between 1 and 254",
        ),
        (&["vm", "list", "--endpoint", ""], "--endpoint is empty"),
        (&["vm", "delete", "web", "--stale"], "--stale does not apply to this command"),
        (&["-o", "xml", "vm", "list"], "[possible values: table, json, yaml, name]"),
    ];
    for (args, expected) in cases {
        let output = run(args).await;
        assert_eq!((code(&output), stdout(&output)), (2, String::new()), "{args:?}");
        assert!(stderr(&output).contains(expected), "{args:?}: {}", stderr(&output));
    }
}

#[tokio::test]
async fn a_refusal_is_exit_code_1_with_the_clusters_words() {
    let refuse = |_: &Got| {
        let body = json!({
            "type": "urn:holm:problem:invalid_field", "title": "A field is not acceptable", "status": 422,
            "code": "invalid_field", "detail": "memory_mib is 15, must be even", "field": "memory_mib",
            "field_error": {"text": "is 15 MiB, must be even", "continues_name": true},
            "request_id": "r-9", "hint": "use an even number",
        });
        Act::Answer(422, "application/problem+json", body.to_string())
    };
    let (_server, endpoint) = cluster(refuse).await;
    let output = run(&["flavor", "create", "f", "--memory", "64", "--endpoint", &endpoint]).await;
    assert_eq!(code(&output), 1);
    assert_eq!(
        stderr(&output),
        "error: --memory is 15 MiB, must be even\n  hint: use an even number\n  request: r-9\n"
    );
}
