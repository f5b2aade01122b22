//! Archives that a node refuses. Each refusal names its cause, and leaves the cluster as it was.

use std::fs;
use std::path::PathBuf;

use holm_testing::skip;
use nix::mount::{MntFlags, MsFlags, mount, umount2};

use super::publisher::Publisher;
use super::site::{Site, upgrade_to};

/// A file system of 1 MiB.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(dir: PathBuf) -> nix::Result<Self> {
        fs::create_dir_all(&dir).unwrap();
        mount(Some("tmpfs"), &dir, Some("tmpfs"), MsFlags::empty(), Some("size=1m")).map(|()| Self(dir))
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        _ = umount2(&self.0, MntFlags::MNT_DETACH);
    }
}

fn refuses_signatures(site: &Site, publisher: &Publisher) {
    let upgrade = upgrade_to("9.2.0");
    site.refuses(
        &format!("{upgrade} --signature @/9.1.0.tar.zst.minisig"),
        &["does not match its signature"],
    );
    site.refuses(&format!("{upgrade} --signature @/owner.pub"), &["is not a minisign signature"]);

    publisher.run("minisign -G -W -p other.pub -s other.key");
    publisher.run("minisign -S -s other.key -m 9.2.0.tar.zst -x other.minisig");
    site.refuses(
        &format!("{upgrade} --signature @/other.minisig"),
        &["node `n1`", "a key that is not trusted"],
    );

    fs::remove_file(site.hosts[0].key_file()).unwrap();
    site.refuses(&upgrade, &["node `n1`", "no release key is trusted", "etc/holm/release-keys"]);
    fs::copy(publisher.path("owner.pub"), site.hosts[0].key_file()).unwrap();
}

fn refuses_contents(site: &Site, publisher: &Publisher) {
    let whole = fs::read(publisher.path("9.2.0.tar.zst")).unwrap();
    fs::write(publisher.path("cut.tar.zst"), &whole[..whole.len() / 2]).unwrap();
    let upgrade = upgrade_to("cut");
    site.refuses(&upgrade, &["the archive has no signature", "minisign -Sm"]);
    site.refuses(
        &format!("{upgrade} --signature @/9.2.0.tar.zst.minisig"),
        &["does not match its signature"],
    );
    publisher.sign("cut.tar.zst");
    site.refuses(&upgrade, &["incomplete or damaged"]);

    publisher.release("9.3.0");
    fs::write(publisher.path("holm-9.3.0/holm"), "#!/bin/sh\nexit 7\n").unwrap();
    publisher.run("tar --zstd -cf 9.3.0.tar.zst holm-9.3.0");
    publisher.sign("9.3.0.tar.zst");
    site.refuses(
        &upgrade_to("9.3.0"),
        &["`holm --version` ended with exit status: 7", "No node was changed"],
    );

    publisher.release("9.4.0");
    publisher.run("cp holm-9.3.0/holm holm-9.4.0/holmd-shim");
    publisher.run("tar --zstd -cf 9.4.0.tar.zst holm-9.4.0");
    publisher.sign("9.4.0.tar.zst");
    site.refuses(&upgrade_to("9.4.0"), &["`holmd-shim --version` ended with exit status: 7"]);

    publisher.run("tar --zstd --absolute-names -cf outside.tar.zst holm-9.2.0 holm-9.2.0/../owner.pub");
    publisher.sign("outside.tar.zst");
    site.refuses(&upgrade_to("outside"), &["holm-9.2.0/../owner.pub", "outside its folder"]);
}

#[test]
fn single_node_installs_only_intact_signed_releases_and_goes_back_only_on_request() {
    let Some(publisher) = Publisher::new("refused releases") else { return };
    let site = Site::new(&publisher, 1);
    publisher.release("9.0.0");
    publisher.release("9.1.0");
    publisher.release_with("9.2.0", "", 256 << 10);

    match SmallDisk::mount(site.hosts[0].path("opt/holm")) {
        Ok(_disk) => site.refuses(&upgrade_to("9.1.0"), &["opt/holm is full", "No node was changed"]),
        Err(error) => {
            skip("a release on a full disk", format!("cannot mount a tmpfs, which needs root: {error}"))
        }
    }
    site.good(&upgrade_to("9.1.0"));
    site.until_release("9.1.0");
    assert!(site.good(&upgrade_to("9.1.0")).contains("no program was changed"));

    refuses_signatures(&site, &publisher);
    refuses_contents(&site, &publisher);

    site.refuses(&upgrade_to("9.0.0"), &["release 9.0.0 is older than 9.1.0", "--allow-downgrade"]);
    site.good(&format!("{} --allow-downgrade", upgrade_to("9.0.0")));
    site.until_release("9.0.0");
}
