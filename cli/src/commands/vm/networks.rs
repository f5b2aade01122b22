//! `holm vm set --network …`, and the networks of a new VM.

use holm_api::{Port, PortRequest, SetVmNetworks, Vm};
use hyper::Method;

use crate::args::vm::Networks;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

/// The networks of a new VM as the API takes them; none if no option was given, which means the network `default`.
pub fn request(typed: &Networks) -> Option<Vec<PortRequest>> {
    let is_silent = typed.names.is_empty() && typed.ip.is_none() && typed.mac.is_none() && !typed.no_network;
    (!is_silent).then(|| changed(typed, &["default"]))
}

/// Whether any of these options was given.
pub fn is_given(typed: &Networks) -> bool {
    request(typed).is_some() || !typed.publish.is_empty()
}

/// The VM's networks with the typed options in place of their present values.
fn changed(typed: &Networks, present: &[&str]) -> Vec<PortRequest> {
    let typed_names: Vec<&str> = typed.names.iter().map(String::as_str).collect();
    let names = match typed_names.as_slice() {
        _ if typed.no_network => &[],
        [] => present,
        names => names,
    };
    let port = |(n, name): (usize, &&str)| PortRequest {
        network: (*name).to_owned(),
        ip: typed.ip.clone().filter(|_| n == 0),
        mac: typed.mac.clone().filter(|_| n == 0),
    };
    names.iter().enumerate().map(port).collect()
}

/// The request that changes the networks of a VM with `ports` as typed; the cluster keeps addresses that it does not
/// name.
fn change(typed: &Networks, ports: &[Port]) -> SetVmNetworks {
    let present: Vec<String> = ports.iter().map(|port| port.network_id.to_string()).collect();
    let present: Vec<&str> = present.iter().map(String::as_str).collect();
    let published = ports.iter().flat_map(|port| &port.publish).cloned();
    SetVmNetworks {
        networks: changed(typed, &present),
        publish: match typed.publish.as_slice() {
            [] if typed.no_network => Vec::new(),
            [] => published.collect(),
            publish => publish.to_vec(),
        },
    }
}

/// Changes a VM's networks as typed.
pub async fn set(cx: &Context, vm: &str, typed: &Networks) -> Result<Vm, Error> {
    let before: Vm = cx.client.get(&path::of("vms", vm, "")?).await?;
    let body = change(typed, &before.ports);
    let look = format!("holm vm show {vm}");
    cx.client.write(Method::PUT, &path::of("vms", &before.id.to_string(), "/networks")?, &body, &look).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::record::fixtures::active;

    fn typed(change: impl FnOnce(&mut Networks)) -> Networks {
        let mut typed =
            Networks { names: Vec::new(), no_network: false, ip: None, mac: None, publish: Vec::new() };
        change(&mut typed);
        typed
    }

    #[test]
    fn only_the_typed_network_settings_of_a_vm_change() {
        let ports = active().ports;
        let id = ports[0].network_id.to_string();
        let published = change(&typed(|typed| typed.publish = vec!["80:80".into()]), &ports);
        assert_eq!(
            (published.networks[0].network.as_str(), published.publish),
            (id.as_str(), vec!["80:80".into()])
        );
        let moved = change(&typed(|typed| typed.ip = Some("10.86.0.9".into())), &ports);
        assert_eq!((moved.networks[0].network.as_str(), &moved.publish), (id.as_str(), &ports[0].publish));
        let alone = change(&typed(|typed| typed.no_network = true), &ports);
        assert_eq!(alone, SetVmNetworks::default());
    }

    #[test]
    fn create_without_network_options_sends_no_networks() {
        assert_eq!(request(&typed(|_| {})), None);
        assert_eq!(request(&typed(|typed| typed.no_network = true)), Some(Vec::new()));
        let fixed = request(&typed(|typed| typed.ip = Some("10.86.0.9".into()))).unwrap();
        assert_eq!((fixed[0].network.as_str(), fixed[0].ip.as_deref()), ("default", Some("10.86.0.9")));
    }
}
