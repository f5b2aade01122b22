//! `holm cell join`

use holm_api::{JoinTop, Top};
use hyper::Method;

use crate::args::cell::Join;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: Join) -> Result<(), Error> {
    let token = match typed.token.as_str() {
        "-" => std::io::read_to_string(std::io::stdin())
            .map_err(|error| Error::failed(format!("cannot read the token from standard input: {error}")))?,
        _ => typed.token,
    };
    crate::secrets::refuse_private_key(
        "the token",
        &token,
        "use the token that `holm cell token create` printed on the top",
    )?;
    let body = JoinTop { token, name: typed.name, accept_equal_names: typed.accept_equal_names };
    let top: Top = cx.client.write(Method::PUT, "/v1/top", &body, "holm cell top").await?;
    cx.output.done(&top, &format!("this cluster is now the cell {} of {}", top.cell, top.name))
}
