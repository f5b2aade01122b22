//! `holm access person …`

use holm_api::person::{Person, Readmitted};
use holm_api::{Deleted, ListQuery};
use hyper::Method;

use crate::args::access::PersonVerb;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::warn;

const LOOK: &str = "holm access person list";

pub async fn run(cx: &Context, verb: PersonVerb) -> Result<(), Error> {
    match verb {
        PersonVerb::List => {
            let people: Vec<Person> = cx.client.list("/v1/people", &ListQuery::default()).await?;
            cx.output.list(&people)
        }
        PersonVerb::Remove { name } => {
            let target = path::of("people", &name, "")?;
            let removed: Deleted = cx.client.write(Method::DELETE, &target, &(), LOOK).await?;
            cx.output.done(
                &removed,
                &format!("{name} removed, with their sessions, consoles and personal tokens"),
            )?;
            warn(&removed.warnings);
            Ok(())
        }
        PersonVerb::Readmit { name } => {
            let target = path::of("people", &name, "/readmit")?;
            let person: Readmitted = cx.client.write(Method::POST, &target, &(), LOOK).await?;
            cx.output.done(&person, &format!("{name} is no longer barred. Deleted tokens stay deleted"))
        }
    }
}
