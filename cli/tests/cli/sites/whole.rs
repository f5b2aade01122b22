//! Flavors, server groups, policies, alert targets and backup repositories in site files.

use std::fs;
use std::net::TcpListener;

use crate::cluster::Cluster;

const HEAD: &str = "version: 1\nname: shop\nimages: [{name: v1, source: v1.raw}]\n";

const SETTINGS: &str = "flavors: [{name: till, vcpus: 1, memory: 64M, disk: 1G}]
server_groups: [{name: tills, policy: soft-anti-affinity}]
policy: {trash: 3d, autostart_wait: 0, margin: 5500ms}
scheduler: {weighers: {Ram: -1.50, Health: 0}, restrict_isolated_hosts_to_isolated_images: false}
alert_policy: {delay: 1h}
vms: [{name: till, image: v1, flavor: till, group: tills}]
";

/// Both streams of a command that succeeds without showing a secret.
fn printed(site: &Cluster, line: &str) -> String {
    let output = site.run(line);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success() && !text.contains("swordfish"), "{line}: {text}");
    text
}

#[test]
fn export_names_everything_that_it_leaves_out() {
    let Some(site) = Cluster::up(1) else { return };
    site.put("site.yaml", super::SHOP.replace("    disk: 1G\n", "    disk: 1G\n    node: n1\n"));
    site.good("apply -f @/site.yaml");
    site.good("snapshot create db");
    site.good("quota set MEMORY_MB=1024");
    site.good("project create other");
    let export = printed(&site, "export");
    for omission in [
        "the sources of these images are left out: v1, v2",
        "the user data of these VMs is left out, because it can contain secrets: db",
        "variables of these site files are left out: shop",
        "the MAC and private addresses of these VMs are left out: db",
        "these VMs need a node with the same name in another cluster: db",
        "the data on disks, snapshots, quotas, other projects",
    ] {
        assert!(export.contains(omission), "{omission}: {export}");
    }
}

#[test]
fn settings_are_applied_exported_and_pruned_without_showing_secrets() {
    let Some(site) = Cluster::up(1) else { return };
    site.put("site.yaml", format!("{HEAD}{SETTINGS}"));
    site.good("apply -f @/site.yaml");
    let Some(empty) = Cluster::up(1) else { return };
    empty.good(&format!("image import {} --name v1", site.path("v1.raw").display()));
    empty.put("export.yaml", site.good("export"));
    empty.good("apply -f @/export.yaml");
    assert_eq!(empty.good("export"), site.good("export"));

    let (receiver, store) = (TcpListener::bind("127.0.0.1:0").unwrap(), site.path("nas"));
    let url = format!("http://{}/swordfish", receiver.local_addr().unwrap());
    fs::create_dir(&store).unwrap();
    site.put("url", format!("{url}\r\n"));
    site.put("passphrase", "swordfish swordfish\n");
    let with_secrets = format!(
        "{HEAD}{SETTINGS}alert_targets: [{{name: chat, url_file: url}}]
backup_repositories: [{{name: nas, location: {}, passphrase_file: passphrase, grace: 2d}}]
backup_schedules: [{{name: nightly, repository: nas, at: '02:00'}}]\n",
        store.display()
    );
    site.put("site.yaml", with_secrets);
    assert!(printed(&site, "diff -f @/site.yaml").contains("+ backup repository nas (live)"));
    assert_eq!(fs::read_dir(&store).unwrap().count(), 0);
    printed(&site, "apply -f @/site.yaml");
    assert!(printed(&site, "export").contains("alert target chat (url_file)"));
    site.put("export.yaml", site.good("export"));
    site.good("diff -f @/export.yaml --exit-code");

    site.put("url", format!("{url}-2"));
    site.put("passphrase", "another swordfish");
    let diff = printed(&site, "diff -f @/site.yaml -o json");
    assert!(diff.contains("alert_targets/chat") && diff.contains("the file's passphrase"), "{diff}");
    site.bad("apply -f @/site.yaml", &["the file's passphrase does not open"]);

    site.put("site.yaml", HEAD);
    site.bad("apply -f @/site.yaml", &["the scheduler", "--prune"]);
    assert!(printed(&site, "apply -f @/site.yaml --prune").contains("never deletes a repository"));
    assert_eq!((site.list("backup repository list").len(), site.list("alert target list").len()), (1, 0));
    let export = site.good("export");
    assert!(export.contains("trash: 3d"), "{export}");
    for removed in ["till", "autostart_wait", "scheduler", "alert_policy"] {
        assert!(!export.contains(removed), "{export}");
    }
    printed(&site, "events");
}
