//! `holm orphan …`

use holm_api::{AdoptOrphan, Adopted, DeleteOrphanQuery, Deleted, ListQuery, OrphanFiles};
use hyper::Method;

use super::Context;
use crate::args::trash::{Adopt, DeleteOrphan, OrphanVerb};
use crate::client::path;
use crate::error::Error;
use crate::output::warn;

const LOOK: &str = "holm orphan list";

pub async fn run(cx: &Context, verb: OrphanVerb) -> Result<(), Error> {
    match verb {
        OrphanVerb::List => {
            cx.output.list::<OrphanFiles>(&cx.client.list("/v1/orphans", &ListQuery::default()).await?)
        }
        OrphanVerb::Adopt(typed) => adopt(cx, typed).await,
        OrphanVerb::Delete(typed) => delete(cx, typed).await,
    }
}

async fn adopt(
    cx: &Context,
    Adopt { target, name, image, kernel, initramfs, no_seed }: Adopt,
) -> Result<(), Error> {
    let (path, body) = (
        path::of("orphans", &target.orphan, "/adopt")?,
        AdoptOrphan { node: target.node, name, image, kernel, initramfs, no_seed },
    );
    let adopted: Adopted = cx.client.write(Method::POST, &path, &body, LOOK).await?;
    warn(&adopted.warnings);
    let kind = if adopted.kind == "vm" { "VM" } else { &adopted.kind };
    cx.output.done(&adopted, &format!("{kind} {} was adopted on node {}", adopted.name, adopted.node))
}

async fn delete(cx: &Context, DeleteOrphan { target, force }: DeleteOrphan) -> Result<(), Error> {
    let query = DeleteOrphanQuery { node: target.node, force };
    let path = path::with_query(&path::of("orphans", &target.orphan, "")?, &query, &[]);
    let deleted: Deleted = cx.client.write(Method::DELETE, &path, &(), LOOK).await?;
    let result = if deleted.trash_ms.is_some() {
        "moves it to the trash"
    } else {
        "deletes it, because the trash is off"
    };
    cx.output.done(&deleted, &format!("orphan {}: its node {result}", target.orphan))
}
