//! `holm image import` from a mirror that cuts connections, replaces files and redirects.

use serde_json::json;
use sha2::{Digest, Sha256};

use crate::program::test_server::Act;
use crate::program::{cluster, outcome};
use crate::web_server::{Head, WebServer, response};

const SIZE: usize = 8192;
const CUT: usize = 3000;
const OLD: &[u8] = &[1; SIZE];
const NEW: &[u8] = &[2; SIZE];
const TAG: &str = "etag: \"old\"\r\n";
const DATE: &str = "last-modified: Mon, 04 May 2026 10:00:00 GMT\r\n";

/// The response for `OLD`, which ends after `CUT` bytes.
fn cut(headers: &str) -> Vec<u8> {
    let mut whole = response(200, headers, OLD);
    whole.truncate(whole.len() - SIZE + CUT);
    whole
}

/// The response of a server that honours `Range` and ignores `If-Range`.
fn serve(head: &Head, headers: &str, file: &[u8]) -> Vec<u8> {
    let Some(range) = head.header("range") else { return response(200, headers, file) };
    let (at, size) =
        (range.trim_matches(|c: char| !c.is_ascii_digit()).parse::<usize>().unwrap(), file.len());
    response(206, &format!("{headers}content-range: bytes {at}-{}/{size}\r\n", size - 1), &file[at..])
}

/// Runs an import. Returns its messages, and the target and the bytes of the image if one was made.
async fn import(address: &str, options: &[&str]) -> (String, Option<(String, Vec<u8>)>) {
    let image = json!({
        "id": "00000000-0000-0000-0000-000000000003", "name": "disk", "project": "default", "kind": "raw-disk",
        "size_bytes": SIZE, "sha256": "ab", "holders": [], "created_at": "2026-11-30T12:00:00.000Z", "revision": 1,
    });
    let (node, endpoint) = cluster(move |got| match got.method.as_str() {
        "GET" => Act::problem(404, "not_found", "nothing"),
        "PUT" => Act::json(200, &json!({"received_bytes": got.body.len()})),
        _ => Act::json(201, &image),
    })
    .await;
    let (code, _, messages) =
        outcome(&[&["image", "import", address, "--endpoint", &endpoint], options].concat()).await;
    let last = |method: &str| node.got().into_iter().rfind(|got| got.method == method);
    let made = last("POST").map(|post| (post.target, last("PUT").unwrap().body.to_vec()));
    assert_eq!(code == 0, made.is_some(), "{messages}");
    (messages, made)
}

fn address(mirror: &WebServer) -> String {
    format!("http://{}/disk.img", mirror.address)
}

#[tokio::test]
async fn unchanged_file_is_resumed_with_its_validator() {
    for validator in [TAG, DATE] {
        let mirror = WebServer::start(
            move |n, head| if n == 0 { cut(validator) } else { serve(head, validator, OLD) },
        )
        .await;
        let (messages, made) = import(&address(&mirror), &[]).await;
        assert_eq!((messages.as_str(), made.unwrap().1.as_slice()), ("", OLD));
        let resumed = &mirror.take()[1];
        assert_eq!(resumed.header("range"), Some("bytes=3000-"));
        assert_eq!(resumed.header("if-range"), validator.trim().split_once(": ").map(|(_, value)| value));
    }
}

#[tokio::test]
async fn file_that_is_replaced_during_a_download_is_not_imported() {
    type Later = fn(&Head) -> Vec<u8>;
    let cases: [(&str, Later); 4] = [
        (TAG, |_| response(200, "etag: \"new\"\r\n", NEW)),
        (TAG, |head| serve(head, "etag: \"new\"\r\n", NEW)),
        (DATE, |_| response(200, &DATE.replace("10:00", "11:00"), NEW)),
        ("", |head| serve(head, "", &NEW[512..])),
    ];
    for (validator, later) in cases {
        let mirror = WebServer::start(move |n, head| if n == 0 { cut(validator) } else { later(head) }).await;
        let (messages, made) = import(&address(&mirror), &[]).await;
        assert!(made.is_none() && messages.contains("the file changed on the server"), "{messages}");
    }
}

#[tokio::test]
async fn download_without_a_validator_starts_again_unless_a_checksum_is_given() {
    let mirror = WebServer::start(|n, head| if n == 0 { cut("") } else { serve(head, "", NEW) }).await;
    let (messages, made) = import(&address(&mirror), &[]).await;
    assert!(messages.contains("Starting it again from the beginning"), "{messages}");
    assert_eq!(made.unwrap().1, NEW);

    let mirror = WebServer::start(|n, head| if n == 0 { cut("") } else { serve(head, "", OLD) }).await;
    let (messages, made) = import(&address(&mirror), &["--sha256", &hex::encode(Sha256::digest(OLD))]).await;
    assert_eq!((messages.as_str(), made.unwrap().1.as_slice(), mirror.take().len()), ("", OLD, 2));
}

#[tokio::test]
async fn redirect_keeps_the_typed_name_and_resumes_from_the_typed_address() {
    let storage = WebServer::start(|n, head| match head.request() {
        "GET /blob?ticket=0" if n == 0 => cut(TAG),
        "GET /blob?ticket=2" => serve(head, TAG, OLD),
        _ => response(403, "", b"expired"),
    })
    .await;
    let (blob, tickets) = (storage.address, std::sync::atomic::AtomicU32::new(0));
    let site = WebServer::start(move |_, head| match head.request() {
        "GET /SUMS" => {
            response(200, "", format!("{}  disk.img\n", hex::encode(Sha256::digest(OLD))).as_bytes())
        }
        _ => {
            let ticket = tickets.fetch_add(2, std::sync::atomic::Ordering::Relaxed);
            response(302, &format!("location: http://{blob}/blob?ticket={ticket}\r\n"), b"")
        }
    })
    .await;
    let typed = format!("http://u:p%40@{}/disk.img", site.address);
    let (messages, made) =
        import(&typed, &["--checksum-file", &format!("http://{}/SUMS", site.address)]).await;
    let (target, bytes) = made.expect(&messages);
    assert!(target.starts_with("/v1/images?file_name=disk.img&kind=raw-disk&name=disk&"), "{target}");
    assert_eq!(bytes, OLD);
    assert_eq!(site.take()[0].header("authorization"), Some("Basic dTpwQA=="));
    assert!(storage.take().iter().all(|head| head.header("authorization").is_none()));
}

#[tokio::test]
async fn checksum_file_larger_than_the_limit_is_refused() {
    let mirror = WebServer::start(|_, head| match head.request() {
        "GET /SUMS" => response(200, "", &vec![b'\n'; 5 << 20]),
        _ => response(200, "", OLD),
    })
    .await;
    for sums in ["/dev/zero", &format!("http://{}/SUMS", mirror.address)] {
        let (messages, made) = import(&address(&mirror), &["--checksum-file", sums]).await;
        assert!(made.is_none() && messages.contains("too large (the limit is 4.0 MiB)"), "{messages}");
    }
}
