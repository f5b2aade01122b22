//! `holm operation` with real daemons, on restores whose command was killed.

use serde_json::Value;

use crate::program::{code, stderr, stdout};
use crate::vm_backup::Site;
use crate::vm_restore_killed::{WITHIN_DISK, kill_at};

fn operation(site: &Site, id: &str) -> Value {
    serde_json::from_str(&site.dev.good(&["operation", "show", id, "-o", "json"])).expect("it is JSON")
}

#[test]
fn repeated_restore_continues_the_same_operation() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    let args = [&format!("{share}/web"), "--name", "copy", "--off"];
    site.save("web", &share);
    kill_at(&site, WITHIN_DISK, &args);
    let id = site.dev.good(&["operation", "list", "-o", "name"]).trim().to_owned();
    assert!(site.dev.good(&["vm", "show", "copy"]).contains(&id));

    let command = format!("`holm vm restore {}`", args.join(" "));
    let waited =
        (0..600).map(|_| site.dev.holm_with(&["operation", "wait", &id[..6], "--timeout", "1s"], &[]));
    let mut waited = waited.inspect(|output| assert_eq!(code(output), 3, "{}", stderr(output)));
    assert!(waited.any(|output| stderr(&output).contains(&command)));
    let list = site.dev.good(&["operation", "list", "--state", "running"]);
    assert!(list.contains("waiting for the client") && list.contains(&command), "{list}");

    assert!(site.restore(&args).contains(&format!("is operation {id}")));
    assert_eq!(site.dev.good(&["operation", "list", "-o", "name"]).trim(), id);
    let waited = site.dev.good(&["operation", "wait", &id]);
    assert_eq!(waited, format!("operation {} succeeded. VM copy has its restored disk\n", &id[..8]));
    assert!(site.dev.bad(&["operation", "cancel", &id]).contains("already finished"));

    let variables = [("HOLM_COMPLETE", "bash"), ("_CLAP_IFS", "\n"), ("_CLAP_COMPLETE_INDEX", "3")];
    let complete = || stdout(&site.dev.holm_with(&["--", "holm", "operation", "show", &id[..2]], &variables));
    // Completion gives the cluster only one second.
    assert!((0..30).any(|_| complete() == id));
}

#[test]
fn cancellation_and_abandon_have_the_same_result() {
    let Some(site) = Site::new() else { return };
    let share = site.share();
    site.save("web", &share);
    for is_abandoned in [false, true] {
        let name = format!("copy-{is_abandoned}");
        kill_at(&site, WITHIN_DISK, &[&format!("{share}/web"), "--name", &name]);
        let id = site.vm(&name)["operation"].as_str().expect("the VM names its operation").to_owned();
        site.dev.good(&if is_abandoned {
            ["vm", "restore", "--abandon", &name]
        } else {
            ["operation", "cancel", "--", &id]
        });
        assert_eq!(operation(&site, &id)["result"]["code"], "cancelled");
        let waited = site.dev.holm_with(&["operation", "wait", &id], &[]);
        assert_eq!(code(&waited), 1);
        assert!(stderr(&waited).contains(&format!("VM {name} had no data yet, and was deleted")));
        assert_eq!(site.dev.good(&["vm", "list", "--status", "SHUTOFF", "-o", "name"]), "");
    }
}
