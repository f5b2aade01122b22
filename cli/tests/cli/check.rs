//! `holm check` and `GET /v1/check` against real daemons.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use futures::future::join_all;
use holm_api::check::{CheckReport, Finding, Level};
use holm_harness::Client;
use holm_harness::client::Call;
use holm_testing::{Wait, send_signal};
use nix::sys::signal::Signal;

use crate::dev::Dev;

const PATIENCE: Duration = Duration::from_secs(120);

async fn report(dev: &Dev) -> CheckReport {
    let address: SocketAddr =
        dev.nodes()[0]["api"].as_str().expect("an address").parse().expect("it is valid");
    let call = Call::get("/v1/check").limit(Duration::from_secs(20));
    Client::new(address).call(call).await.expect("the node responds").body
}

/// The findings without those that only the command has, and without the texts that change between two checks.
fn comparable(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.retain(|finding| finding.check != "endpoints");
    for finding in &mut findings {
        // Only the route has places in the web page.
        finding.next_actions.clear();
        if ["states", "conditions"].contains(&finding.check.as_str()) {
            finding.message.clear();
        }
    }
    findings
}

/// Waits until the command and the route agree on findings that include `expected`.
async fn until_both_report(dev: &Dev, expected: (&str, Level, &str)) {
    let (mut wait, (check, level, text)) = (Wait::up_to(PATIENCE), expected);
    loop {
        let output = dev.holm_with(&["check", "-o", "json"], &[]);
        let printed = comparable(serde_json::from_slice(&output.stdout).unwrap_or_default());
        let served = comparable(report(dev).await.findings);
        let is_expected = |finding: &Finding| {
            finding.check == check && finding.level == level && finding.message.contains(text)
        };
        if printed == served && served.iter().any(is_expected) {
            return;
        }
        assert!(wait.pause_async().await, "expected {expected:?}\ncommand: {printed:#?}\nroute: {served:#?}");
    }
}

#[tokio::test]
async fn route_and_command_agree_while_nodes_fail() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "3", "--hypervisor", "simulated"]);
    let guest = dev.path().join("guest.elf").display().to_string();
    dev.good(&["dev", "guest", &guest]);
    dev.good(&["image", "import", &guest]);
    dev.good(&["project", "create", "shop"]);
    dev.good(&["flavor", "create", "tiny", "--memory", "64"]);
    dev.good(&[
        "vm",
        "create",
        "web",
        "--flavor",
        "tiny",
        "--image",
        "guest",
        "--node",
        "n3",
        "--project",
        "shop",
    ]);
    until_both_report(&dev, ("quorum", Level::Ok, "3 of 3 voters respond")).await;

    send_signal(dev.pid(2), Signal::SIGKILL);
    until_both_report(&dev, ("nodes", Level::Wrong, "node n3 is down: it does not respond at ")).await;
    until_both_report(&dev, ("vms", Level::Note, "on nodes that do not respond: shop/web")).await;

    // A suspended node accepts connections and never responds, so this check needs every time limit.
    send_signal(dev.pid(1), Signal::SIGSTOP);
    let begun = Instant::now();
    let is_lost = |finding: &Finding| finding.message.contains("1 of 3 voters respond, but a quorum needs 2");
    loop {
        // Ten checks in a row would exceed the time limit of a request.
        let reports = join_all((0..10).map(|_| report(&dev))).await;
        if reports[0].findings.iter().any(is_lost) && reports.iter().all(|report| *report == reports[0]) {
            break;
        }
        assert!(begun.elapsed() < PATIENCE, "callers share no report of the lost quorum: {reports:#?}");
    }
    send_signal(dev.pid(1), Signal::SIGKILL);
}
