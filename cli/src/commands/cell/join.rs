//! `holm cell join` and `holm cell reconnect`

use holm_api::cell::ReconnectTop;
use holm_api::{JoinTop, Top};
use hyper::Method;

use crate::args::cell::{Join, Reconnect};
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: Join) -> Result<(), Error> {
    let token = read_token(typed.token)?;
    let body = JoinTop { token, name: typed.name, accept_equal_names: typed.accept_equal_names };
    let top: Top = cx.client.for_store().write(Method::PUT, "/v1/top", &body, "holm cell top").await?;
    cx.output.done(&top, &format!("this cluster is now the cell {} of {}", top.cell, top.name))
}

pub async fn reconnect(cx: &Context, typed: Reconnect) -> Result<(), Error> {
    let body = ReconnectTop { address: typed.address, token: typed.token.map(read_token).transpose()? };
    let top: Top =
        cx.client.for_store().write(Method::POST, "/v1/top/reconnect", &body, "holm cell top").await?;
    cx.output.done(&top, &format!("cell {} has reached its top {} at {}", top.cell, top.name, body.address))
}

fn read_token(typed: String) -> Result<String, Error> {
    let token = match typed.as_str() {
        "-" => std::io::read_to_string(std::io::stdin())
            .map_err(|error| Error::failed(format!("cannot read the token from standard input: {error}")))?,
        _ => typed,
    };
    crate::secrets::refuse_private_key(
        "the token",
        &token,
        "use the token that `holm cell token create` printed on the top",
    )?;
    Ok(token)
}
