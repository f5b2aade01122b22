//! `holm access web …`

use std::fs::File;
use std::path::Path;

use holm_api::text::count;
use holm_api::web_name::{PEM_BYTES_MAX, SetWebName, WebNodeState, WebStatus};
use hyper::Method;

use crate::args::web_name::{Set, Verb};
use crate::commands::Context;
use crate::error::Error;
use crate::{output, text_file};

const PATH: &str = "/v1/web";
const LOOK: &str = "holm access web show";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Set(typed) => set(cx, typed).await,
        Verb::Show => cx.output.one(&cx.client.get::<WebStatus>(PATH).await?),
        Verb::Remove => {
            let status: WebStatus = cx.client.write(Method::DELETE, PATH, &(), LOOK).await?;
            cx.output.done(&status, "removed the web name and its certificate")
        }
    }
}

async fn set(cx: &Context, Set { name, certificate, key, port }: Set) -> Result<(), Error> {
    let body = SetWebName {
        name,
        port,
        certificate: read(&certificate)?,
        key: key.as_deref().map(read).transpose()?,
    };
    let status: WebStatus = cx.client.write(Method::PUT, PATH, &body, LOOK).await?;
    output::warn(&status.warnings);
    let web =
        status.web.as_ref().ok_or_else(|| Error::failed("another request has just removed the web name"))?;
    let nodes = |state: WebNodeState| status.nodes.iter().filter(|node| node.state == state).count();
    let serving = nodes(WebNodeState::Serving);
    if serving + nodes(WebNodeState::Pending) == 0 {
        return Err(Error::failed(format!(
            "the certificate is saved, but no node serves {}. Free the port, or choose another one with `--port`",
            web.url
        )));
    }
    let all = count(status.nodes.len(), "node");
    let sentence =
        format!("{} is served by {serving} of {all}. Its certificate expires at {}", web.url, web.expires_at);
    cx.output.done(&status, &sentence)
}

fn read(path: &Path) -> Result<String, Error> {
    // A hook may pass the content of a file, which the usual error would print.
    if path.to_string_lossy().contains("-----BEGIN") {
        return Err(Error::usage(
            "--certificate and --key take the names of files",
            "save the text in a file",
        ));
    }
    File::open(path)
        .and_then(|file| text_file::read(file, PEM_BYTES_MAX as u64))
        .map_err(Error::file("read", path))
}
