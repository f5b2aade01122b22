//! The tokens of a top in its cell, and the access that remains when a person leaves.

use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};

use holm_testing::until_some;
use serde_json::{Value, json};

use super::wanted::{back_up, restore, restore_stopped, stop};
use crate::cluster::Cluster;
use crate::lost_disks::until;

const BEN: &str = "ben+it@example.com";

/// A closed cluster whose commands run as root on its first node.
fn closed(nodes: u8) -> Option<Cluster> {
    Cluster::up(nodes).map(close)
}

fn close(mut cluster: Cluster) -> Cluster {
    let socket = format!("unix:{}/api.sock", cluster.dev.nodes()[0]["run_dir"].as_str().unwrap());
    cluster.variables = vec![("HOLM_ENDPOINTS", socket)];
    cluster.good("access close");
    cluster
}

fn join(top: &Cluster, cell: &Cluster) {
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
}

fn top_and_cell() -> Option<(Cluster, Cluster)> {
    let (top, cell) = (closed(1)?, closed(1)?);
    join(&top, &cell);
    top.good("access token create anna --role administrator");
    until_tokens(&cell, &["anna"]);
    Some((top, cell))
}

fn until_tokens(cluster: &Cluster, names: &[&str]) {
    until(&format!("the tokens are {names:?}"), || {
        cluster.good("access token list -o name").lines().eq(names.iter().copied())
    });
}

/// A command with `login` on the last node.
fn logged_in(cluster: &Cluster, login: &str, line: &str) -> Command {
    let endpoint = format!("https://{}", cluster.dev.nodes().last().unwrap()["api"].as_str().unwrap());
    let variables = [("HOLM_TOKEN", login.trim()), ("HOLM_ENDPOINTS", endpoint.as_str())];
    let mut command = cluster.command(line);
    command.envs(variables);
    command
}

fn succeeds(cluster: &Cluster, login: &str, line: &str) -> bool {
    logged_in(cluster, login, line).output().unwrap().status.success()
}

/// The exit code and the errors of a removal, which is repeated until all cells have confirmed it.
fn confirmed_removal(top: &Cluster, name: &str) -> (i32, String) {
    until_some("the cells confirm the removal", || {
        let output = top.run(&format!("access person remove {name}"));
        Some((output.status.code().filter(|it| *it != 3)?, String::from_utf8(output.stderr).unwrap()))
    })
}

fn create_as(cluster: &Cluster, login: &str, token: &str) -> String {
    let output = logged_in(cluster, login, &format!("access token create {token} --role administrator"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn new_token_ends_with_the_person_who_created_it() {
    let Some(site) = closed(1) else { return };
    for name in ["anna", "ben", "cem"] {
        site.good(&format!("access person set {name}"));
    }
    let anna = site.good("access token create anna --role administrator");
    let laptop = create_as(&site, &anna, "laptop");
    let phone = create_as(&site, &laptop, "phone");
    for token in ["ben", "desk --owner cem"] {
        create_as(&site, &anna, token);
    }
    assert_eq!(site.json("access token show phone")["person"], "anna");
    let ci = create_as(&site, &anna, "ci --service");
    create_as(&site, &ci, "job");
    site.bad("access token create cem --role reader --service", &["name of a person"]);

    assert_eq!(site.warnings("access person remove anna"), "");
    assert!(!succeeds(&site, &laptop, "whoami") && !succeeds(&site, &phone, "whoami"));
    until_tokens(&site, &["ben", "ci", "desk", "job"]);
}

#[test]
fn removal_refuses_until_created_tokens_have_an_owner() {
    let Some(site) = closed(1) else { return };
    let anna = site.good("access token create anna --role administrator");
    let cron = create_as(&site, &anna, "cron");
    for token in ["deep", "ci"] {
        create_as(&site, &cron, token);
    }
    site.bad(
        "access person remove anna",
        &["no owner: ci, cron, deep.", "--delete-tokens", "--keep-as-services"],
    );
    assert!(site.good("access person unlink ci").contains("is a service"));
    site.bad("access person remove anna", &["no owner: cron, deep."]);
    assert_eq!(site.warnings("access person remove anna --keep-as-services"), "");
    until_tokens(&site, &["ci", "cron", "deep"]);
    assert_eq!(site.json("access token show deep")["service"], true);
}

#[test]
fn advised_commands_remove_the_remaining_access() {
    let Some((top, cell)) = top_and_cell() else { return };
    let create = format!("access token create {BEN} --role administrator");
    for (cluster, service) in [(&cell, "till"), (&top, "ci")] {
        let login = cluster.good(&create);
        assert!(succeeds(cluster, &login, &format!("access token create {service} --role reader")));
        assert!(succeeds(cluster, &login, "node token create"));
    }
    assert_eq!(top.json("access token show ci")["created_by"], BEN);
    let warnings = top.warnings(&format!("access token delete {BEN}"));
    assert!(warnings.contains(&format!("`holm --in-cell berlin access token delete {BEN}`")), "{warnings}");
    top.bad(
        &format!("access person remove {BEN}"),
        &["no person", "cell berlin still has", "to bar this address"],
    );

    let (login, remove) = (top.good(&create), format!("access person remove {BEN}"));
    top.bad(&remove, &["no owner: ci.", "--delete-tokens"]);
    assert!(succeeds(&top, &login, "whoami"));
    let removal = top.run(&format!("{remove} --delete-tokens"));
    assert!(
        String::from_utf8(removal.stdout)
            .unwrap()
            .contains(&format!("ended: the token {BEN}\nended: the token ci\nended: the join token"))
    );
    let (code, errors) = confirmed_removal(&top, BEN);
    assert_eq!(code, 1, "{errors}");
    for command in errors.split("error:").next().unwrap().split('`').filter_map(|it| it.strip_prefix("holm "))
    {
        top.good(command);
    }
    assert!(!succeeds(&top, &login, "whoami"));
    until_tokens(&cell, &["anna"]);
    assert!(cell.list("node token list").is_empty() && top.list("node token list").is_empty());
    until("no access remains", || top.run(&remove).stderr.is_empty());

    assert!(top.list("access person list")[0]["removed_at"].is_string());
    top.bad(&create, &["was removed"]);
    top.good(&format!("access person readmit {BEN}"));
    top.good(&create);
    top.bad("access person remove typo", &["no person `typo`"]);
}

#[test]
fn owned_tokens_end_with_their_person_in_every_cell() {
    let Some((top, cell)) = top_and_cell() else { return };
    top.bad("access token create phone --role reader --owner ozlem", &["holm access person set ozlem"]);
    top.good("access person set ozlem --display-name Özlem");
    top.good("access token create phone --role reader --owner ozlem");
    top.good("access token create laptop --role operator");
    top.good("access person link ozlem laptop anna");
    top.good("access person unlink anna");
    until_tokens(&cell, &["anna", "laptop", "phone"]);
    let person = &top.list("access person list")[0];
    assert_eq!((&person["display_name"], &person["tokens"]), (&json!("Özlem"), &json!(["laptop", "phone"])));
    let removal = String::from_utf8(top.run("access person remove ozlem").stdout).unwrap();
    assert!(removal.contains("ended: the token laptop\nended: the token phone"), "{removal}");
    until_tokens(&cell, &["anna"]);
}

#[test]
fn removal_names_the_tokens_that_a_person_created_in_a_cell() {
    let Some((top, cell)) = top_and_cell() else { return };
    let create = "access token create laptop --role administrator --owner";
    top.good("access person set rita");
    let login = top.good(&format!("{create} rita"));
    for token in ["script", "till --service"] {
        assert!(succeeds(
            &top,
            &login,
            &format!("--in-cell berlin access token create {token} --role reader")
        ));
    }
    assert!(top.good("access audit --actor rita").contains("script"));
    top.good("access token delete laptop");
    until_tokens(&cell, &["anna", "script", "till"]);
    let (code, errors) = confirmed_removal(&top, "rita");
    assert!(code == 1 && errors.contains("`holm --in-cell berlin access token delete script`"), "{errors}");

    top.good("access person set kai");
    let login = top.good(&format!("{create} kai"));
    assert!(succeeds(&top, &login, "--in-cell berlin access token create later --role reader"));
    assert!(!confirmed_removal(&top, "rita").1.contains("later"));
}

#[test]
fn removal_fails_while_a_token_has_lost_its_creator() {
    let Some((top, cell)) = top_and_cell() else { return };
    for (cluster, old, new) in [(&top, "pc", "laptop"), (&cell, "till", "register")] {
        let login = cluster.good(&format!("access token create {old} --role administrator"));
        create_as(cluster, &login, new);
        cluster.good(&format!("access token delete {old}"));
    }
    for (advice, remedy) in [
        ("`holm access token delete laptop`", "access person unlink laptop"),
        (
            "`holm --in-cell berlin access token delete register`",
            "--in-cell berlin access token delete register",
        ),
    ] {
        let (code, errors) = confirmed_removal(&top, "anna");
        assert!(code == 1 && errors.contains(advice), "{errors}");
        top.good(remedy);
    }
    assert_eq!(confirmed_removal(&top, "anna"), (0, String::new()));
}

#[test]
fn reused_or_handed_over_token_hides_nothing_in_a_cell() {
    let Some((top, _cell)) = top_and_cell() else { return };
    top.good("access person set sam");
    for (token, made) in [("ci --service", "first"), ("laptop --owner sam", "second")] {
        let login = top.good(&format!("access token create {token} --role administrator"));
        assert!(succeeds(
            &top,
            &login,
            &format!("--in-cell berlin access token create {made} --role reader")
        ));
    }
    for line in ["token delete ci", "token create ci --role reader", "person unlink laptop"] {
        top.good(&format!("access {line}"));
    }
    let (code, errors) = confirmed_removal(&top, "sam");
    assert!(code == 1 && errors.contains("delete first`") && errors.contains("delete second`"), "{errors}");
}

#[test]
fn deleting_one_token_advises_nothing_against_its_owner() {
    let Some(site) = closed(1) else { return };
    site.good("access person set dan");
    for token in ["dan", "oldpc --owner dan"] {
        site.good(&format!("access token create {token} --role administrator"));
    }
    assert_eq!(site.warnings("access token delete oldpc"), "");
}

#[test]
fn removal_is_unconfirmed_while_a_cell_is_away() {
    let Some((top, cell)) = top_and_cell() else { return };
    cell.dev.kill_daemons();
    assert!(top.good("access token show anna").contains("cell berlin did not respond"));
    let removal = top.run("access person remove anna");
    assert_eq!(removal.status.code(), Some(3), "{removal:?}");
    assert!(String::from_utf8(removal.stderr).unwrap().contains("cell berlin"));
    cell.good("dev up");
    assert_eq!(confirmed_removal(&top, "anna"), (0, String::new()));
    until_tokens(&cell, &[]);
}

#[test]
fn copies_follow_labels_and_end_on_leaving() {
    let Some((top, cell)) = top_and_cell() else { return };
    top.good("access token create desk --role support --cells region=north");
    top.good("cell label berlin region=north");
    until_tokens(&cell, &["anna", "desk"]);
    let copy = cell.json("access token show desk");
    assert_eq!((&copy["effective_role"], &copy["cells"]), (&json!("support"), &Value::Null));
    top.good("cell label berlin region=south");
    until_tokens(&cell, &["anna"]);

    cell.good("access token create own --role reader");
    let left = cell.good("cell leave");
    assert_eq!(cell.good("access token list -o name"), "own\n");
    assert!(left.contains("ended: the token anna"), "{left}");
    join(&top, &cell);
    until_tokens(&cell, &["anna", "own"]);
}

#[test]
fn limited_administrator_is_warned_of_a_cell_relabelled_while_away() {
    let Some((top, cell)) = top_and_cell() else { return };
    top.good("cell label berlin region=north");
    let login = top.good("access token create nora --role administrator --cells region=north");
    top.good("access token create desk --role support --cells region=north");
    until_tokens(&cell, &["anna", "desk", "nora"]);
    stop(&cell);
    top.good("cell label berlin region=south");
    let output = logged_in(&top, &login, "access token delete desk").output().unwrap();
    let warnings = String::from_utf8(output.stderr).unwrap();
    assert!(warnings.contains("outside your limit") && !warnings.contains("berlin"), "{warnings}");
}

#[test]
fn last_use_on_another_node_survives_a_crash() {
    let Some(site) = closed(2) else { return };
    let create = "access token create deploy --role reader";
    let last_use = || site.json("access token show deploy")["last_use"].clone();
    assert!(succeeds(&site, &site.good(create), "whoami"));
    let file = site.data_dir(&site.dev.nodes()[1]["name"]).join("token-uses.json");
    until("the use is saved", || fs::read_to_string(&file).is_ok_and(|it| it.contains("deploy")));
    site.dev.kill_daemons();
    site.good("dev up");
    until("the use is shown", || last_use()["at"].is_string());
    site.good("access token delete deploy");
    site.good(create);
    assert!(last_use()["at"].is_null());
}

#[test]
fn removal_ends_an_open_console() {
    let Some(site) = closed(1) else { return };
    site.good("image import @/v1.raw --name v1");
    site.good("vm create till --image v1 --memory 64M --disk 1G");
    let login = site.good(&format!("access token create {BEN} --role support"));
    let output = fs::File::create(site.path("console")).unwrap();
    let mut console =
        logged_in(&site, &login, "vm console till").stdin(Stdio::piped()).stdout(output).spawn().unwrap();
    let mut input = console.stdin.take().unwrap();
    input.write_all(b"hello").unwrap();
    until("the guest echoes", || fs::read_to_string(site.path("console")).unwrap().contains("hello"));

    site.good(&format!("access person remove {BEN}"));
    until_some("the console ends", || console.try_wait().unwrap());
    assert!(!console.wait().unwrap().success());
    assert_eq!(site.vm("till")["status"], "ACTIVE");
}

#[test]
fn removed_cell_drops_its_copies_when_it_returns() {
    let Some((top, cell)) = top_and_cell() else { return };
    top.good("access token create ci --role reader");
    until_tokens(&cell, &["anna", "ci"]);
    stop(&cell);
    top.good("access token delete anna");
    let warnings = top.warnings("cell remove berlin");
    assert!(warnings.contains("`holm access token delete --if-exists ci`"), "{warnings}");
    assert!(warnings.contains("removed people and deleted tokens"), "{warnings}");
    cell.good("dev up");
    until("the cell has left", || !cell.run("cell top").status.success());
    assert_eq!(cell.good("access token list -o name"), "");
}

#[test]
#[ignore = "slow: runs a top and its cells"]
fn forgotten_cell_keeps_its_copies_until_it_rejoins() {
    let (Some(top), Some(cell)) = (closed(1), closed(1)) else { return };
    top.good("access token create anna --role administrator");
    back_up(&top);
    join(&top, &cell);
    top.good("access token create ci --role reader");
    until_tokens(&cell, &["anna", "ci"]);
    restore(&top);
    until("the cell has left", || !cell.run("cell top").status.success());
    until_tokens(&cell, &["anna", "ci"]);
    join(&top, &cell);
    until_tokens(&cell, &["anna"]);
}

#[test]
fn person_removed_in_a_cell_gets_no_new_copy() {
    let Some((top, cell)) = top_and_cell() else { return };
    cell.bad("access person remove anna", &["through the top", "probably still has access"]);
    top.good("access token delete anna");
    top.good("access token create anna --role reader");
    top.good("access token create ci --role reader");
    until_tokens(&cell, &["ci"]);
}

#[test]
#[ignore = "slow: runs a top and its cells"]
fn restored_top_of_a_lower_generation_names_the_cell_that_must_rejoin() {
    let Some((top, cell)) = top_and_cell() else { return };
    back_up(&top);
    let oldest = fs::read(top.path("state.holm")).unwrap();
    restore(&top);
    fs::remove_file(top.path("state.holm")).unwrap();
    back_up(&top);
    // Each restore needs a name that its backup does not have.
    let file = top.dev.path().join("dev.json");
    stop(&top);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("\"restored\"", "\"again\"")).unwrap();
    restore_stopped(&top);
    top.good("access token create ci --role reader");
    until_tokens(&cell, &["anna", "ci"]);

    fs::write(top.path("state.holm"), oldest).unwrap();
    restore(&top);
    until("the top knows that the cell is ahead", || {
        top.good("access token create probe --role reader");
        top.warnings("access token delete probe").contains("holm cell leave")
    });
    let receiver = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    top.good(&format!("alert target create ops --webhook http://{}/", receiver.local_addr().unwrap()));
    top.good("alert policy set --delay 0");
    let is_firing = || top.good("alert list").contains("cell-ignores-tokens");
    until("the alert has begun", is_firing);
    top.good("access token delete anna");
    cell.good("cell leave");
    join(&top, &cell);
    until_tokens(&cell, &[]);
    until("the alert has ended", || !is_firing());
}

#[test]
#[ignore = "slow: runs a top and its cells"]
fn restored_cell_drops_a_removed_person_and_restored_top_warns() {
    let Some((top, cell)) = top_and_cell() else { return };
    back_up(&top);
    back_up(&cell);
    confirmed_removal(&top, "anna");
    until_tokens(&cell, &[]);
    restore(&cell);
    until_tokens(&cell, &[]);

    assert!(restore(&top).contains("can bring back removed people"));
    until_tokens(&cell, &["anna"]);
    confirmed_removal(&top, "anna");
    until_tokens(&cell, &[]);
}

#[test]
fn cell_of_0_5_gets_limited_tokens_only_after_its_upgrade() {
    let Some(released) = holm_testing::released::folder_of("0.5.0", "a cell of 0.5.0") else { return };
    let (Some(top), Some(mut cell)) = (closed(1), Cluster::down()) else { return };
    cell.dev.holm = released.join("holm");
    cell.good("dev up --nodes 1 --hypervisor simulated");
    let mut cell = close(cell);
    cell.good("access token create ben --role administrator");
    join(&top, &cell);
    top.good("cell label berlin region=north");
    for token in [
        "desk --role support",
        "north --role reader --cells region=north",
        "ben --role reader",
        "ci --role reader",
    ] {
        top.good(&format!("access token create {token}"));
    }
    until_tokens(&cell, &["ben", "ci"]);
    top.bad("access person remove ben", &["--in-cell berlin access token delete ben"]);
    cell.good("cell leave");
    assert!(top.good("events --since 0").contains("stay valid in the former cell `berlin`"));
    join(&top, &cell);
    top.good("cell label berlin region=north");

    stop(&cell);
    cell.dev.holm = env!("CARGO_BIN_EXE_holm").into();
    cell.good("dev up");
    until("the version is raised", || cell.run("cluster upgrade").status.success());
    until_tokens(&cell, &["ben", "ci", "desk", "north"]);
}
