//! Site files, with real daemons and simulated guests.

mod evidence;
mod generated;
mod help_desk;
mod holds;
mod inputs;
mod links;
mod local_changes;
mod lost_images;
mod names;
mod people;
mod planning;
mod refusals;
mod remote;
mod results;
mod rollouts;
pub mod slow_link;
mod undo;
mod wanted;
mod whole;

use std::fs;

use holm_testing::until_some;
use serde_json::Value;

use crate::cluster::{Cluster, noise};

const ALLOWED: &str = "--allow-restart --allow-rebuild --allow-replace --prune";

const SHOP: &str = "version: 1
name: shop
variables: {image: v1, memory: 128M}
images: [{name: v1, source: v1.raw}, {name: v2, source: v2.raw}]
networks: [{name: tills, subnet: 10.77.0.0/24}]
security_groups:
  - name: web
    rules: [{direction: ingress, protocol: TCP, ports: 443}]
volumes: [{name: data, size: 1G}]
vms:
  - name: db
    image: ${image}
    memory: ${memory}
    disk: 1G
    volumes: [data]
    networks: [{network: tills, security_groups: [web]}]
    publish: ['8443:443']
    snapshot_schedule: {every: 1d, keep: 2}
    user_data_file: secret.yaml
";

impl Cluster {
    pub fn up(nodes: u8) -> Option<Self> {
        let cluster = Self::down()?;
        cluster.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
        cluster.put("v1.raw", noise(1 << 20));
        cluster.put("v2.raw", noise(1 << 20));
        cluster.put("secret.yaml", "#cloud-config\npassword: swordfish\n");
        Some(cluster)
    }

    fn put(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    fn vm(&self, name: &str) -> Value {
        self.json(&format!("vm show {name}"))
    }
}

#[test]
fn file_is_applied_exported_and_changed_only_with_the_matching_options() {
    let Some(site) = Cluster::up(1) else { return };
    site.put("site.yaml", SHOP);
    assert!(site.good("diff -f @/site.yaml").contains("+ VM db (live)"));
    site.good("apply -f @/site.yaml");
    assert_eq!(site.good("diff -f @/site.yaml --exit-code"), "");
    let export = site.good("export");
    assert!(!export.contains("swordfish"), "{export}");
    site.put("export.yaml", export);
    assert_eq!(site.good("diff -f @/export.yaml --exit-code"), "");

    let id = site.vm("db")["id"].clone();
    let changes = [
        ("--set memory=256M", "(live)", ""),
        ("--set memory=128M", "(needs a restart)", "--allow-restart"),
        ("--set image=v2", "(destroys data: replaces the root disk)", "--allow-rebuild"),
    ];
    for (variable, mark, option) in changes {
        let diff = site.good(&format!("diff -f @/site.yaml {variable}"));
        assert!(diff.contains(mark), "{diff}");
        if !option.is_empty() {
            site.bad(&format!("apply -f @/site.yaml {variable}"), &["line 11", option]);
        }
        site.good(format!("apply -f @/site.yaml {variable} {option}").trim());
        assert_eq!(site.good(&format!("diff -f @/site.yaml {variable}")), "");
    }
    assert_eq!((&site.vm("db")["id"], site.list("snapshot list db").len()), (&id, 0));

    site.put("site.yaml", format!("{SHOP}    priority: 5\n"));
    site.bad("apply -f @/site.yaml --allow-rebuild --allow-restart", &["--allow-replace"]);
    site.good("apply -f @/site.yaml --allow-replace");
    assert_ne!(site.vm("db")["id"], id);

    site.good("vm create other --image v1 --memory 64M --disk 1G");
    site.put("site.yaml", "version: 1\nname: shop\nimages: [v1]\n");
    site.bad("apply -f @/site.yaml", &["--prune"]);
    site.good("apply -f @/site.yaml --prune");
    assert_eq!([site.good("vm list -o name"), site.good("volume list -o name")], ["other\n", "data\n"]);
}

#[test]
fn mistake_anywhere_in_the_file_changes_nothing() {
    let Some(site) = Cluster::up(1) else { return };
    let cases = [
        ("    colour: red\n", "line 20: unknown key `colour`"),
        ("    disk: 2G\n", "line 20: the key `disk` is already on line 14"),
        ("    description: ${store}\n", "line 20: the variable `store` has no value"),
        ("  - {name: big, image: v1, memory: 900T}\n", "line 20: VM big"),
        ("  - {name: big, image: v1, memory: 512G, disk: 1G}\n", "line 20: VM big does not fit"),
        (
            "  - {name: web, image: v1, memory: 64M, disk: 1G, volumes: [data]}\n",
            "line 20: VM web is refused",
        ),
    ];
    for (addition, expected) in cases {
        site.put("site.yaml", format!("{SHOP}{addition}"));
        site.bad("apply -f @/site.yaml", &[expected]);
    }
    for kind in ["image", "volume", "vm", "site"] {
        assert_eq!(site.good(&format!("{kind} list -o name")), "");
    }
}

#[test]
fn local_edit_is_reported_and_then_kept_or_reverted() {
    let Some(site) = Cluster::up(1) else { return };
    site.put("site.yaml", SHOP);
    site.good("apply -f @/site.yaml");
    site.good("vm resize db --memory 256M");
    site.put("site.yaml", format!("{SHOP}    description: stock\n"));
    assert!(site.good("diff -f @/site.yaml").contains("memory 256M -> 128M (local edit"));
    site.bad("apply -f @/site.yaml --allow-restart", &["--keep-edits or --revert-edits"]);
    site.good("apply -f @/site.yaml --keep-edits");
    let diff = site.good("diff -f @/site.yaml");
    assert!(diff.contains("local edit") && !diff.contains("description"), "{diff}");
    site.good("apply -f @/site.yaml --revert-edits --allow-restart");
    assert_eq!(site.good("diff -f @/site.yaml"), "");
}

/// Nothing listens in a simulated guest, so it fails every readiness check.
#[test]
fn failed_update_returns_to_the_old_root_disk_and_keeps_the_data_of_volumes() {
    use std::os::unix::fs::FileExt;

    let Some(site) = Cluster::up(1) else { return };
    site.put("site.yaml", SHOP);
    site.good("apply -f @/site.yaml");
    let volume = site.json("volume show data");
    let volume = site
        .data_dir(&site.vm("db")["node"])
        .join("vms/volumes")
        .join(format!("{}.img", volume["id"].as_str().unwrap()));
    let write = |path, text: &[u8; 4]| {
        fs::File::options().write(true).open(path).unwrap().write_all_at(text, 0).unwrap()
    };
    let read = |path| {
        let mut text = [0; 4];
        fs::File::open(path).unwrap().read_exact_at(&mut text, 0).map(|()| text).unwrap()
    };
    write(site.disk("db"), b"root");
    site.put("site.yaml", format!("{SHOP}    readiness: {{port: 443, timeout: 10s}}\n"));
    site.good("apply -f @/site.yaml --set image=v2 --allow-rebuild --no-wait");
    until_some("the VM has the new image", || (site.vm("db")["image"]["name"] == "v2").then_some(()));
    write(volume.clone(), b"sale");
    let ended = until_some("the update has failed", || {
        Some(site.json("site show shop")).filter(|it| it["stage"] == "failed")
    });
    assert!(ended["message"].as_str().unwrap().contains("has returned to its old root disk"), "{ended}");
    let vm = site.vm("db");
    assert!(vm["image"]["name"] == "v1" && vm["status"] == "ACTIVE", "{vm}");
    assert_eq!([read(site.disk("db")), read(volume)], [*b"root", *b"sale"]);
}

#[test]
fn file_recreates_a_vm_that_is_still_being_deleted() {
    let Some(site) = Cluster::up(2) else { return };
    let vms = "vms: [{name: db, image: v1, memory: 64M, disk: 1G}]";
    site.put("site.yaml", format!("version: 1\nname: shop\nimages: [{{name: v1, source: v1.raw}}]\n{vms}\n"));
    site.good("image import @/v1.raw --name v1");
    site.good("vm create db --image v1 --memory 64M --disk 1G");
    let earlier = site.vm("db");
    // A node cannot finish a deletion without its storage.
    let storage = site.data_dir(&earlier["node"]).join("vms");
    let hidden = storage.with_file_name("hidden");
    fs::rename(&storage, &hidden).unwrap();
    site.good("vm delete db --no-wait");

    site.good("apply -f @/site.yaml --no-wait");
    until_some("the application names its obstacle", || {
        site.good("site show shop")
            .contains("the earlier VM `db` is still being deleted on node")
            .then_some(())
    });
    fs::rename(&hidden, &storage).unwrap();
    until_some("the new VM runs", || {
        site.list("vm list").into_iter().find(|vm| vm["id"] != earlier["id"] && vm["status"] == "ACTIVE")
    });
}
