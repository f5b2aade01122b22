//! `holm cluster freeze`

use std::time::Duration;

use holm_api::sentences::freeze_state;
use holm_api::{BeginFreeze, Freeze};
use hyper::Method;

use crate::commands::Context;
use crate::error::Error;
use crate::output::text;

/// Longest freeze: forgotten, it would keep failover VMs from coming back.
const LONGEST: Duration = Duration::from_secs(24 * 3600);
const TARGET: &str = "/v1/freeze";
const LOOK: &str = "holm cluster status";

pub async fn begin(cx: &Context, time: Duration, reason: Option<String>) -> Result<(), Error> {
    if time > LONGEST {
        return Err(Error::usage(
            format!("--for must be at most 24h, but is {}", text::span(time)),
            "to keep failover suspended for longer, run the command again before the freeze ends",
        ));
    }
    let for_ms = u64::try_from(time.as_millis()).expect("a day fits");
    let body = BeginFreeze { for_ms, reason };
    let freeze: Freeze = cx.client.write(Method::PUT, TARGET, &body, LOOK).await?;
    // Computed from the arguments and the answer: this machine's clock may differ from the cluster's.
    let sentence = format!(
        "the cluster is frozen for {}, until {}. No node is fenced, and failover VMs keep running on nodes \
         that lose contact. If a node fails during the freeze, its VMs fail over only after the freeze ends",
        text::span(time),
        freeze.until
    );
    cx.output.done(&freeze, &sentence)
}

pub async fn end(cx: &Context) -> Result<(), Error> {
    let freeze = match cx.client.write::<Freeze>(Method::DELETE, TARGET, &(), LOOK).await {
        Ok(freeze) => Some(freeze),
        Err(refusal) if refusal.is_wrong_state() => cx.client.find::<Freeze>(TARGET).await?,
        Err(error) => return Err(error),
    };
    match freeze {
        Some(freeze) if freeze.over => {
            cx.output.done(&freeze, &format!("the freeze is {}", freeze_state(&freeze, cx.output.now)))
        }
        // Another freeze began in between.
        Some(_) => Err(Error::failed(
            "another request started a new freeze in the meantime. Run the command again to end that freeze",
        )),
        None => cx.output.nothing("the cluster is not frozen"),
    }
}
