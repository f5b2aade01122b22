//! `holm cell standby`

use holm_api::cell::CellStandby;
use hyper::Method;

use crate::args::cell::Standby;
use crate::commands::Context;
use crate::error::Error;

const PATH: &str = "/v1/cell-standby";

pub async fn run(cx: &Context, typed: Standby) -> Result<(), Error> {
    if typed.addresses.is_empty() && !typed.clear {
        return cx.output.one(&cx.client.get::<CellStandby>(PATH).await?);
    }
    let body = CellStandby { addresses: typed.addresses };
    let standby: CellStandby = cx.client.write(Method::PUT, PATH, &body, "holm cell standby").await?;
    let now = match standby.addresses.as_slice() {
        [] => "this top has no standby addresses".to_owned(),
        all => format!("the standby addresses are now {}", all.join(", ")),
    };
    cx.output.done(
        &standby,
        &format!("{now}. Connected cells store the change within seconds, and the others when they return"),
    )
}
