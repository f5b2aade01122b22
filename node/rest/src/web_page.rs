//! `/ui`: the files of the web page. They contain no data of the cluster, so they need no credential.

use axum::extract::State;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use bytes::Bytes;
use holm_api::Code;
use holm_model::secret::Digest;
use holm_node_base::app::Shared;
use holm_node_base::web::Page;
use holm_node_ops::{Failure, Result};
use holm_node_server::{Route, route};

const ROOT: &str = "/ui/";
const INDEX: &str = "index.html";
/// The names of the files in this folder contain a hash of their content.
const ASSETS: &str = "assets/";
/// Content codings and the suffixes of their files, the smallest first.
const CODINGS: [(&str, &str); 2] = [("br", "br"), ("gzip", "gz")];

/// Inline styles are allowed because xterm.js inserts style elements.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
     font-src 'self'; connect-src 'self'; worker-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'self'; \
     frame-ancestors 'none'";
const FIXED_HEADERS: [(HeaderName, &str); 5] = [
    (header::CONTENT_SECURITY_POLICY, POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::X_FRAME_OPTIONS, "DENY"),
    // With `no-referrer`, browsers can send `Origin: null`, which the node refuses.
    (header::REFERRER_POLICY, "same-origin"),
    (header::VARY, "accept-encoding"),
];

pub fn routes() -> Vec<Route> {
    vec![
        route!(GET, "/", redirect, Reader, Public, AllCells, Local),
        route!(GET, "/ui", redirect, Reader, Public, AllCells, Local),
        route!(GET, ROOT, serve, Reader, Public, AllCells, Local),
        route!(GET, "/ui/{*path}", serve, Reader, Public, AllCells, Local),
    ]
}

async fn redirect() -> Redirect {
    Redirect::temporary(ROOT)
}

async fn serve(State(app): State<Shared>, uri: Uri, headers: HeaderMap) -> Result<Response> {
    respond(&app.web.page, uri.path().strip_prefix(ROOT).unwrap_or_default(), &headers).await
}

async fn respond(page: &Page, path: &str, request: &HeaderMap) -> Result<Response> {
    let (name, plain) = find(page, path).await.ok_or_else(|| {
        Failure::new(Code::NotFound, format!("the web page has no file `{path}`"))
            .hint("the node may have been upgraded. Reload the page")
    })?;
    let mut headers = HeaderMap::new();
    headers.extend(FIXED_HEADERS.map(|(name, value)| (name, HeaderValue::from_static(value))));
    let is_asset = name.starts_with(ASSETS);
    let caching = if is_asset { "public, max-age=31536000, immutable" } else { "no-cache" };
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static(caching));
    if !is_asset {
        // The tag is weak because all codings share it.
        let tag = format!("W/\"{}\"", Digest::of(&plain));
        headers.insert(header::ETAG, tag.parse().expect("a digest is hexadecimal"));
        if items(request, header::IF_NONE_MATCH).any(|known| known == tag) {
            return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
        }
    }
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type(name)));
    for (coding, suffix) in CODINGS {
        if accepts(request, coding)
            && let Some(packed) = page.read(&format!("{name}.{suffix}")).await
        {
            headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static(coding));
            return Ok((headers, packed).into_response());
        }
    }
    Ok((headers, plain).into_response())
}

/// The file for `path` and its name. Paths that are not files are the page's own routes, such as `vms/web`.
async fn find<'a>(page: &Page, path: &'a str) -> Option<(&'a str, Bytes)> {
    match page.read(path).await {
        Some(bytes) => Some((path, bytes)),
        None if path.starts_with(ASSETS) => None,
        None => Some((INDEX, page.read(INDEX).await?)),
    }
}

/// The items of a header that is a list.
fn items(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let values = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(str::trim)
}

fn accepts(request: &HeaderMap, coding: &str) -> bool {
    items(request, header::ACCEPT_ENCODING).any(|item| {
        let (name, weight) = item.split_once(';').unwrap_or((item, "q=1"));
        let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case(coding) && weight.is_some_and(|weight| weight > 0.0)
    })
}

fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next().unwrap_or_default() {
        "html" => "text/html; charset=utf-8",
        "js" | "mjs" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "txt" => "text/plain; charset=utf-8",
        "json" => "application/json",
        "webmanifest" => "application/manifest+json",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "ico" => "image/x-icon",
        "woff2" => "font/woff2",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;

    const PAGE: Page = Page::Embedded(&[
        ("index.html", b"index"),
        ("assets/a-1.js", b"plain"),
        ("assets/a-1.js.br", b"brotli"),
        ("assets/a-1.js.gz", b"gzipped"),
    ]);

    async fn get(path: &str, header: Option<(HeaderName, &str)>) -> (u16, HeaderMap, Bytes) {
        let request = header.into_iter().map(|(name, value)| (name, value.parse().unwrap())).collect();
        let (head, body) = respond(&PAGE, path, &request).await.into_response().into_parts();
        (head.status.as_u16(), head.headers, body.collect().await.unwrap().to_bytes())
    }

    #[tokio::test]
    async fn the_smallest_accepted_coding_is_sent() {
        for (accepted, coding, body) in [
            ("gzip, deflate, br, zstd", Some("br"), "brotli"),
            ("GZIP", Some("gzip"), "gzipped"),
            ("br;q=0, gzip; q=0.5", Some("gzip"), "gzipped"),
            ("identity", None, "plain"),
        ] {
            let (_, headers, sent) = get("assets/a-1.js", Some((header::ACCEPT_ENCODING, accepted))).await;
            assert_eq!(headers.get("content-encoding").map(|it| it.to_str().unwrap()), coding, "{accepted}");
            assert_eq!(sent, body);
            assert_eq!(headers["content-type"], "text/javascript; charset=utf-8");
            assert_eq!(headers["cache-control"], "public, max-age=31536000, immutable");
        }
    }

    #[tokio::test]
    async fn routes_get_the_index_but_missing_assets_do_not() {
        for path in ["", "vms/web.1", "vms/shop%2Ftill"] {
            let (status, headers, body) = get(path, None).await;
            assert_eq!((status, &body[..]), (200, &b"index"[..]), "{path}");
            assert_eq!(headers["content-type"], "text/html; charset=utf-8");
        }
        assert_eq!(get("assets/a-0.js", None).await.0, 404);
    }

    #[tokio::test]
    async fn the_index_is_revalidated_by_its_tag() {
        let (_, headers, _) = get("", None).await;
        assert_eq!(headers["cache-control"], "no-cache");
        let (status, _, body) =
            get("", Some((header::IF_NONE_MATCH, headers["etag"].to_str().unwrap()))).await;
        assert_eq!((status, body.len()), (304, 0));
        assert_eq!(get("", Some((header::IF_NONE_MATCH, "W/\"older\""))).await.0, 200);
    }
}
