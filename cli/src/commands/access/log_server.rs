//! `holm access log-server …`

use std::path::PathBuf;

use holm_api::log_server::{LogServerStatus, SetLogServer};
use hyper::Method;

use super::web_name::read_pem;
use crate::args::log_server::{Set, Verb};
use crate::commands::Context;
use crate::error::Error;
use crate::output;

const PATH: &str = "/v1/log-server";
const LOOK: &str = "holm access log-server show";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Set(typed) => set(cx, typed).await,
        Verb::Show => {
            let status: LogServerStatus = cx.client.get(PATH).await?;
            output::warn(&status.warnings);
            cx.output.one(&status)
        }
        Verb::Remove => {
            let status: LogServerStatus = cx.client.write(Method::DELETE, PATH, &(), LOOK).await?;
            cx.output.done(&status, "the audit log is no longer exported. The nodes still store it")
        }
    }
}

async fn set(
    cx: &Context,
    Set { server, ca_certificate, certificate, key, journal }: Set,
) -> Result<(), Error> {
    let read = |file: Option<PathBuf>| file.as_deref().map(read_pem).transpose();
    let body = SetLogServer {
        server,
        ca_certificate: read(ca_certificate)?,
        certificate: read(certificate)?,
        key: read(key)?,
        journal,
    };
    let before: LogServerStatus = cx.client.get(PATH).await?;
    // The node responds only after its test of the server.
    let status: LogServerStatus = cx.client.for_store().write(Method::PUT, PATH, &body, LOOK).await?;
    // A failure of the former settings can still be in the state.
    output::warn(&Vec::from_iter(status.warnings.iter().filter(|it| !before.warnings.contains(it)).cloned()));
    let now = receivers(&status);
    let ended = receivers(&before).into_iter().filter(|it| !now.contains(it));
    let ended: Vec<_> = ended.map(|it| format!("the audit log no longer goes to {it}")).collect();
    let sentence = format!("the audit log goes to {}, beginning with a test message", now.join(" and to "));
    cx.output.done_with_losses(&status, &sentence, &ended)
}

fn receivers(status: &LogServerStatus) -> Vec<String> {
    status.server.iter().cloned().chain(status.journal.then(|| "the journal".to_owned())).collect()
}
