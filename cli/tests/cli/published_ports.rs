//! `holm vm set` with real daemons: changes of published ports name their losses, and never lose a concurrent change.

use serde_json::{Value, json};

use crate::dev::Dev;

/// A cluster with a VM `web` that publishes 8080:80 and 5353:53/udp.
fn cluster() -> Option<Dev> {
    let dev = Dev::new()?;
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let dir = tempfile::tempdir().expect("there is a temporary directory");
    let image = dir.path().join("debian.raw");
    std::fs::write(&image, vec![7; 1 << 20]).expect("a file can be written");
    dev.good(&["image", "import", image.to_str().expect("it is text")]);
    good(&dev, "vm create web --image debian --memory 64M --publish 8080:80 --publish 5353:53/udp");
    Some(dev)
}

fn good(dev: &Dev, command: &str) -> String {
    dev.good(&command.split(' ').collect::<Vec<_>>())
}

/// The exit code, stdout and stderr of a command.
fn outcome(dev: &Dev, command: &str) -> (Option<i32>, String, String) {
    let output = dev.holm_with(&command.split(' ').collect::<Vec<_>>(), &[]);
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

fn published(dev: &Dev) -> Value {
    let vm: Value = serde_json::from_str(&good(dev, "vm show web -o json")).expect("it is JSON");
    vm["ports"][0]["publish"].clone()
}

#[test]
fn set_commands_list_the_items_that_they_remove() {
    let Some(dev) = cluster() else { return };
    assert_eq!(good(&dev, "vm set web --publish-add 8443:443"), "VM web changed\n");
    assert_eq!(
        good(&dev, "vm set web --unpublish 5353/udp"),
        "VM web changed\nclosed published ports: 5353:53/udp\n"
    );
    assert_eq!(published(&dev), json!(["8080:80", "8443:443"]));
    for (command, expected) in [
        ("vm set web --unpublish 9000", "the VM publishes 8080:80, 8443:443"),
        ("vm set web --publish-add 8080:81", "--unpublish 8080:80"),
        ("vm set web --publish-add 22", "--allow-reserved-ports"),
    ] {
        let (code, _, errors) = outcome(&dev, command);
        assert!(code == Some(1) && errors.contains(expected), "{command}: {errors}");
    }
    let replaced = good(&dev, "vm set web --publish 22:22 --allow-reserved-ports");
    assert_eq!(replaced, "VM web changed\nclosed published ports: 8080:80, 8443:443\n");
    let (_, record, warnings) = outcome(&dev, "vm set web --publish 2222:22 --restart always -o json");
    assert_eq!(warnings, "warning: closed published ports: 22:22\n");
    assert_eq!(serde_json::from_str::<Value>(&record).expect("it is JSON")["closed_ports"], json!(["22:22"]));

    good(&dev, "vm stop web --force");
    let alone = good(&dev, "vm set web --no-network");
    assert_eq!(alone, "VM web changed\nclosed published ports: 2222:22\ndisconnected networks: default\n");
    good(&dev, "scheduler set --isolated-nodes n1");
    let emptied = good(&dev, "scheduler set --isolated-nodes=");
    assert!(emptied.ends_with("\nremoved isolated nodes: n1\n"), "{emptied}");
}

#[test]
fn concurrent_changes_of_single_ports_all_take_effect() {
    let Some(dev) = cluster() else { return };
    let changes =
        (9001..=9008).map(|port| format!("--publish-add {port}")).chain(["--unpublish 8080".to_owned()]);
    std::thread::scope(|scope| {
        for change in changes {
            let dev = &dev;
            scope.spawn(move || good(dev, &format!("vm set web {change}")));
        }
    });
    let mut ports: Vec<String> = serde_json::from_value(published(&dev)).expect("a list");
    ports.sort();
    let expected = (9001..=9008).map(|port| format!("{port}:{port}"));
    assert_eq!(ports, ["5353:53/udp".to_owned()].into_iter().chain(expected).collect::<Vec<_>>());
}
