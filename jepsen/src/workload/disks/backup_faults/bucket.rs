//! Serves a directory on loopback as an S3 bucket whose listings can omit a file. It has no versions, and ignores signatures
//! and ranges.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::workload::disks::files;

pub(super) const LOCATION: &str = "s3://backups";

pub(super) struct Bucket {
    url: String,
    objects: Arc<Mutex<Objects>>,
    _server: JoinSet<()>,
}

struct Objects {
    dir: PathBuf,
    omitted: Option<String>,
    has_omitted: bool,
}

impl Bucket {
    pub async fn serve(dir: &Path) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let objects =
            Arc::new(Mutex::new(Objects { dir: dir.to_owned(), omitted: None, has_omitted: false }));
        let mut server = JoinSet::new();
        server.spawn(accept(listener, Arc::clone(&objects)));
        Ok(Self { url, objects, _server: server })
    }

    /// The environment of a client. This name of the endpoint takes precedence over `AWS_ENDPOINT_URL`.
    pub fn variables(&self) -> [(&str, &str); 4] {
        [
            ("AWS_ENDPOINT_URL_S3", self.url.as_str()),
            ("AWS_ACCESS_KEY_ID", "tester"),
            ("AWS_SECRET_ACCESS_KEY", "tester"),
            ("AWS_SESSION_TOKEN", ""),
        ]
    }

    pub fn omit(&self, key: Option<&str>) {
        self.objects.lock().omitted = key.map(str::to_owned);
    }

    /// Whether a client has received a short listing.
    pub fn has_omitted(&self) -> bool {
        self.objects.lock().has_omitted
    }
}

async fn accept(listener: TcpListener, objects: Arc<Mutex<Objects>>) {
    while let Ok((stream, _)) = listener.accept().await {
        let objects = Arc::clone(&objects);
        let service = service_fn(move |request| respond(Arc::clone(&objects), request));
        // The task ends with its only request.
        tokio::spawn(http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service));
    }
}

async fn respond(
    objects: Arc<Mutex<Objects>>,
    request: Request<Incoming>,
) -> io::Result<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
    let (status, body) = objects.lock().handle(head.method.as_str(), &head.uri, &body)?;
    let response = Response::builder().status(status).header("etag", "\"0\"");
    response.body(Full::new(Bytes::from(body))).map_err(io::Error::other)
}

impl Objects {
    fn handle(&mut self, method: &str, uri: &Uri, body: &[u8]) -> io::Result<(u16, Vec<u8>)> {
        let key =
            uri.path().strip_prefix("/backups/").filter(|key| !key.starts_with('/') && !key.contains(".."));
        let Some(key) = key else { return Ok((400, Vec::new())) };
        let file = self.dir.join(key);
        match method {
            "GET" if key.is_empty() => Ok((200, self.list(uri.query().unwrap_or_default())?.into_bytes())),
            "GET" | "HEAD" if file.is_file() => Ok((200, fs::read(file)?)),
            "GET" | "HEAD" => Ok((404, b"<Error><Code>NoSuchKey</Code></Error>".to_vec())),
            "PUT" => {
                fs::create_dir_all(file.parent().unwrap_or(&self.dir))?;
                fs::write(file, body).map(|()| (200, Vec::new()))
            }
            "DELETE" => match fs::remove_file(file) {
                Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
                _ => Ok((204, Vec::new())),
            },
            _ => Ok((405, Vec::new())),
        }
    }

    fn list(&mut self, query: &str) -> io::Result<String> {
        let prefix = query.split('&').find_map(|it| it.strip_prefix("prefix="));
        let prefix = prefix.unwrap_or_default().replace("%2F", "/");
        let mut xml = r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">"#.to_owned();
        for (name, bytes) in files::list(&self.dir, "") {
            let Some(key) = name.strip_prefix('/').filter(|key| key.starts_with(&prefix)) else { continue };
            if self.omitted.as_deref() == Some(key) {
                self.has_omitted = true;
                continue;
            }
            let at = humantime::format_rfc3339_seconds(self.dir.join(key).metadata()?.modified()?);
            xml += &format!(
                "<Contents><Key>{key}</Key><Size>{bytes}</Size><LastModified>{at}</LastModified></Contents>"
            );
        }
        Ok(xml + "</ListBucketResult>")
    }
}
