//! `holm cluster freeze`

use std::time::Duration;

use holm_api::{BeginFreeze, Freeze};
use hyper::Method;

use crate::commands::Context;
use crate::error::Error;
use crate::output::record::policy::freeze_state;
use crate::output::text;

/// Longest freeze: forgotten, it would keep failover VMs from coming back.
const LONGEST: Duration = Duration::from_secs(24 * 3600);
const TARGET: &str = "/v1/freeze";
const LOOK: &str = "holm cluster status";

pub async fn begin(cx: &Context, time: Duration, reason: Option<String>) -> Result<(), Error> {
    if time > LONGEST {
        return Err(Error::usage(
            format!("--for: {} is too long", text::span(time)),
            "at most 24h is allowed",
        ));
    }
    let for_ms = u64::try_from(time.as_millis()).expect("a day fits");
    let body = BeginFreeze { for_ms, reason };
    let freeze: Freeze = cx.client.write(Method::PUT, TARGET, &body, LOOK).await?;
    // Computed from the arguments and the answer: this machine's clock may differ from the cluster's.
    let sentence = format!(
        "the cluster is frozen for {}, until {}: failover VMs keep running without contact, and no node is fenced, so \
         the VMs of a machine that dies meanwhile fail over only after the freeze",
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
        Some(_) => Err(Error::failed("somebody froze the cluster again")),
        None => cx.output.nothing("the cluster is not frozen"),
    }
}
