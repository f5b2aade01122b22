//! Images from the catalogue, from a mirror that has the distributions' layouts and formats of checksum files.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use sha2::{Digest, Sha256, Sha512};

use crate::dev::Dev;
use crate::program::{holm, stderr};
use crate::web_server::{WebServer, response};

const DISK: &[u8] = &[7; 1 << 20];

fn json(text: &str) -> Value {
    serde_json::from_str(text).expect(text)
}

/// Writes an image and its checksum file, in the format that its distribution uses.
fn publish(entry: &Value) {
    let place = |key: &str| Path::new(entry["base_url"].as_str().unwrap()).join(entry[key].as_str().unwrap());
    let image = place("path");
    let name = image.file_name().unwrap().to_str().unwrap();
    let (sha256, sha512) = (hex::encode(Sha256::digest(DISK)), hex::encode(Sha512::digest(DISK)));
    let sums = match entry["distribution"].as_str().unwrap() {
        "debian" => format!("{sha512}  {name}\n"),
        "ubuntu" => format!("{sha256} *{name}\n"),
        "fedora" => {
            format!("-----BEGIN PGP SIGNED MESSAGE-----\n\n# {name}: 1 bytes\nSHA256 ({name}) = {sha256}\n")
        }
        "alpine" => format!("{sha512}\n"),
        _ => format!("{sha256}  {name}\n"),
    };
    fs::create_dir_all(image.parent().unwrap()).unwrap();
    fs::write(&image, DISK).unwrap();
    fs::write(place("checksum_path"), sums).unwrap();
}

async fn serve(root: PathBuf) -> WebServer {
    WebServer::start(move |_, head| match fs::read(root.join(&head.request()["GET /".len()..])) {
        Ok(file) => response(200, "", &file),
        Err(_) => response(404, "", b""),
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_downloads_the_image_of_a_new_vm() {
    let Some(dev) = Dev::new() else { return };
    let directory = tempfile::tempdir().unwrap();
    let server = serve(directory.path().to_owned()).await;
    // Every request for an official address ends at this proxy, which forwards none.
    let proxy = WebServer::start(|_, _| response(403, "", b"")).await;
    let (mirror, proxy_url) = (format!("http://{}", server.address), format!("http://{}", proxy.address));
    let guard = ("https_proxy", proxy_url.as_str());
    let up = dev.holm_with(
        &["dev", "up", "--nodes", "1", "--hypervisor", "simulated"],
        &[("HOLM_IMAGE_MIRROR", &mirror), guard],
    );
    assert!(up.status.success(), "{}", stderr(&up));
    let entries =
        json(&dev.good(&["image", "catalog", "--mirror", directory.path().to_str().unwrap(), "-o", "json"]));
    entries.as_array().or(entries["items"].as_array()).unwrap().iter().for_each(publish);
    let create = |size: [&str; 2]| {
        dev.holm_with(&["vm", "create", "web", "--image", "debian:13", size[0], size[1]], &[guard])
    };

    assert!(stderr(&create(["--flavor", "huge"])).contains("there is no flavor `huge`"));
    assert!(server.take().is_empty());
    let created = create(["--memory", "64M"]);
    assert!(String::from_utf8_lossy(&created.stdout).contains("VM web is ACTIVE"), "{}", stderr(&created));
    assert_eq!((server.take().len(), proxy.take().len()), (2, 0));
    assert!(dev.good(&["operation", "list", "--kind", "download"]).contains("debian-13"));
}

#[tokio::test(flavor = "multi_thread")]
async fn catalogue_images_are_verified_and_imported_on_first_use() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let directory = tempfile::tempdir().unwrap();
    let mirror = directory.path().to_str().unwrap();
    let entries = json(&dev.good(&["image", "catalog", "--mirror", mirror, "-o", "json"]));
    entries.as_array().or(entries["items"].as_array()).unwrap().iter().for_each(publish);
    for name in ["almalinux:10", "alpine:3.24", "fedora:45", "ubuntu:24.04"] {
        let image = json(&dev.good(&["image", "import", name, "--mirror", mirror, "-o", "json"]));
        assert_eq!(image["name"], name.replace(':', "-"));
        assert_eq!(image["properties"]["holm:from_vm"], "false");
    }

    let is_shared = |source: &str, name: &str| {
        json(&dev.good(&["image", "import", source, "--name", name, "--mirror", mirror, "-o", "json"]))["shared"]
            == true
    };
    fs::write(directory.path().join("server.img"), DISK).unwrap();
    assert!(!is_shared(&format!("{mirror}/server.img"), "server"));
    assert!(is_shared("ubuntu:22.04", "base"));

    let server = serve(directory.path().join("debian")).await;
    let debian = format!("debian=http://{}/", server.address);
    let create = |name, more: &[&str]| {
        let args =
            [&["vm", "create", name, "--image", "debian:13", "--memory", "64M", "-o", "json"], more].concat();
        dev.holm_with(&args, &[("HOLM_IMAGE_MIRROR", &debian)])
    };
    assert!(stderr(&create("web", &["--dry-run"])).contains("holm image import debian:13"));
    for (name, downloads) in [("web", 2), ("web2", 0)] {
        let output = create(name, &[]);
        assert!(output.status.success(), "{}", stderr(&output));
        assert_eq!(json(&String::from_utf8_lossy(&output.stdout))["image"]["name"], "debian-13");
        assert_eq!(server.take().len(), downloads);
    }

    fs::write(directory.path().join("debian/bookworm/latest/debian-12-genericcloud-amd64.qcow2"), [8; 512])
        .unwrap();
    assert!(dev.bad(&["image", "import", "debian:12", "--mirror", mirror]).contains("was not imported"));
    assert!(dev.bad(&["image", "import", "debian:7", "--mirror", mirror]).contains("debian:13"));
    assert!(
        dev.bad(&["image", "catalog", "--mirror", "debain=/x"]).contains("unknown distribution `debain`")
    );
}

#[tokio::test]
async fn file_with_a_catalogue_name_takes_precedence() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("debian:13"), DISK).unwrap();
    let (node, endpoint) =
        crate::program::cluster(|_| crate::program::test_server::Act::problem(403, "forbidden", "no")).await;
    let args = ["image", "import", "debian:13", "--mirror", "/nowhere", "--endpoint", &endpoint];
    let output = holm(&args).current_dir(&directory).output().await.unwrap();
    assert!(stderr(&output).contains("using the file debian:13"), "{}", stderr(&output));
    assert!(node.got().iter().any(|got| got.target == "/v1/images/debian-13"));
}
