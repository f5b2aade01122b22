//! `holm openstack …`

mod config;
mod private_output;

use holm_api::{OpenStackStatus, SetOpenStack};
use hyper::Method;

use super::Context;
use crate::args::openstack::Verb;
use crate::error::Error;

const PATH: &str = "/v1/openstack";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    let (enabled, sentence) = match verb {
        Verb::Show => return cx.output.one(&cx.client.get::<OpenStackStatus>(PATH).await?),
        Verb::Config(typed) => {
            private_output::restrict()?;
            return config::run(cx, typed).await;
        }
        Verb::Enable => (true, "the OpenStack API is on. To connect a client, run `holm openstack config`"),
        Verb::Disable => (false, "the OpenStack API is off"),
    };
    let status: OpenStackStatus =
        cx.client.write(Method::PUT, PATH, &SetOpenStack { enabled }, "holm openstack show").await?;
    cx.output.done(&status, sentence)
}
