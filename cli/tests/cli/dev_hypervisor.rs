//! `holm dev up --install-hypervisor` with a local server, which has the stand-in in place of Cloud Hypervisor.

use std::process::{Command, Output};

use holm_testing::{skip, skips_without};
use sha2::{Digest, Sha256};

use crate::cluster::Cluster;
use crate::program::stderr;
use crate::web_server::{WebServer, response};

/// Replaces /dev with links to its files, and /dev/kvm with a plain file or with none.
const OWN_DEVICES: &str =
    r#"mount --rbind /dev "$0" && mount -t tmpfs tmpfs /dev && ln -s "$0"/* /dev && rm -f /dev/kvm"#;
const FIRMWARE: &[u8] = b"_FVH";

fn up(site: &Cluster, has_kvm: bool) -> Output {
    let holm = site.command("dev up --nodes 1 --install-hypervisor");
    let script = format!(r#"{OWN_DEVICES} && {} && exec "$@""#, if has_kvm { ": >/dev/kvm" } else { ":" });
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "sh", "-c", &script])
        .arg(site.path("dev"))
        .arg(holm.get_program())
        .args(holm.get_args());
    command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    let output =
        command.envs(holm.get_envs().filter_map(|(name, value)| Some((name, value?)))).output().unwrap();
    assert!(output.status.success(), "{}", stderr(&output));
    output
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_runs_the_verified_download_and_otherwise_simulates() {
    let name = "the download of the hypervisor";
    let Some(mut site) = Cluster::down().filter(|_| !skips_without(name, &["curl", "unshare"])) else {
        return;
    };
    let has_own = ["/usr/bin", "/usr/local/bin"]
        .iter()
        .any(|dir| std::path::Path::new(dir).join("cloud-hypervisor").exists());
    if has_own || !Command::new("unshare").args(["--mount", "true"]).status().unwrap().success() {
        return skip(name, "it needs a mount namespace, and a host without Cloud Hypervisor");
    }
    std::fs::create_dir(site.path("dev")).unwrap();
    let program = std::fs::read(site.dev.holm.with_file_name("stand-in-vmm")).unwrap();
    let checksum = hex::encode(Sha256::digest(&program));
    let server = WebServer::start(move |_, head| match head.request() {
        "GET /cloud-hypervisor/releases/download/v55.0/cloud-hypervisor-static" => {
            response(200, "", &program)
        }
        path if path.ends_with("/CLOUDHV.fd") => response(200, "", FIRMWARE),
        _ => response(404, "", b""),
    })
    .await;
    site.variables = vec![
        ("HOLMD_HYPERVISOR_MIRROR", format!("http://{}", server.address)),
        ("HOLMD_FIRMWARE_SHA256", hex::encode(Sha256::digest(FIRMWARE))),
    ];
    let kind = |site: &Cluster| site.json("node show n1")["hypervisor"]["kind"].clone();
    let file = site.dev.path().join("holm-hypervisor/cloud-hypervisor");

    assert!(stderr(&up(&site, false)).contains("/dev/kvm is not usable"));
    assert_eq!((server.take().len(), kind(&site)), (0, "simulated".into()));
    site.good("dev down");

    assert!(stderr(&up(&site, true)).contains("instead of ce7133bf"));
    assert_eq!((file.exists(), kind(&site)), (false, "simulated".into()));
    site.good("dev down");

    site.variables.push(("HOLMD_HYPERVISOR_SHA256", checksum));
    up(&site, true);
    assert_eq!((file.exists(), kind(&site)), (true, "cloud-hypervisor".into()));
    server.take();
    up(&site, true);
    assert_eq!(server.take().len(), 0);
    std::fs::write(file.with_file_name("notes"), "").unwrap();
    site.good("dev down");
    assert_eq!([file.exists(), file.with_file_name("notes").exists()], [false, true]);
}
