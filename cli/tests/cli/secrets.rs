//! Private keys never leave this machine, and passwords in addresses are never printed.

use crate::program::test_server::{Act, nobody};
use crate::program::{cluster, code, holm, outcome, stderr, vm};
use crate::web_server::{WebServer, response};

const PUBLIC: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti anna";
const OPENSSH: &str = "-----BEGIN OPENSSH PRIVATE KEY-----\nsesame\n-----END OPENSSH PRIVATE KEY-----\n";
const PUTTY: &str =
    "PuTTY-User-Key-File-3: ssh-ed25519\r\nEncryption: none\r\nPrivate-Lines: 1\r\nsesame\r\n";
const CREATE: [&str; 8] = ["vm", "create", "web", "--image", "a", "--memory", "1G", "--no-wait"];

#[tokio::test]
async fn private_key_is_refused_before_any_request() {
    let (node, endpoint) = cluster(|_| Act::Close).await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("key").to_str().unwrap().to_owned();
    let refused = async |args: &[&str]| {
        let (code, _, message) = outcome(&[args, &["--endpoint", &endpoint]].concat()).await;
        assert!(
            code == 2 && message.contains("a private key") && !message.contains("sesame"),
            "{args:?}: {message}"
        );
    };
    for key in [OPENSSH, PUTTY, &OPENSSH.replace("OPENSSH", "RSA"), &OPENSSH.replace("OPENSSH", "ENCRYPTED")]
    {
        std::fs::write(&file, key).unwrap();
        refused(&["keypair", "create", "anna", "--public-key", &file]).await;
        refused(&["image", "import", &file]).await;
        for (option, value) in [("--ssh-key", file.as_str()), ("--user-data", &file), ("--keypair", key)] {
            refused(&[&CREATE[..], &[option, value]].concat()).await;
        }
    }
    std::fs::write(&file, format!("#cloud-config\nusers:\n- ssh_authorized_keys: [{OPENSSH:?}]\n")).unwrap();
    refused(&[&CREATE[..], &["--user-data", &file]].concat()).await;
    assert_eq!(node.got().len(), 0);
}

#[tokio::test]
async fn own_key_is_a_public_one_and_missing_default_user_is_reported_once() {
    let mut created = vm("BUILD", Some("scheduling"));
    created["warnings"] = [holm_api::user_data::NO_DEFAULT_USER].as_slice().into();
    let (node, endpoint) = cluster(move |_| Act::json(202, &created)).await;
    let home = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(home.path().join(name), text).unwrap();
    std::fs::create_dir(home.path().join(".ssh")).unwrap();
    write(".ssh/id_ed25519.pub", OPENSSH);
    write(".ssh/id_rsa.pub", &format!("# laptop\n{}\n", PUBLIC.replace(' ', "\t")));
    write("data", "#cloud-config\rusers: [anna]\r");
    let mut create = holm(&[&CREATE[..], &["--user-data", "data", "--endpoint", &endpoint]].concat());
    let output = create.env("HOME", home.path()).current_dir(&home).output().await.unwrap();
    let messages = stderr(&output);
    assert!(code(&output) == 0 && messages.contains("id_ed25519.pub is a private key"), "{messages}");
    assert_eq!(messages.matches("`users:` without `default`").count(), 1, "{messages}");
    let body: serde_json::Value = serde_json::from_slice(&node.got()[0].body).unwrap();
    assert_eq!(body["default_ssh_keys"], serde_json::json!([PUBLIC]));
}

#[tokio::test]
async fn password_of_an_address_is_never_printed() {
    let closed = nobody();
    let mirror = WebServer::start(move |_, head| match head.request() {
        "GET /empty" => response(200, "", b""),
        "GET /disk" => response(200, "", &[1; 512]),
        "GET /away" => response(302, &format!("location: http://u:sesame@{closed}/\r\n"), b""),
        "GET /broken" => response(302, "location: http://u:sesame@[/\r\n", b""),
        _ => response(404, "", b""),
    })
    .await;
    let site = format!("u:sesame@{}", mirror.address);
    for line in [
        "image import http://SITE/missing",
        "image import http://SITE/missing -o json",
        "image import http://SITE/empty",
        "image import http://SITE/away",
        "image import http://SITE/broken",
        "image import http://u:open/SITE/disk",
        "image import ftp://SITE/disk",
        "image import http://SITE/disk --checksum-file http://SITE/missing",
        "image import disk http://SITE/disk",
        "keypair create anna --public-key http://SITE/key",
        "vm list --endpoint SITE",
    ] {
        let line = format!("{} --endpoint {closed}", line.replace("SITE", &site));
        let (code, printed, message) = outcome(&line.split(' ').collect::<Vec<_>>()).await;
        assert!(
            code != 0 && message.contains("u:***@") && !(printed + &message).contains("sesame"),
            "{line}: {message}"
        );
    }
}
