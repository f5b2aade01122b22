//! `holm quota set`

use holm_api::{Quota, SetQuota};
use hyper::Method;

use crate::args::quota::Set;
use crate::args::value::once;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{self, text};

pub async fn run(cx: &Context, typed: Set) -> Result<(), Error> {
    let target = path::of("quotas", &cx.project, "")?;
    let look = format!("holm quota show {}", cx.project);
    let body = SetQuota { limits: once(typed.limits)? };
    let quota: Quota = cx.client.write(Method::PUT, &target, &body, &look).await?;
    for (class, of) in &quota.classes {
        if let Some(limit) = of.limit.filter(|limit| of.used > *limit) {
            let used = of.used;
            output::note(&format!(
                "warning: the project already uses {used} {class}, which exceeds the limit of {limit}. \
                 Existing VMs keep their resources, but new VMs are refused"
            ));
        }
    }
    let limit = |class: &String| match quota.classes.get(class).and_then(|of| of.limit) {
        Some(limit) => format!("{class} {}", text::amount(class, limit)),
        None => format!("{class} unlimited"),
    };
    let limits = body.limits.keys().map(limit).collect::<Vec<_>>().join(", ");
    cx.output.done(&quota, &format!("the quota of project {} was changed: {limits}", quota.project))
}
