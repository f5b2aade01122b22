//! `holm access group …`

use serde_json::Value;

use crate::dev::Dev;

#[test]
fn group_with_a_path_is_set_listed_and_deleted() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let name = "/shops/help desk";
    let set = dev.good(&["access", "group", "set", name, "--role", "support", "--cells", "region=north"]);
    assert!(
        set.contains("has the role support for all projects, in the cells with region in (north)"),
        "{set}"
    );
    let listed: Value = serde_json::from_str(&dev.good(&["access", "group", "list", "-o", "json"])).unwrap();
    assert_eq!(listed[0]["name"], name);
    dev.good(&["access", "group", "delete", name]);
    assert!(dev.bad(&["access", "group", "delete", name]).contains("has no rights"));
    dev.good(&["access", "group", "delete", name, "--if-exists"]);
    assert!(dev.good(&["access", "sso", "show"]).contains("holm access web set"));
}
