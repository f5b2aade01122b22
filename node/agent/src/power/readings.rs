//! Reads the UPS once per second. This continues while guests stop, because the server drops a silent login.

use std::collections::BTreeMap;
use std::time::Duration;

use holm_model::condition::{ON_BATTERY, UPS_BATTERY_WORN, UPS_UNREADABLE};
use holm_model::power::{Supply, ups_of};
use holm_node_base::app::Shared;
use holm_node_base::config::UpsConfig;
use holm_node_base::host::ups::{Address, Client, Report};
use holm_raft::cadence;
use tokio::sync::watch;

const PERIOD: Duration = Duration::from_secs(1);
const UPS_LOGIN_FAILED: &str = "UpsLoginFailed";
const UPS_FORCED_SHUTDOWN: &str = "UpsForcedShutdown";

/// None if the host has no known UPS.
pub type Latest = Option<Result<Report, String>>;

/// A node without `[ups]` reads the cluster's only UPS, so that it does not depend on the node that names it.
pub async fn poll(
    app: Shared,
    own: Option<UpsConfig>,
    needs_power: watch::Receiver<bool>,
    latest: watch::Sender<Latest>,
) {
    let (mut client, login) = (Client::default(), own.as_ref().and_then(UpsConfig::login));
    loop {
        let address = match &own {
            Some(ups) => Address::parse(&ups.name),
            None => ups_of(&app.raft.state().state, app.raft.node_id()).and_then(Address::parse),
        };
        let login = login.as_ref().filter(|_| *needs_power.borrow());
        let report = match address {
            Some(address) => Some(client.read(&address, login).await.map_err(|error| error.to_string())),
            None => None,
        };
        latest.send_replace(report);
        cadence::tick(PERIOD).await;
    }
}

/// The conditions of a node that has the UPS `name` in its settings.
pub fn conditions(name: &str, latest: &Latest, supply: Option<Supply>) -> BTreeMap<&'static str, String> {
    let mut found = BTreeMap::new();
    if let Some(Err(error)) = latest {
        let message = format!(
            "the state of the UPS {name} is unknown, so Holm may miss a power failure: {error}. Test it with `upsc {name}`"
        );
        found.insert(UPS_UNREADABLE, message);
    }
    if let Some(Ok(report)) = latest {
        if report.is_battery_worn {
            let message =
                format!("the battery of the UPS {name} is worn, and may not last for a shutdown. Replace it");
            found.insert(UPS_BATTERY_WORN, message);
        }
        if report.is_forced && supply != Some(Supply::Low) {
            let message = format!(
                "the UPS {name} still reports `FSD`, so its owner may switch it off. If the owner is not shutting down, restart its NUT server"
            );
            found.insert(UPS_FORCED_SHUTDOWN, message);
        }
        if let Some(refusal) = &report.login_refusal {
            let message = format!(
                "cannot log in to the UPS {name}, so its owner will not wait for this host: {refusal}. Check \
                 `ups.username` and `ups.password` in holmd.toml"
            );
            found.insert(UPS_LOGIN_FAILED, message);
        }
    }
    let next = match supply {
        Some(Supply::Low) => "The battery is low, so the VMs are shut down",
        Some(Supply::Battery) => "The cluster will shut down when the battery is low",
        Some(Supply::Unwatched | Supply::Unread | Supply::Mains | Supply::Unknown) | None => return found,
    };
    found.insert(ON_BATTERY, format!("the UPS {name} runs on its battery. {next}"));
    found
}
