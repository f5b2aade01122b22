//! The plans that depend on the real requests and on the history of a cluster.

use super::ALLOWED;
use crate::cluster::Cluster;

fn file(head: &str, vms: &[&str]) -> String {
    let vms =
        Vec::from_iter(vms.iter().map(|vm| format!("{{memory: 64M, disk: 1G, networks: [lan], {vm}}}")));
    format!(
        "version: 1\n{head}\nimages: [{{name: v1, source: v1.raw}}, {{name: v2, source: v2.raw}}]
networks: [{{name: lan, subnet: 10.77.0.0/24}}]\nvolumes: [{{name: data, size: 1G}}]\nvms: [{}]\n",
        vms.join(", ")
    )
}

#[test]
fn refusals_precede_all_changes_and_prune_follows_restores_and_renames() {
    let Some(site) = Cluster::up(1) else { return };
    let b = "name: b, image: v1, volumes: [data]";
    site.put(
        "site.yaml",
        file("name: shop", &["name: a, image: v1, same_host: [b], publish: ['8080:80']", b]),
    );
    site.good("apply -f @/site.yaml");

    let id = site.vm("a")["id"].clone();
    let vms = [
        "name: a, image: v1, user_data_file: secret.yaml, volumes: [data]",
        "name: b, image: v2, volumes: [data]",
    ];
    site.put("site.yaml", file("name: shop", &vms));
    site.bad(&format!("apply -f @/site.yaml {ALLOWED}"), &["VM a: user_data is refused"]);
    assert_eq!(site.vm("a")["id"], id);

    std::fs::create_dir(site.path("usb")).unwrap();
    let folder = site.good("vm backup a --to @/usb -o name");
    site.good("vm delete a");
    let warnings = site.json("diff -f @/site.yaml")["warnings"].to_string();
    assert!(warnings.contains("VM a gets a blank disk"), "{warnings}");
    site.good(&format!("vm restore {}", folder.trim()));
    let vms = [b, "name: c, image: v1, publish: ['8080:80']"];
    site.put("site.yaml", file("name: store", &[b]));
    let warnings = site.json("diff -f @/site.yaml")["warnings"].to_string();
    assert!(
        warnings.contains("renamed_from: shop") && warnings.contains("holm site forget shop"),
        "{warnings}"
    );
    site.put("site.yaml", file("name: store\nrenamed_from: shop", &vms));
    site.bad("apply -f @/site.yaml", &["VM a is no longer in the file"]);
    site.good("apply -f @/site.yaml --prune");
    assert_eq!([site.good("vm list -o name"), site.good("site list -o name")], ["b\nc\n", "store\n"]);
}
