//! Damage, a full store and protection are reported only when the responses prove them.

use std::io::{self, ErrorKind};
use std::time::SystemTime;

use super::{DISK, Server, error, listing, ok, reply};
use crate::Protection::{CanDeleteVersions, Protected};
use crate::{Bucket, Store, Upload};

/// A bucket that repeats no request.
fn bucket(replies: impl Into<Vec<String>>) -> Bucket {
    Server::start(replies.into(), None).open(&[("HOLM_S3_RETRY_FOR", "0s")]).unwrap()
}

/// A response that ends with its connection.
fn without_length(headers: &str, body: &str) -> String {
    format!("HTTP/1.1 200 X\r\nconnection: close\r\n{headers}\r\n{body}")
}

fn part(status: u16, range: &str, body: &str) -> String {
    reply(status, &format!("content-range: bytes {range}\r\n"), body)
}

fn cut(mut response: String) -> String {
    response.pop();
    response
}

fn refusal(status: u16, code: &str, message: &str) -> String {
    reply(status, "", &format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>"))
}

#[test]
fn range_is_read_from_each_form_of_response() {
    for response in [part(206, "2-4/6", "234"), part(200, "2-4/6", "234"), ok("012345")] {
        assert_eq!(bucket([response]).read_range(DISK, 2, 3).unwrap(), b"234");
    }
}

#[test]
fn faults_in_transit_do_not_look_like_damage() {
    for (response, expected) in [
        (error(404, "NoSuchKey", ""), ErrorKind::NotFound),
        (error(416, "InvalidRange", ""), ErrorKind::UnexpectedEof),
        (part(206, "2-3/4", "23"), ErrorKind::UnexpectedEof),
        (ok("0123"), ErrorKind::UnexpectedEof),
        (String::new(), ErrorKind::NotConnected),
        (cut(part(206, "2-4/6", "234")), ErrorKind::NotConnected),
        (without_length("transfer-encoding: chunked\r\n", "3\r\n012\r\n"), ErrorKind::NotConnected),
        (without_length("", "0123"), ErrorKind::Other),
        (part(206, "2-4/6", "23"), ErrorKind::Other),
        (part(206, "0-2/6", "012"), ErrorKind::Other),
        (reply(404, "", "<h1>Not Found</h1>"), ErrorKind::Other),
        (reply(200, "content-type: text/html\r\n", "<h1>Log in</h1>"), ErrorKind::Other),
        (error(404, "NoSuchBucket", ""), ErrorKind::Other),
    ] {
        let failed = bucket([response.clone()]).read_range(DISK, 2, 3).unwrap_err();
        assert_eq!(failed.kind(), expected, "{response}");
    }
    assert!(bucket([reply(404, "", "Not Found")]).remove(DISK).is_err());
}

#[test]
fn end_of_a_download_without_length_is_confirmed() {
    for (next, expected) in [
        (part(200, "3-5/6", "345"), Some("012345")),
        (error(416, "InvalidRange", ""), Some("012")),
        (without_length("", "012"), None),
    ] {
        let file = bucket([without_length("", "012"), next]).open(DISK).unwrap();
        assert_eq!(io::read_to_string(file).ok().as_deref(), expected);
    }
}

#[test]
fn listing_is_whole_or_an_error() {
    let whole = listing(&[("config", 1), ("data/a/1", 1), ("data/b/2", 1)]);
    let body = whole.split_once("\r\n\r\n").unwrap().1;
    for end in ["", "<IsTruncated>true</IsTruncated></ListBucketResult>"] {
        assert!(bucket([ok(&body.replace("</ListBucketResult>", end))]).list("").is_err(), "{end}");
    }
    assert_eq!(bucket([whole]).top_level().unwrap(), ["config", "data/"]);
}

#[test]
fn absent_list_of_uploads_is_empty() {
    bucket([listing(&[]), error(404, "NoSuchUpload", "")]).abort_abandoned("web", SystemTime::now()).unwrap();
}

#[test]
fn quota_errors_mean_a_full_store() {
    for response in [
        reply(507, "", ""),
        error(400, "XMinioAdminBucketQuotaExceeded", ""),
        error(403, "QuotaExceeded", ""),
        refusal(403, "AccessDenied", "Cannot upload files, storage cap exceeded."),
    ] {
        let failed = bucket([response]).create(DISK, 0).unwrap().finish().unwrap_err();
        assert_eq!(failed.kind(), ErrorKind::StorageFull, "{failed}");
    }
}

#[test]
fn cut_upload_is_repeated_so_that_a_refusal_can_arrive() {
    let (server, bucket) = super::store([String::new(), error(507, "XMinioStorageFull", "")]);
    let failed = super::upload(&bucket, "abc").unwrap().finish().unwrap_err();
    assert_eq!(failed.kind(), ErrorKind::StorageFull);
    assert_eq!(server.requests.lock()[1].headers["expect"], "100-continue");
}

#[test]
fn protection_needs_two_refusals_and_the_version() {
    let denied = || error(403, "AccessDenied", "");
    let locked = || refusal(400, "InvalidRequest", "Object is WORM protected");
    let kept = || ok("Holm tests with this object whether its credentials can delete versions.\n");
    for (responses, expected) in [
        ([denied(), denied(), kept()], Some(Protected)),
        ([locked(), locked(), kept()], Some(Protected)),
        ([locked(), ok(""), kept()], Some(CanDeleteVersions)),
        ([error(501, "NotImplemented", ""), denied(), kept()], Some(CanDeleteVersions)),
        ([reply(403, "", "Forbidden"), denied(), kept()], Some(CanDeleteVersions)),
        ([locked(), error(403, "SignatureDoesNotMatch", ""), kept()], Some(CanDeleteVersions)),
        ([denied(), denied(), error(404, "NoSuchVersion", "")], Some(CanDeleteVersions)),
        ([denied(), denied(), ok("other")], Some(CanDeleteVersions)),
        ([cut(denied()), denied(), kept()], None),
        ([denied(), error(503, "SlowDown", ""), kept()], None),
        ([denied(), denied(), String::new()], None),
    ] {
        let mut replies = vec![reply(200, "etag: \"a\"\r\nx-amz-version-id: 1\r\n", ""), ok("")];
        replies.extend_from_slice(&responses);
        assert_eq!(bucket(replies).test_protection("probe").ok(), expected, "{responses:?}");
    }
}
