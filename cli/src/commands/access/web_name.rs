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
            let proxies = cx.client.get::<WebStatus>(PATH).await?.trusted_proxies;
            let status: WebStatus = cx.client.write(Method::DELETE, PATH, &(), LOOK).await?;
            let untrusted: Vec<_> =
                proxies.iter().map(|it| format!("the proxy {it} is no longer trusted")).collect();
            cx.output.done_with_losses(&status, "removed the web name and its certificate", &untrusted)
        }
    }
}

async fn set(cx: &Context, typed: Set) -> Result<(), Error> {
    let Set { name, certificate, key, port, trusted_proxies, no_trusted_proxy, no_certificate } = typed;
    let body = SetWebName {
        name,
        port,
        certificate: certificate.as_deref().map(read_pem).transpose()?.or(no_certificate.then(String::new)),
        key: key.as_deref().map(read_pem).transpose()?,
        trusted_proxies: Some(trusted_proxies).filter(|all| no_trusted_proxy || !all.is_empty()),
    };
    // The API takes an empty text as the request to remove the certificate.
    if certificate.is_some() && body.trusted_proxies.is_some() && body.certificate.as_deref() == Some("") {
        return Err(Error::usage(
            "the file of --certificate is empty",
            "use a PEM file, such as fullchain.pem",
        ));
    }
    let status: WebStatus = cx.client.write(Method::PUT, PATH, &body, LOOK).await?;
    output::warn(&status.warnings);
    if let Some(url) = &status.proxied_url {
        let proxies = status.trusted_proxies.join(", ");
        let sentence = format!(
            "the nodes accept {url} from {proxies}. The proxy must forward to their API, with X-Forwarded-For and \
             X-Forwarded-Proto"
        );
        return cx.output.done(&status, &sentence);
    }
    let web =
        status.web.as_ref().ok_or_else(|| Error::failed("another request has just removed the web name"))?;
    let nodes = |state: WebNodeState| status.nodes.iter().filter(|node| node.state == state).count();
    let serving = nodes(WebNodeState::Serving);
    if serving + nodes(WebNodeState::Pending) == 0 {
        return Err(Error::failed(format!(
            "the certificate is saved, but no node serves {}. Free the port, or choose another one with `--port`. \
             If a proxy ends TLS there, use `--no-certificate`",
            web.url
        )));
    }
    let all = count(status.nodes.len(), "node");
    let sentence =
        format!("{} is served by {serving} of {all}. Its certificate expires at {}", web.url, web.expires_at);
    cx.output.done(&status, &sentence)
}

pub(super) fn read_pem(path: &Path) -> Result<String, Error> {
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
