//! `holm flavor …`

mod candidates;
mod create;
mod list;
mod set;
mod show;

use super::{Context, named};
use crate::args::flavor::Verb;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => create::run(cx, typed).await,
        Verb::List => list::run(cx).await,
        Verb::Show(typed) => show::run(cx, &typed).await,
        Verb::Set(typed) => set::run(cx, typed).await,
        Verb::Candidates(typed) => candidates::run(cx, &typed).await,
        Verb::Delete(typed) => named::delete(cx, "flavors", "flavor", &typed).await,
    }
}
