//! `holm vm replay`

use holm_api::Replay;

use crate::args::vm::Target;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    let replay: Replay = cx.client.get(&path::of("vms", &typed.vm, "/replay")?).await?;
    cx.output.one(&replay)?;
    if replay.same {
        return Ok(());
    }
    let detail = format!("the repeated decision about `{}` has a different result", typed.vm);
    let hint = "another version of holmd may decide differently; if the version is the same, compare the states of the nodes \
                with `holm check`";
    Err(Error::Failed { detail, hint: Some(hint.into()) })
}
