//! Updates with the real apt and dpkg, below a temporary root.

use std::fs;
use std::process::Command;

use holm_updates::apt::{self, Link, Plan, Request};
use holm_updates::{Error, Host};

struct Debian {
    host: Host,
    dir: tempfile::TempDir,
}

impl Debian {
    fn new(test: &str) -> Option<Self> {
        if holm_testing::skips_without(test, &["apt-get", "dpkg-scanpackages", "gpg"]) {
            return None;
        }
        let dir = tempfile::tempdir_in(holm_testing::short_temp_dir()).unwrap();
        let debian = Self { host: Host::below(dir.path().into()), dir };
        debian
            .run("kernel 6.1; package holm 1; package ssl 1; package tool 1; publish; system holm ssl tool");
        Some(debian)
    }

    fn run(&self, calls: &str) {
        let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/debian.sh"));
        let output = command
            .arg(calls)
            .current_dir(&self.dir)
            .env("REPOSITORY", self.host.path("source"))
            .output()
            .unwrap();
        assert!(output.status.success(), "{calls}: {output:?}");
    }

    fn prepare(&self, request: Request) -> Result<Plan, Error> {
        let request = Request { old_kernel: "6.1-amd64".into(), ..request };
        apt::prepare(&self.host, &request, Link { bytes_per_s: None, interrupt: &|| false })
    }

    fn update(&self, request: Request) -> Plan {
        let plan = self.prepare(request).unwrap();
        apt::install(&self.host, &plan.changes).unwrap();
        plan
    }

    fn files<const N: usize>(&self, names: [&str; N]) -> [String; N] {
        names.map(|name| fs::read_to_string(self.host.path(name)).unwrap_or_default().trim().to_owned())
    }
}

fn proved_by(plan: &Plan) -> Request {
    Request { proved: Some(plan.versions.clone()), ..Request::default() }
}

#[test]
fn update_spares_holm_edits_packages_and_the_old_kernel() {
    let Some(debian) = Debian::new("the limits of an update") else { return };
    debian.run("kernel 6.2; package holm 2; package ssl 2; package tool 2 'Conflicts: holm'; package linux-image-6.1-amd64 6.1.1");
    debian.run("publish; echo mine >etc/ssl.conf");
    let plan = debian.update(Request::default());
    assert_eq!(
        debian.files(["usr/holm", "usr/ssl", "etc/ssl.conf", "usr/tool", "usr/linux-image-6.1-amd64"]),
        ["1", "2", "mine", "1", "6.1"]
    );
    assert_eq!(plan.kernel.as_deref(), Some("6.2-amd64"));
    assert!(plan.omissions[0].ends_with(": linux-image-6.1-amd64, tool"), "{:?}", plan.omissions);
}

#[test]
fn later_host_gets_the_proved_versions_or_none() {
    let Some(debian) = Debian::new("proved versions") else { return };
    debian.run("kernel 6.2; package ssl 2; publish");
    let first = debian.prepare(Request::default()).unwrap();
    debian.run("kernel 6.3; package ssl 3; package tool 2; withdraw ssl 2; publish");
    assert!(
        matches!(debian.prepare(proved_by(&first)), Err(Error::Unavailable(names)) if names == ["ssl 2"])
    );
    debian.run("package ssl 2; publish");
    assert_eq!(debian.update(proved_by(&first)).kernel.as_deref(), Some("6.2-amd64"));
    assert_eq!(debian.files(["usr/ssl", "usr/tool", "usr/linux-image-amd64"]), ["2", "1", "6.2"]);
    assert!(matches!(debian.prepare(proved_by(&Plan::default())), Err(Error::Unproved(_))));
}

#[test]
fn failed_kernel_reaches_no_later_host() {
    let Some(debian) = Debian::new("a failed kernel") else { return };
    debian.run("kernel 6.2; package ssl 2; publish");
    let first = debian
        .prepare(Request { failed_kernels: ["6.2-amd64".into()].into(), ..Request::default() })
        .unwrap();
    assert_eq!((&first.kernel, debian.update(proved_by(&first)).kernel), (&None, None));
    assert_eq!(debian.files(["usr/ssl", "usr/linux-image-amd64"]), ["2", "6.1"]);
}

#[test]
fn interrupted_installation_is_finished_without_the_source() {
    let Some(debian) = Debian::new("an interrupted installation") else { return };
    for (version, cut) in [
        ("2", "ssl-preinst"),
        ("3", "tool-preinst"),
        ("4", "ssl-postinst"),
        ("5", "linux-image-6.5-amd64-preinst"),
    ] {
        debian.run(&format!("kernel 6.{version}; package ssl {version}; package tool {version} 'Depends: ssl (= {version})'; publish"));
        let plan = debian.prepare(Request::default()).unwrap();
        debian.run(&format!("touch cut-{cut}; rm source/*.deb; package ssl 9; publish; apt-get update; apt-get clean; withdraw ssl 9"));
        assert!(matches!(apt::install(&debian.host, &plan.changes), Err(Error::Incomplete(_))), "{cut}");
        let result = apt::install(&debian.host, &plan.changes);
        assert!(result.is_ok(), "{cut}: {result:?} {}", debian.files(["var/log/holm-updates.log"])[0]);
        assert_eq!(debian.files(["usr/ssl", "usr/tool"]), [version; 2]);
    }
}

#[test]
fn unsafe_update_is_refused_before_any_change() {
    let Some(debian) = Debian::new("the refusals of an update") else { return };
    for (calls, refusal) in [
        ("package ssl 2; publish 14", "another release"),
        ("publish; truncate -s 8T boot/initrd.img-6.1-amd64", "/boot has "),
        ("rm boot/initrd*; sed -i s/stable/stabil/ source/InRelease", "the download failed"),
        ("rm -r source", "the download failed"),
    ] {
        debian.run(calls);
        let error = debian.prepare(Request::default()).unwrap_err().to_string();
        assert!(error.contains(refusal), "{calls}: {error}");
    }
    debian.run("rm var/lib/apt/lists/*Packages*");
    assert!(matches!(apt::lists_as_of(&debian.host), Err(Error::NoLists)));
}

#[test]
fn local_package_of_the_first_wave_holds_up_no_other_host() {
    let Some(debian) = Debian::new("a local package") else { return };
    debian.run("package tool 7; dpkg -i source/tool_7.deb; withdraw tool 7; package ssl 2; publish");
    let first = debian.prepare(Request::default()).unwrap();
    debian.run("dpkg --force-downgrade -i source/tool_1.deb");
    debian.update(proved_by(&first));
    assert_eq!(debian.files(["usr/ssl", "usr/tool"]), ["2", "1"]);
}

#[test]
fn host_that_gets_no_kernels_is_in_doubt() {
    let Some(debian) = Debian::new("a host without a meta package") else { return };
    assert_eq!(apt::doubt(&debian.host), None);
    debian.run("dpkg --remove linux-image-amd64");
    assert!(apt::doubt(&debian.host).unwrap().contains("gets no new kernels"));
    assert!(debian.prepare(Request::default()).unwrap().omissions[0].contains("gets no new kernels"));
}

#[test]
fn timer_and_other_sources_do_not_renew_the_security_lists() {
    let Some(debian) = Debian::new("the age of the lists") else { return };
    debian.run("cd var/lib/apt; touch -d -20days lists/dists_trixie-security_InRelease; mkdir periodic; touch periodic/update-stamp");
    assert_eq!(apt::lists_as_of(&debian.host).unwrap().elapsed().unwrap().as_secs() / 86_400 / 7, 2);
}

#[test]
fn needed_package_is_added_once_and_removes_no_other() {
    let Some(debian) = Debian::new("the addition of a package") else { return };
    let add = |name| apt::add_once(&debian.host, name, Link { bytes_per_s: None, interrupt: &|| false });
    assert!(add("tunnel").unwrap_err().to_string().contains("tunnel"));
    debian.run("package tunnel 1 'Depends: ssl'; package rival 1 'Conflicts: tool'; package ssl 2; publish");
    add("tunnel").unwrap();
    add("rival").unwrap_err();
    assert_eq!(debian.files(["usr/tunnel", "usr/ssl", "usr/rival", "usr/tool"]), ["1", "1", "", "1"]);
    debian.run("dpkg --remove tunnel");
    add("tunnel").unwrap();
    assert_eq!(debian.files(["usr/tunnel"]), [""]);
}
