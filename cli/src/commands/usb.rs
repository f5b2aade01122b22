//! `holm usb …`

use holm_api::{CreateUsbDevice, ListQuery, UsbDevice, UsbEntry};
use hyper::Method;

use super::{Context, named};
use crate::args::usb::{Create, Verb};
use crate::client::path;
use crate::error::Error;
use crate::output;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::List => cx.output.list(&cx.client.list::<UsbEntry>("/v1/usb", &ListQuery::default()).await?),
        Verb::Create(typed) => create(cx, typed).await,
        Verb::Show(typed) => {
            let device: UsbDevice = cx.client.get(&path::of("usb-devices", &typed.device, "")?).await?;
            cx.output.one(&device)
        }
        Verb::Delete(typed) => named::delete(cx, "usb-devices", "usb", &typed).await,
    }
}

async fn create(cx: &Context, typed: Create) -> Result<(), Error> {
    let Create { name, usb_id, serial, ports, optional, replace } = typed;
    let look = format!("holm usb show {name}");
    let body = CreateUsbDevice { name, usb_id, serial, ports, optional, replace };
    let device: UsbDevice = cx.client.write(Method::POST, "/v1/usb-devices", &body, &look).await?;
    output::warn(&device.warnings);
    let name = &device.name;
    let next = match &device.vm {
        Some(vm) => format!("It stays with VM {vm}"),
        None => format!("To assign it, run `holm vm set VM --usb {name}`"),
    };
    cx.output
        .done(&device, &format!("USB device {name} {}. {next}", if replace { "saved" } else { "created" }))
}
