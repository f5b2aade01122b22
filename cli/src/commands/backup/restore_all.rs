//! `holm backup restore --all`: requests the restore of the site, and waits for it.

use holm_api::backups::{RestoreSite, SiteRestore};
use holm_api::{Code, Operation, Vm, Volume};
use hyper::Method;

use crate::args::backups::Restore;
use crate::client::path;
use crate::commands::Context;
use crate::commands::operation::wait::until_succeeded_within;
use crate::error::Error;
use crate::output;
use crate::output::record::name_among_all;
use crate::output::record::operation::{accepted, summary};
use crate::output::record::vm::place;

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let body = RestoreSite { repository: typed.repository.clone(), off: typed.off };
    let begun = cx.client.write(Method::POST, "/v1/site-restores", &body, "holm operation list").await;
    let begun: Operation = begun.map_err(of_older_node)?;
    let Some(limit) = typed.wait.limit() else { return cx.output.done(&begun, &accepted(&begun)) };
    let id = begun.id;
    // A site can take many hours.
    let ended =
        Box::pin(until_succeeded_within(cx, begun, |wait, limit| wait.stalled_after(limit), limit)).await;
    let printed = Box::pin(print_results(cx, id)).await;
    cx.output.tell(&summary(&ended?));
    printed
}

async fn print_results(cx: &Context, id: uuid::Uuid) -> Result<(), Error> {
    let site: SiteRestore = cx.client.get(&format!("/v1/site-restores/{id}")).await?;
    for result in &site.vms {
        output::warn(&result.messages);
        if let Some(id) = result.id.filter(|_| result.state == "restored")
            && let Some(vm) = cx.client.find::<Vm>(&format!("/v1/vms/{id}")).await?
        {
            let name = name_among_all(&vm.project, &vm.name);
            cx.output.done(&vm, &format!("VM {name} restored. It is {} on {}", vm.status, place(&vm)))?;
        }
    }
    for result in &site.volumes {
        output::warn(&result.messages);
        let (client, target) =
            (cx.client.for_project(Some(&result.project)), path::of("volumes", &result.name, "")?);
        if result.state == "restored"
            && let Some(volume) = client.find::<Volume>(&target).await?
        {
            cx.output.done(
                &volume,
                &format!("volume {} restored", name_among_all(&result.project, &result.name)),
            )?;
        }
    }
    Ok(())
}

fn of_older_node(error: Error) -> Error {
    match error {
        Error::Problem(problem) if problem.code == Code::NoSuchRoute => Error::Failed {
            detail: "the node runs an older release, which cannot restore a site by itself".to_owned(),
            hint: Some("upgrade the nodes, or use the `holm` command of their release".to_owned()),
        },
        other => other,
    }
}
