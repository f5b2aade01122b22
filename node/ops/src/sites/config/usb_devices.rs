//! The named USB devices of a site file, which belong to its project.

use holm_api::CreateUsbDevice;
use holm_model::State;
use holm_model::usb::Selector;
use holm_model::version::Feature;
use holm_node_base::app::App;
use holm_site_file::{Config, ConfigKind, Live, Record};
use serde_json::json;

use super::values::typed;
use crate::{Failure, Intent, Project, Result, require_feature, usb};

pub fn records(state: &State, project: &Project) -> Vec<Live> {
    let visible = state.usb_devices.values().filter_map(|it| project.visible(Some(it), |it| &it.project));
    let live = visible.map(|it| Live {
        id: it.created_at.0.to_string(),
        record: Record::Config(config(&it.name, &it.selector, it.is_optional)),
        is_on: false,
        foreign: (it.project != project.name()).then(|| format!("it belongs to project `{}`", it.project)),
    });
    live.collect()
}

fn config(name: &str, Selector { id, serial, ports }: &Selector, optional: bool) -> Config {
    let values = json!({"name": name, "usb_id": id, "serial": serial, "ports": ports, "optional": optional});
    Config::new(ConfigKind::UsbDevice, values)
}

pub fn canonical(state: &State, project: &str, it: &mut Config) -> Result<()> {
    // A rollout must not finish the upgrade of a cell.
    require_feature(state, Feature::Usb, "a USB device")?;
    let body: CreateUsbDevice = typed(it)?;
    if let Some(other) = state.usb_devices.get(&body.name).filter(|it| it.project != project) {
        return Err(Failure::invalid("name", "is taken by a device of another project")
            .hint(format!("choose another name, or run `holm usb delete {}`", other.name)));
    }
    *it = config(&body.name, &usb::selector(&body)?, body.optional);
    Ok(())
}

/// Returns the warnings.
pub async fn put(app: &App, intent: &Intent, it: &Config) -> Result<Vec<String>> {
    let accepted = usb::create(app, intent, &CreateUsbDevice { replace: true, ..typed(it)? }).await?;
    let state = &accepted.published.state;
    Ok(state.usb_devices.get(it.name()).map(|device| usb::warnings(state, device)).unwrap_or_default())
}
