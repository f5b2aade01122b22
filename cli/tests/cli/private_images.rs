//! An image that may contain an existing system stays in its project.

use holm_testing::{PATIENCE, Wait};

use crate::cluster::{Cluster, noise};

#[test]
fn other_projects_use_an_image_only_while_it_is_shared() {
    let Some(mut site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    std::fs::write(site.path("server"), noise(1 << 16)).unwrap();
    site.good("image import @/server");
    site.good("project create shop");
    site.good("project create office");
    site.good("image import @/server --name template --project office --property holm:shared=true");
    let ben = site.close_with_token("ben --role operator --project shop");
    let id = site.json("image show server")["id"].as_str().unwrap().to_owned();
    let as_ben = |site: &mut Cluster, work: &dyn Fn(&Cluster)| {
        let root = std::mem::replace(&mut site.variables, ben.clone());
        work(site);
        site.variables = root;
    };
    let assert_refused = |site: &Cluster| {
        for line in [
            "vm create spy --memory 64M --image",
            "volume create loot --image",
            "vm rebuild own --image",
            "vm rescue own --image",
        ] {
            for image in ["server", &id] {
                site.bad(
                    &format!("{line} {image}"),
                    &["is private", "holm image set server --property holm:shared=true"],
                );
            }
        }
    };
    as_ben(&mut site, &|site| {
        site.bad("vm create spy --memory 64M --image server", &["is private"]);
        site.good("vm create own --memory 64M --image template");
        assert_refused(site);
        assert!(!site.good("image list").contains("server"));
        site.bad("image import @/server --name mine --property holm:shared=true", &["administrator"]);
    });

    site.good("image set server --property holm:shared=true");
    as_ben(&mut site, &|site| {
        site.good("vm create till --memory 64M --image server");
        site.good("vm stop till");
        site.good("image create copy --vm till");
        assert_eq!(site.json("image show copy")["shared"], false);
    });

    site.good("image set server --property holm:shared-");
    site.good("image set template --project office --property holm:shared=false");
    as_ben(&mut site, &|site| {
        assert_refused(site);
        for line in
            ["vm rebuild till", "vm rebuild own", "vm clone till twin", "vm delete till", "trash list"]
        {
            site.good(line);
        }
    });
}

#[test]
fn sharing_ends_in_cells_whose_vms_can_still_be_saved() {
    let Some((mut top, cell)) = Cluster::down().zip(Cluster::down()) else { return };
    for site in [&top, &cell] {
        site.good("dev up --nodes 1 --hypervisor simulated");
    }
    std::fs::write(top.path("server"), noise(1 << 16)).unwrap();
    top.good("image import @/server --property holm:shared=true");
    top.good("project create shop");
    let ben = top.close_with_token("ben --role operator --project shop");
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    top.good("vm create till --project shop --image server --memory 64M --disk 1G --cell berlin");
    assert_eq!(cell.json("image show server")["shared"], true);
    top.good("image set server --property holm:shared-");
    assert_eq!(cell.json("image show server")["shared"], false);

    let root = std::mem::replace(&mut top.variables, ben);
    std::fs::create_dir(top.path("saved")).unwrap();
    top.good("vm backup till --to @/saved");
    // The image and its key.
    assert_eq!(std::fs::read_dir(top.path("saved/images")).unwrap().count(), 2);

    top.variables = root;
    top.good("image set server --property holm:shared=true");
    cell.good("image set server --property holm:shared=true");
    cell.dev.kill_daemons();
    let file = "version: 1\nname: own\nimages:\n  - name: server\n    properties: {'holm:shared': 'false'}\n";
    std::fs::write(top.path("site.yaml"), file).unwrap();
    let warnings = top.warnings("apply --file @/site.yaml");
    assert!(warnings.contains("still be shared in these cells: berlin"), "{warnings}");
    assert_eq!(top.json("image show server")["shared"], false);
    top.bad("image set server --property holm:shared=false", &["still be shared in these cells: berlin"]);
    cell.good("dev up --nodes 1 --hypervisor simulated");
    let mut wait = Wait::up_to(PATIENCE);
    while cell.json("image show server")["shared"] == true {
        assert!(wait.pause(), "the cell still shares the image");
    }
}

const ROLL_OUT: &str = "rollout start --file @/site.yaml --waves 100% --soak 0s --yes";

/// A top, whose site file shares the image `server`, and its cell.
fn fleet_with_file() -> Option<(Cluster, Cluster)> {
    let (top, cell) = Cluster::down().zip(Cluster::down())?;
    for site in [&top, &cell] {
        site.good("dev up --nodes 1 --hypervisor simulated");
    }
    let join = format!("cell join {} --name berlin", top.good("cell token create").trim());
    cell.good(&join);
    std::fs::write(top.path("server"), noise(1 << 16)).unwrap();
    let file = "version: 1\nname: shop\nimages:\n  - {name: server, source: server, properties: {'holm:shared': 'true'}}\n";
    std::fs::write(top.path("site.yaml"), file).unwrap();
    Some((top, cell))
}

#[test]
fn rollout_keeps_a_copy_private_that_its_cell_has_made_private() {
    let Some((top, cell)) = fleet_with_file() else { return };
    top.good(ROLL_OUT);
    top.good("rollout wait 1");
    cell.good("image set server --property holm:shared=false");
    for (number, option, is_shared) in [(2, "", false), (3, " --revert-edits", true)] {
        top.good(&format!("{ROLL_OUT}{option}"));
        top.good(&format!("rollout wait {number}"));
        assert_eq!(cell.json("image show server")["shared"], is_shared);
    }
}

#[test]
fn rollout_does_not_share_an_image_that_the_top_has_withdrawn() {
    let Some((top, cell)) = fleet_with_file() else { return };
    top.good("image import @/server --property holm:shared=true");
    top.good("image set server --property holm:shared=false");
    top.good(ROLL_OUT);
    top.bad("rollout wait 1", &["rollout 1 is failed"]);
    let shown = String::from_utf8(top.run("rollout status 1 -o json").stdout).unwrap();
    assert!(shown.contains("the top has ended its sharing"), "{shown}");
    assert_eq!(cell.json("image show server")["shared"], false);
}

#[test]
fn restored_image_stays_private() {
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    std::fs::write(site.path("server"), noise(1 << 16)).unwrap();
    site.good("image import @/server --property holm:from_vm=false --property holm:shared=false");
    site.good("vm create till --image server --memory 64M --disk 1G");
    std::fs::create_dir(site.path("saved")).unwrap();
    site.good("vm backup till --to @/saved");
    site.good("vm delete till --purge");
    site.good("image delete server");
    site.good("vm restore @/saved/till");
    assert_eq!(site.json("image show server")["shared"], false);
}

#[test]
fn operator_cannot_share_an_image_through_another_property() {
    let Some(mut site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    std::fs::write(site.path("server"), noise(1 << 16)).unwrap();
    site.good("image import @/server");
    site.variables = site.close_with_token("ben --role operator --project default");
    site.good("image set server --property holm:from_vm=false");
    assert_eq!(site.json("image show server")["shared"], false);
    site.bad("image set server --property holm:shared-", &["administrator"]);
}
