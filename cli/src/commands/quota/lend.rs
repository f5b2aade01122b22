//! `holm quota lend`

use holm_api::{LendQuota, Quota};
use hyper::Method;

use crate::args::quota::Lend;
use crate::args::value::once;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::text;

pub async fn run(cx: &Context, typed: Lend) -> Result<(), Error> {
    let target = path::of("quotas", &cx.project, &format!("/cells/{}", path::encode(&typed.cell)))?;
    let look = format!("holm quota show {}", cx.project);
    let body = LendQuota { amounts: once(typed.amounts)? };
    let quota: Quota = cx.client.write(Method::PUT, &target, &body, &look).await?;
    let amount = |(class, amount): (&String, &Option<u64>)| {
        format!("{class} {}", text::amount(class, amount.unwrap_or(0)))
    };
    let amounts = body.amounts.iter().map(amount).collect::<Vec<_>>().join(", ");
    let held = |(class, amount): (&String, &Option<u64>)| {
        let lent = quota.lent.get(&typed.cell).and_then(|lent| lent.get(class)).copied().unwrap_or(0);
        lent > amount.unwrap_or(0)
    };
    let until = match body.amounts.iter().any(held) {
        true => ". The previous share counts as used until the cell confirms the change",
        false => "",
    };
    let (cell, project) = (&typed.cell, &quota.project);
    cx.output.done(
        &quota,
        &format!("cell {cell} now has this share of the quota of project {project}: {amounts}{until}"),
    )
}
