//! `holm network bridge-config`

use holm_api::HostInterfaces;

use crate::args::Format;
use crate::args::network::BridgeConfig;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

pub async fn run(cx: &Context, BridgeConfig { device, node }: &BridgeConfig) -> Result<(), Error> {
    let interfaces: HostInterfaces = cx.client.get(&path::of("nodes", node, "/interfaces")?).await?;
    let interface = interfaces.items.iter().find(|interface| interface.name == *device);
    let Some((interface, config)) = interface.and_then(|it| Some((it, it.bridge_config.as_ref()?))) else {
        let detail = match interface.and_then(|interface| interface.manager.as_ref()) {
            Some(_) => format!("{device} on node `{node}` is already a bridge or part of a bridge"),
            None => format!(
                "node `{node}` has no interface {device} that systemd-networkd or NetworkManager manages"
            ),
        };
        let hint =
            format!("you can run `holm network create NAME --device {device}` without configuring that node");
        return Err(Error::Failed { detail, hint: Some(hint) });
    };
    output::print(&match cx.output.format {
        Format::Table | Format::Name => config.clone(),
        Format::Json => output::json(interface),
        Format::Yaml => output::yaml(interface),
    })
}
