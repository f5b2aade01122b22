//! `holm image …`

pub mod catalog;
pub mod checksum;
mod create;
pub mod import;
mod list;
mod push;
mod queued;
pub mod release;
mod set;
mod show;
mod source;

pub use self::import::{download_and_import, import};
pub use self::source::Source;
use super::{Context, named};
use crate::args::image::Verb;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Import(typed) => import::run(cx, &typed).await,
        Verb::Catalog(mirror) => catalog::list(cx, &mirror),
        Verb::Create(typed) => Box::pin(create::run(cx, &typed)).await,
        Verb::List(typed) => list::run(cx, &typed).await,
        Verb::Show(typed) => show::run(cx, &typed).await,
        Verb::Set(typed) => set::run(cx, typed).await,
        Verb::Queue(typed) => queued::create(cx, typed).await,
        Verb::Push(typed) => push::run(cx, typed).await,
        Verb::Delete(typed) => named::delete(cx, "images", "image", &typed).await,
    }
}
