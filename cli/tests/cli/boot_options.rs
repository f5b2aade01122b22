//! An initramfs, a missing seed, a console password and the type of a guest have their effect, or a warning says why not.

use std::fs;

use serde_json::json;

use crate::cluster::Cluster;
use crate::vm_backup::files;

const OPTIONS: &str = "--image disk --kernel linux --initramfs initrd --no-seed --memory 64M";

pub fn site() -> Option<Cluster> {
    let site = Cluster::down()?;
    site.good("dev up --nodes 2 --hypervisor simulated");
    site.good("dev guest @/linux");
    fs::write(site.path("initrd.img"), [b"070701".as_slice(), &[b'0'; 506]].concat()).unwrap();
    fs::write(site.path("disk"), [1; 4096]).unwrap();
    assert!(site.good("image import @/initrd.img").contains("initramfs"));
    site.good("image import @/linux");
    site.good("image import @/disk");
    Some(site)
}

fn assert_has_options(site: &Cluster, name: &str) {
    let vm = site.json(&format!("vm show {name}"));
    assert_eq!(
        json!([vm["kernel"]["name"], vm["initramfs"]["name"], vm["no_seed"]]),
        json!(["linux", "initrd", true])
    );
}

#[test]
fn initramfs_and_missing_seed_follow_the_vm() {
    let Some(site) = site() else { return };
    site.good(&format!("vm create web {OPTIONS}"));
    site.bad("image delete initrd", &["web"]);
    site.good("vm migrate web");
    assert!(site.warnings("vm clone web copy --off").contains("because it has no seed"));
    assert_has_options(&site, "copy");
    site.good("vm delete copy");
    site.good("trash restore copy");
    assert_has_options(&site, "copy");
    assert!(site.good("export").contains("initramfs: initrd"));

    files::add_quick_key(site.path("out"));
    site.good("vm backup web --to @/out");
    let folder = fs::read_dir(site.path("out/web")).unwrap().next().unwrap().unwrap().path();
    let record = files::record(&folder);
    assert_eq!(record["format"], 4);
    assert!(
        site.warnings(&format!("vm restore {} --name twin --off", folder.display())).contains("and no seed")
    );
    site.good("vm delete web copy twin --purge");
    site.good("image delete initrd");
    site.good(&format!("vm restore {}", folder.display()));
    assert_has_options(&site, "web");
}

#[test]
fn site_file_gives_a_kernel_its_initramfs() {
    let Some(site) = site() else { return };
    let file = "version: 1\nname: shop\nimages: [{name: own, source: initrd.img}]
vms: [{name: setup, image: linux, initramfs: own, no_seed: true, memory: 64M}]\n";
    fs::write(site.path("site.yaml"), file).unwrap();
    site.good("apply -f @/site.yaml");
    assert_eq!(site.json("vm show setup")["initramfs"]["name"], "own");
    site.good("apply -f @/site.yaml");
}

#[test]
fn initramfs_is_refused_where_it_cannot_work() {
    let Some(site) = site() else { return };
    for (options, cause) in [
        ("--image disk --initramfs initrd", "only with a kernel"),
        ("--image linux --initramfs linux", "not an initramfs"),
        ("--image initrd", "cannot boot alone"),
        ("--image disk --kernel initrd", "cannot boot alone"),
    ] {
        site.bad(&format!("vm create web --memory 64M {options}"), &[cause]);
    }
    site.good("vm create web --memory 64M --disk 1G --image linux --initramfs initrd");
    site.bad("vm rebuild web --image disk", &["initramfs"]);
    site.bad("vm rebuild web --image initrd", &["cannot boot alone"]);
}

#[test]
fn password_that_does_not_reach_the_guest_is_refused() {
    let Some(site) = site() else { return };
    fs::write(site.path("password"), "correct horse").unwrap();
    let cases = [
        ("chpasswd: {users: [{name: root, password: x}]}", true),
        ("chpasswd: {list: 'root:x'}", true),
        ("users: [{name: anna}]", true),
        ("x: &a {users: [anna]}\n<<: *a", true),
        ("vendor_data: {enabled: false}", true),
        ("password: x", true),
        ("cloud_config_modules: [runcmd, set-passwords]", false),
        ("chpasswd: {expire: false}\nusers: [default]", false),
    ];
    let create = "--image disk --memory 256M --password-file @/password";
    for (number, (text, is_ignored)) in cases.into_iter().enumerate() {
        fs::write(site.path("data"), format!("#cloud-config\n{text}\n")).unwrap();
        let line = format!("vm create vm{number} {create} --user-data @/data");
        if is_ignored {
            site.bad(&line, &["would have no effect, because the user data"]);
        } else {
            assert!(!site.warnings(&line).contains("the console password"), "{text}");
        }
    }
    fs::write(site.path("data"), "#cloud-config\ncloud_config_modules: [runcmd]\n").unwrap();
    assert!(site.warnings(&format!("vm create doubt {create} --user-data @/data")).contains("may ignore"));
    assert!(site.warnings(&format!("vm create bare {create} --no-seed")).contains("only a rescue system"));
    fs::write(site.path("data"), "\n").unwrap();
    assert_eq!(site.run(&format!("vm create empty {create} --user-data @/data")).status.code(), Some(2));
    site.good("image import @/disk --name windows --property os_type=windows");
    for image in ["windows", "linux"] {
        let create = format!("vm create {image} --image {image} --memory 256M --password-file @/password");
        site.bad(&create, &["would have no effect"]);
    }
}

#[test]
fn drain_gives_windows_its_longer_time_to_stop() {
    let Some(site) = site() else { return };
    site.good("image import @/disk --name windows --property os_type=windows");
    site.good("vm create office --image windows --memory 256M --node n1");
    for (node, option, seconds) in [("n2", "", 60), ("n1", "", 300), ("n1", " --timeout 60s", 60)] {
        site.good(&format!("node drain {node} --pinned keep --no-wait{option}"));
        assert_eq!(site.json(&format!("node show {node}"))["drain"]["stop_timeout_s"], seconds);
    }
}

#[test]
fn vm_returns_from_the_trash_after_its_kernel_and_initramfs_were_deleted() {
    let Some(site) = site() else { return };
    site.good(&format!("vm create web {OPTIONS}"));
    site.good("vm delete web");
    site.good("image delete linux initrd");
    site.bad("trash restore web", &["--kernel IMAGE"]);
    site.good("image import @/linux");
    site.good("image import @/initrd.img");
    site.good("trash restore web --kernel linux --initramfs initrd");
    assert_has_options(&site, "web");
}
