//! Finds the rollout that a command without a number refers to.

use holm_api::ListQuery;
use holm_api::rollout::{Rollout, RolloutState};

use crate::args::rollout::Target;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

pub async fn to_read(cx: &Context, typed: &Target) -> Result<Rollout, Error> {
    let (number, others) = resolve(cx, typed).await?;
    warn(&others);
    cx.client.get(&path::of("rollouts", &number, "")?).await
}

/// Returns the number. While another rollout of the same file runs, the latest one could be that of the wrong region.
pub async fn to_change(cx: &Context, typed: &Target) -> Result<String, Error> {
    let (number, others) = resolve(cx, typed).await?;
    if let Some(other) = others.iter().find(|it| it.state == RolloutState::Running) {
        return Err(Error::usage(
            format!(
                "rollout {number} is the latest of site file {}, but rollout {} is still running",
                other.site, other.id
            ),
            "add the number of the rollout. `holm rollout list` shows them",
        ));
    }
    warn(&others);
    Ok(number)
}

/// Also returns the other unfinished rollouts of the same file, if no number was typed.
async fn resolve(cx: &Context, typed: &Target) -> Result<(String, Vec<Rollout>), Error> {
    if let Some(number) = &typed.rollout {
        return Ok((number.clone(), Vec::new()));
    }
    let mut all: Vec<Rollout> = cx.client.list("/v1/rollouts", &ListQuery::default()).await?;
    let Some(latest) = all.pop() else { return Ok(("latest".to_owned(), all)) };
    all.retain(|it| {
        it.site == latest.site
            && it.project == latest.project
            && !matches!(it.state, RolloutState::Done | RolloutState::Replaced)
    });
    Ok((latest.id, all))
}

fn warn(others: &[Rollout]) {
    for Rollout { id, state, .. } in others {
        output::warn(&[format!(
            "this command does not cover rollout {id} of the same file, whose status is {}",
            state.as_str()
        )]);
    }
}
