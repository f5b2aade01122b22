//! The advice before and after work on a host, with real daemons and the simulated hypervisor.

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;
use serde_json::Value;

use crate::dev::Dev;
use crate::program::{code, stderr, stdout};

#[test]
fn maintenance_returns_its_vms_and_fails_without_a_majority() {
    let Some(dev) = Dev::new() else { return };
    let holm = |line: &str| dev.holm_with(&line.split(' ').collect::<Vec<_>>(), &[]);
    let good = |line: &str| dev.good(&line.split(' ').collect::<Vec<_>>());
    let json = |line: &str| serde_json::from_str::<Value>(&good(line)).unwrap();
    let has = |text: String, words: &str| assert!(text.contains(words), "{words}: {text}");
    let until_prints =
        |line: &str, words: &str| until_some(words, || stdout(&holm(line)).contains(words).then_some(()));
    good("dev up --nodes 3 --hypervisor simulated");
    let guest = dev.path().join("guest.elf");
    dev.good(&["dev", "guest", guest.to_str().unwrap()]);
    dev.good(&["image", "import", guest.to_str().unwrap()]);
    good("vm create web --image guest --memory 64 --node n2");
    good("vm set web --any-node");

    until_prints("node maintenance n2 on --migrate --dry-run", "you could switch node `n2` off");
    let planned = holm("node maintenance n2 on --pinned keep --dry-run");
    assert_eq!(code(&planned), 1, "{}", stderr(&planned));
    has(stdout(&planned), "1 VM may still run on `n2`");
    assert_eq!(json("node show n2 -o json")["enabled"], true);
    has(good("node maintenance n2 on --migrate --max-pause 1m"), "you can switch node `n2` off");
    has(good("node maintenance n2 off"), "run `holm node maintenance n2 off --return-vms`");
    assert_eq!(good("node maintenance n2 off --return-vms"), "1 VM returned to n2\n");
    assert_eq!(json("vm show web -o json")["node"], "n2");

    good("node maintenance n2 on --pinned stop");
    send_signal(dev.pid(2), Signal::SIGKILL);
    until_prints("node show n2", "the voter `n3` is down");
    let repeated = holm("node maintenance n2 on");
    assert_eq!(code(&repeated), 1, "{}", stderr(&repeated));
    has(stderr(&repeated), "error: you must leave node `n2` on");
}
