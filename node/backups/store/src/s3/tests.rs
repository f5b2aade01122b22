//! Faults of a store, played by a scripted HTTP server. `tests/cli/s3.rs` uses a real store.

mod evidence;

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::pki_types::PrivatePkcs8KeyDer;

use super::*;

const DISK: &str = "web/1/disk";

struct Request {
    /// The method, the path and the query without the signature.
    line: String,
    headers: BTreeMap<String, String>,
    body: String,
}

fn reply(status: u16, headers: &str, body: &str) -> String {
    format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\n{headers}content-length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn ok(body: &str) -> String {
    reply(200, "etag: \"a\"\r\n", body)
}

fn error(status: u16, code: &str, more: &str) -> String {
    reply(
        status,
        "",
        &format!("<Error><Code>{code}</Code><Message>It&#39;s &lt;bad&gt;.</Message>{more}</Error>"),
    )
}

fn listing(objects: &[(&str, u64)]) -> String {
    let object = |(key, bytes): &(&str, u64)| {
        format!(
            "<Contents><Key>{key}</Key><Size>{bytes}</Size><LastModified>2027-01-09T00:00:00Z</LastModified></Contents>"
        )
    };
    let objects: String = objects.iter().map(object).collect();
    ok(&format!(
        r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{objects}</ListBucketResult>"#
    ))
}

fn read_request(stream: impl Read) -> Option<Request> {
    let mut stream = BufReader::new(stream);
    let mut lines = stream.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let first = lines.next()?;
    let words =
        first.trim_end_matches(" HTTP/1.1").split(['?', '&']).filter(|word| !word.starts_with("X-Amz-"));
    let headers: BTreeMap<_, _> = lines
        .filter_map(|line| line.split_once(": ").map(|(name, value)| (name.to_owned(), value.to_owned())))
        .collect();
    let length = headers.get("content-length").map_or(0, |length| length.parse().unwrap());
    let body = io::read_to_string(stream.take(length)).ok()?;
    Some(Request { line: words.collect::<Vec<_>>().join(" "), headers, body })
}

/// Sends one reply per request, and stops listening after the last one.
struct Server {
    endpoint: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Server {
    fn start(replies: Vec<String>, tls: Option<Arc<rustls::ServerConfig>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint =
            format!("{}://{}", if tls.is_some() { "https" } else { "http" }, listener.local_addr().unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&requests);
        std::thread::spawn(move || {
            trait Stream: Read + Write {}
            impl<T: Read + Write> Stream for T {}
            for reply in replies {
                let socket = listener.accept().unwrap().0;
                let mut stream: Box<dyn Stream> = match tls.clone() {
                    Some(tls) => Box::new(rustls::StreamOwned::new(
                        rustls::ServerConnection::new(tls).unwrap(),
                        socket,
                    )),
                    None => Box::new(socket),
                };
                if let Some(request) = read_request(&mut stream) {
                    seen.lock().push(request);
                    let _ = stream.write_all(reply.as_bytes());
                }
            }
        });
        Self { endpoint, requests }
    }

    fn open(&self, more: &[(&str, &str)]) -> Result<Bucket, Error> {
        let basic = [
            ("AWS_ENDPOINT_URL", &self.endpoint[..]),
            ("AWS_ACCESS_KEY_ID", "k"),
            ("AWS_SECRET_ACCESS_KEY", "s"),
        ];
        let variable = |name: &str| {
            basic.iter().chain(more).find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned())
        };
        let mut link = Link::default();
        link.retry_for = variable("HOLM_S3_RETRY_FOR")
            .map_or(link.retry_for, |time| humantime::parse_duration(&time).unwrap());
        Bucket::open("b", &BucketSettings::from_variables(&variable)?, Arc::new(link))
    }

    /// The requests so far, without those for markers.
    fn lines(&self) -> Vec<String> {
        self.requests
            .lock()
            .iter()
            .map(|request| request.line.clone())
            .filter(|line| !line.ends_with(".unfinished"))
            .collect()
    }
}

fn store(replies: impl Into<Vec<String>>) -> (Server, Bucket) {
    let server = Server::start(replies.into(), None);
    let bucket = server.open(&[]).unwrap();
    (server, bucket)
}

/// An upload in parts of four bytes.
fn upload(bucket: &Bucket, content: &str) -> io::Result<Box<Object>> {
    let mut object = Box::new(Object::new(Arc::clone(&bucket.client), DISK.to_owned(), 4)?);
    object.write_all(content.as_bytes()).map(|()| object)
}

fn begun() -> String {
    ok("<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
}

#[test]
fn every_part_has_a_checksum_and_is_sent_until_it_is_confirmed() {
    let complete = ok("  <CompleteMultipartUploadResult></CompleteMultipartUploadResult>");
    let parts = [
        error(400, "BadDigest", ""),
        ok(""),
        error(503, "SlowDown", ""),
        error(200, "InternalError", ""),
        ok(""),
        ok(""),
    ];
    let (server, bucket) = store(
        [&[begun(), ok("")][..], &parts, &[error(200, "InternalError", ""), ok("  "), complete, ok("")]]
            .concat(),
    );
    upload(&bucket, "abcdefghi").unwrap().finish().unwrap();
    assert_eq!(server.lines().iter().filter(|line| *line == "POST /b/web/1/disk uploadId=u").count(), 3);
    let requests = server.requests.lock();
    let bodies: Vec<_> = requests[2..8].iter().map(|request| &request.body).collect();
    assert_eq!(bodies, ["abcd", "abcd", "efgh", "efgh", "efgh", "i"]);
    assert_eq!(requests[2].headers["content-md5"], "4vxxTEcn7pOV8yTNLn8zHw==");
    assert!(requests[1..8].iter().all(|put| put.headers.contains_key("content-md5")));
    assert_eq!(requests[11].line, requests[1].line.replace("PUT", "DELETE"), "the marker is removed");
}

#[test]
fn lost_response_to_the_completion_is_a_success_only_if_the_object_exists() {
    for (bytes, is_saved) in [(5, true), (4, false)] {
        let end = [String::new(), error(404, "NoSuchUpload", ""), listing(&[(DISK, bytes)]), ok(""), ok("")];
        let (_server, bucket) = store([&[begun(), ok(""), ok(""), ok("")][..], &end].concat());
        assert_eq!(upload(&bucket, "abcde").unwrap().finish().is_ok(), is_saved);
    }
}

#[test]
fn listing_keeps_objects_whose_dates_have_another_form() {
    let usual = SystemTime::UNIX_EPOCH + Duration::from_secs(1_799_452_800);
    for (date, expected) in [
        ("2027-01-09T00:00:00Z", Some(usual)),
        ("2027-01-09T00:00:00", None),
        ("Sat, 09 Jan 2027 00:00:00 GMT", None),
    ] {
        let object = format!(
            "<Contents><Key>{DISK}</Key><Size>5</Size><LastModified>{date}</LastModified></Contents>"
        );
        let (_server, bucket) = store([ok(&format!(
            r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{object}</ListBucketResult>"#
        ))]);
        let files =
            Vec::from_iter(bucket.list("").unwrap().into_iter().map(|file| (file.bytes, file.modified)));
        assert_eq!(files, [(5, expected)], "{date}");
    }
}

#[test]
fn refused_or_cancelled_upload_is_aborted() {
    let (server, bucket) = store([begun(), ok(""), error(403, "AccessDenied", ""), ok(""), ok("")]);
    assert!(upload(&bucket, "abcde").is_err());
    assert_eq!(server.lines()[2..], ["DELETE /b/web/1/disk uploadId=u"]);

    let (server, bucket) = store([&[begun()][..], &vec![ok(""); 6]].concat());
    let _running = upload(&bucket, "abcde").unwrap();
    bucket.cancel().unwrap();
    assert_eq!(server.lines()[2..], ["DELETE /b/web/1/disk uploadId=u"]);
    assert!(bucket.create("web/1/vm.json", 1).is_err());
}

#[test]
fn only_uploads_without_recent_parts_are_abandoned() {
    let upload = |id: &str, day: u32| {
        format!(
            "<Upload><Key>{DISK}</Key><UploadId>{id}</UploadId><Initiated>2027-01-0{day}T00:00:00.000Z</Initiated></Upload>"
        )
    };
    let parts = |day: u32| {
        ok(&format!(
            "<ListPartsResult><Part><LastModified>2027-01-0{day}T00:00:00Z</LastModified></Part></ListPartsResult>"
        ))
    };
    let more = "<IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker><NextUploadIdMarker>i</NextUploadIdMarker>";
    let (server, bucket) = store([
        listing(&[("web/2/disk.x.unfinished", 1)]),
        ok(r#"{"upload_id": "elsewhere", "pid_scope": "another machine", "pid": 2147483647}"#),
        ok(&[&upload("new", 9), &upload("slow", 1), more].concat()),
        ok(&upload("dead", 1)),
        parts(9),
        parts(2),
        ok(""),
    ]);
    bucket.abort_abandoned("web", humantime::parse_rfc3339("2027-01-09T01:00:00Z").unwrap()).unwrap();
    let expected = [
        "GET /b/ prefix=web%2F uploads=",
        "GET /b/ key-marker=k prefix=web%2F upload-id-marker=i uploads=",
        "GET /b/web/1/disk uploadId=slow",
        "GET /b/web/1/disk uploadId=dead",
        "DELETE /b/web/1/disk uploadId=dead",
    ];
    assert_eq!(server.lines()[1..], expected);
}

#[test]
fn cut_download_continues_with_a_range() {
    let cut = |reply: String, missing: usize| reply[..reply.len() - missing].to_owned();
    let rest = reply(206, "etag: \"a\"\r\ncontent-range: bytes 3-9/10\r\n", "3456789");
    // The last reply ignores the range.
    let (server, bucket) =
        store([cut(ok("0123456789"), 7), error(500, "InternalError", ""), cut(rest, 4), ok("0123456789")]);
    assert_eq!(io::read_to_string(bucket.open(DISK).unwrap()).unwrap(), "0123456789");
    let ranges: Vec<_> =
        server.requests.lock()[1..].iter().map(|request| request.headers["range"].clone()).collect();
    assert_eq!(ranges, ["bytes=3-", "bytes=3-", "bytes=6-"]);

    let (_server, bucket) = store([cut(ok("0123456789"), 7), reply(200, "etag: \"b\"\r\n", "abcdefghij")]);
    let error = io::read_to_string(bucket.open(DISK).unwrap()).unwrap_err().to_string();
    assert!(error.ends_with("the object was replaced during the download"), "{error}");
}

#[test]
fn errors_name_the_store_and_quote_it() {
    let region = "The request was signed for the region us-east-1. Set AWS_REGION=fr-par";
    for (reply, expected) in [
        (
            error(400, "AuthorizationQueryParametersError", "<Region>fr-par</Region>"),
            format!("(400 Bad Request AuthorizationQueryParametersError): \"It's <bad>.\". {region}"),
        ),
        (reply(301, "x-amz-bucket-region: fr-par\r\n", ""), format!("(301 Moved Permanently). {region}")),
        (
            reply(400, "", "<html><p>No\x1b way:</p>\n/b?X-Amz-Signature=1</html>"),
            "(400 Bad Request): \"No way: [URL]\"".to_owned(),
        ),
    ] {
        let (server, bucket) = store([reply]);
        assert_eq!(
            bucket.list("").unwrap_err().to_string(),
            format!("{}: the store refused the request {expected}", server.endpoint)
        );
    }
}

#[test]
fn retries_end_after_the_configured_time() {
    let server = Server::start(vec![error(503, "SlowDown", ""); 100], None);
    assert_eq!(server.open(&[]).unwrap().client.retry_for, Duration::from_secs(300));
    let error = server.open(&[("HOLM_S3_RETRY_FOR", "1s")]).unwrap().list("").unwrap_err().to_string();
    assert!(error.contains("(503 Service Unavailable SlowDown): \"It's <bad>.\" (retried for "), "{error}");
    assert!(server.lines().len() > 1);
}

#[test]
fn failed_cleanup_does_not_shorten_later_retries() {
    let (_server, bucket) = store([error(503, "SlowDown", "")]);
    assert!(bucket.client.delete(DISK, Duration::ZERO).is_err());
    assert!(bucket.client.has_responded.load(std::sync::atomic::Ordering::Relaxed));
}

#[test]
fn private_authority_is_trusted_through_aws_ca_bundle() {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
    #[allow(deprecated, reason = "the client has the same")]
    let config = rustls::ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![made.cert.der().clone()], key.into()).unwrap();
    let server = Server::start(vec![listing(&[(DISK, 1)]); 2], Some(Arc::new(config)));
    let error = server.open(&[]).unwrap().list("").unwrap_err().to_string();
    assert!(error.contains("certificate is not trusted") && error.contains("AWS_CA_BUNDLE"), "{error}");

    let mut file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap().to_owned();
    let error = server.open(&[("AWS_CA_BUNDLE", &path)]).err().unwrap().to_string();
    assert!(error.ends_with("the file contains no certificate"), "{error}");
    let encoded = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, made.cert.der());
    write!(file, "# site\n-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n").unwrap();
    assert_eq!(server.open(&[("AWS_CA_BUNDLE", &path)]).unwrap().list("").unwrap().len(), 1);
}
