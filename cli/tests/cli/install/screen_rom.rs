//! `holmd install-hypervisor` gets the option ROM for screens from Debian's real firmware. Scripts stand in for the downloads.

use holm_testing::skips_without;

use super::{CHECKSUMS, Site};

const INSTALL: &str = "holmd install-hypervisor --only-screen-rom";
/// Also hides the host's own firmware and ROM.
const MAKE_PACKAGE: &str = r"umask 022; mkdir -p tree/DEBIAN usb; cp /usr/share/OVMF/OVMF_CODE_4M.fd tree; echo terms >tree/copyright
    printf 'Package: ovmf\nVersion: 1\nArchitecture: all\n' >tree/DEBIAN/control
    dpkg-deb -Zzstd -z1 -b tree usb/ovmf_1_all.deb; mount -t tmpfs share /usr/share";
const SERVE_BY_APT: &str = r"rm /usr/local/bin/apt-get
    printf '#!/bin/sh\ncp %s/usb/${2}_1_all.deb .' $PWD >/usr/local/bin/apt-get; chmod 755 /usr/local/bin/apt-get";
const SERVE_BY_CURL: &str = r"printf '#!/bin/sh\nshift $(($# - 2)); cp usb/*.deb $1' >/usr/local/bin/curl";

#[test]
fn each_source_gives_the_same_screen_rom() {
    let name = "each_source_gives_the_same_screen_rom";
    if skips_without(name, &["/usr/share/OVMF/OVMF_CODE_4M.fd", "dpkg-deb"]) {
        return;
    }
    let Some(site) = Site::new(name) else { return };
    site.install(0);
    let run = |line: &str| site.type_in(0, line, "");
    let refusal =
        |line: &str| site.machines[0].type_in(&site.source(), line, "").expect_err(line).to_string();
    assert!(run("holmd make-screen-rom made").contains("Using the drivers of /usr/share/OVMF/"));
    assert_eq!(run("ls made"), "screen.rom\nscreen.rom.license\n");

    run(MAKE_PACKAGE);
    assert!(run(&format!("{CHECKSUMS} holmd install-hypervisor")).contains("cannot have a screen yet"));
    run("rm /usr/local/bin/cloud-hypervisor");
    run(SERVE_BY_CURL);
    assert!(refusal(INSTALL).contains("instead of 78e0d54d"));
    assert!(refusal(&format!("{INSTALL} --from .")).contains(". has no screen.rom"));
    assert!(refusal(&format!("{INSTALL} --from curl.sh")).contains("is not a screen ROM"));
    assert_eq!(run("ls /usr/local/share/holm"), "");

    run(SERVE_BY_APT);
    for from in ["--from made", "--from tree/OVMF_CODE_4M.fd", "--from usb", ""] {
        run("echo damage >>/usr/local/share/holm/screen.rom");
        run(&format!("{INSTALL} {from}; cmp made/screen.rom /usr/local/share/holm/screen.rom"));
    }
    assert_eq!(run("cat /usr/local/share/holm/screen.rom.license"), "terms\n");
    assert!(run(INSTALL).contains("is already installed"));
    assert!(refusal(&format!("{INSTALL} --from curl.sh")).contains("is not a screen ROM"));
    run("cp /usr/local/share/holm/screen.rom /usr/local/bin");
    assert!(run(&format!("{INSTALL} --from made")).contains("still uses /usr/local/bin/screen.rom"));
    run("cmp made/screen.rom.license /usr/local/share/holm/screen.rom.license");
    run("test ! -e /usr/local/bin/cloud-hypervisor");
}
