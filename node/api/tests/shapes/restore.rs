//! The settings that a restore can leave out.

use holm_api::restore::fit::*;
use holm_api::{Availability, CreateVm, PortRequest};

fn body() -> CreateVm {
    let port = |network: &str, ip: Option<&str>, mac: &str| PortRequest {
        network: network.to_owned(),
        ip: ip.map(str::to_owned),
        mac: Some(mac.to_owned()),
        ..Default::default()
    };
    let networks =
        vec![port("lan", None, "52:54:00:00:00:01"), port("office", Some("10.0.0.7"), "52:54:00:00:00:02")];
    CreateVm { networks: Some(networks), ..CreateVm::default() }
}

#[test]
fn address_is_removed_without_its_mac() {
    let mut body = body();
    assert_eq!(Setting::Address.items(&body), ["address 10.0.0.7"]);
    Setting::Address.remove(&mut body, 0);
    assert_eq!(Setting::Address.items(&body), [""; 0]);
    assert_eq!(Setting::Mac.items(&body), ["MAC address 52:54:00:00:00:01", "MAC address 52:54:00:00:00:02"]);
}

#[test]
fn vm_without_its_second_copy_is_pinned() {
    for setting in [Setting::Copies, Setting::Failover] {
        let mut replicated =
            CreateVm { availability: Some(Availability::Failover), copies: Some(2), ..body() };
        assert_eq!(Setting::Copies.items(&replicated), ["its second copy"]);
        setting.remove(&mut replicated, 0);
        assert_eq!(replicated, body());
    }
}

#[test]
fn only_the_last_network_is_replaced_by_the_default() {
    let warnings = |body: &CreateVm| {
        Fitting::new(CreateVm { name: "web".into(), ..body.clone() }, false, false).leave_out(
            body,
            Setting::Network,
            0,
            "gone",
        )
    };
    let mut body = body();
    assert_eq!(warnings(&body), ["VM web is restored without network lan (gone)"]);
    Setting::Network.remove(&mut body, 0);
    assert_eq!(Setting::Network.items(&body), ["network office"]);
    assert_eq!(
        warnings(&body),
        ["VM web is restored without network office (gone). The VM is on the network `default` instead"]
    );
    Setting::Network.remove(&mut body, 0);
    assert_eq!(body.networks, None);
}
