//! `holm image import` from a file and from a web address.

use crate::program::test_server::{Act, TestServer};
use crate::program::{cluster, code, run, stderr, stdout};
use serde_json::json;

#[tokio::test]
async fn an_image_is_sent_once_and_its_checksum_is_compared() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("guest.elf");
    std::fs::write(&file, b"\x7fELF and so on").unwrap();
    let file = file.to_str().unwrap();
    let sha256 = "f10dcfc38df641ffd9013f9834e069b55f9c2213e1d9fedc3414fd106aa8e5d3";
    let sums = dir.path().join("SHA256SUMS");
    std::fs::write(&sums, format!("{sha256} *guest.elf\r\n")).unwrap();
    let image = json!({
        "id": "00000000-0000-0000-0000-000000000003", "name": "guest", "project": "default", "kind": "kernel",
        "size_bytes": 14, "sha256": sha256, "holders": [], "created_at": "2026-11-30T12:00:00.000Z", "revision": 1,
        "warnings": ["it may not boot"],
    });
    let taken = image.clone();
    let (server, endpoint) = cluster(move |got| match (got.method.as_str(), got.target.as_str()) {
        ("GET", "/v1/images/guest") => Act::problem(404, "not_found", "there is no image"),

        ("GET", _) => Act::json(200, &taken),
        ("PUT", _) => Act::json(200, &json!({"received_bytes": got.body.len()})),
        _ => Act::json(201, &image),
    })
    .await;
    let sums = sums.to_str().unwrap();
    let output = run(&["image", "import", file, "--checksum-file", sums, "--endpoint", &endpoint]).await;
    assert_eq!((code(&output), stderr(&output)), (0, "warning: it may not boot\n".into()));
    let got = server.got();
    let (part, import) = (&got[got.len() - 2], &got[got.len() - 1]);
    assert_eq!((part.method.as_str(), &part.body[..]), ("PUT", &b"\x7fELF and so on"[..]));
    let id =
        part.target.strip_prefix("/v1/uploads/").and_then(|rest| rest.strip_suffix("?offset=0")).unwrap();
    assert_eq!(import.target, format!("/v1/images?file_name=guest.elf&kind=kernel&name=guest&upload={id}"));
    assert_eq!((import.header("holm-sha256"), import.body.len()), (Some(sha256), 0));

    // A refused upload is removed, and no image is made.
    let wrong = "0".repeat(64);
    let output = run(&["image", "import", file, "--sha256", &wrong, "--endpoint", &endpoint]).await;
    assert_eq!(code(&output), 1);
    assert!(
        stderr(&output)
            .contains(&format!("is {sha256}, but {wrong} was expected. The image was not imported"))
    );
    assert_eq!(server.got().last().unwrap().method, "DELETE");

    for (args, says) in [
        (&[file, "--name", "other"][..], "the image name `other` is taken"),
        (&["/nowhere/x.img"], "cannot read /nowhere/x.img"),
        (&["/dev/null", "--name", "guest"], "/dev/null is empty"),
        (&["/"], "/ is a directory"),
        (&["http://127.0.0.1:1/x.img"], "cannot download http://127.0.0.1:1/x.img"),
    ] {
        let output = run(&[&["image", "import"], args, &["--endpoint", &endpoint]].concat()).await;
        assert_eq!(code(&output), 1, "{args:?}");
        assert!(stderr(&output).contains(says), "{args:?}: {}", stderr(&output));
    }
    assert_eq!(server.got().iter().filter(|got| got.method == "POST").count(), 1);
}

#[tokio::test]
async fn an_image_is_downloaded_and_sent_on() {
    let disk: String = "a disk of 512 bytes, in text: ".chars().cycle().take(512).collect();
    let body = disk.clone();
    let mirror = TestServer::start(move |_, got| match got.target.as_str() {
        "/latest/disk.img" => Act::Answer(200, "application/octet-stream", body.clone()),
        _ => Act::problem(404, "not_found", "nothing"),
    });
    let mirror = mirror.await;
    let image = json!({
        "id": "00000000-0000-0000-0000-000000000003", "name": "disk", "project": "default", "kind": "raw-disk",
        "size_bytes": 512, "sha256": "ab", "holders": [], "created_at": "2026-11-30T12:00:00.000Z", "revision": 1,
        "disk": {"format": "raw", "size_bytes": 512}, "properties": {"os_admin_user": "debian"},
    });
    let (server, endpoint) = cluster(move |got| match got.method.as_str() {
        "GET" => Act::problem(404, "not_found", "nothing"),
        "PUT" => Act::json(200, &json!({"received_bytes": got.body.len()})),
        _ => Act::json(201, &image),
    })
    .await;
    let address = format!("http://{}/latest/disk.img?x=1", mirror.address);
    let output = run(&["image", "import", &address, "--endpoint", &endpoint]).await;
    assert!(stderr(&output).contains("404"), "{}", stderr(&output));
    let address = format!("http://{}/latest/disk.img", mirror.address);
    let output = run(&["image", "import", &address, "--endpoint", &endpoint]).await;
    assert_eq!((code(&output), stderr(&output)), (0, String::new()));
    let said = "image disk imported: a disk of 512 B from raw (512 B), login debian, sha256 ab\n";
    assert_eq!(stdout(&output), said);
    let got = server.got();
    assert_eq!(got.iter().rfind(|got| got.method == "PUT").unwrap().body, disk.as_bytes());
}
