//! `holm vm interface …`

use holm_api::{InterfaceOptions, PortRequest, Vm};
use hyper::Method;

use super::pending;
use crate::args::vm_interface::{Attach, Detach, Options, Set, Target, Verb};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::output::record::network::port_in_words;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Attach(typed) => attach(cx, &typed).await,
        Verb::Set(typed) => set(cx, &typed).await,
        Verb::Detach(typed) => detach(cx, &typed).await,
    }
}

async fn attach(cx: &Context, typed: &Attach) -> Result<(), Error> {
    let InterfaceOptions { security_groups, ingress_bits_per_s, egress_bits_per_s, extra_addresses } =
        request(&typed.options);
    let (network, ip, mac) = (typed.target.network.clone(), typed.ip.clone(), typed.mac.clone());
    let body = PortRequest {
        network,
        ip,
        mac,
        security_groups,
        ingress_bits_per_s,
        egress_bits_per_s,
        extra_addresses,
    };
    let target = path::of("vms", &typed.target.vm, "/interfaces")?;
    let (accepted, ticket) =
        cx.client.begin::<Vm>(Method::POST, &target, &body, &look(&typed.target)).await?;
    let vm = pending::wait(cx, accepted, ticket, typed.wait.limit()).await?;
    pending::done(
        cx,
        &vm,
        &format!("VM {} is attached to network {}", vm.full_name(), described(&vm, &typed.target)),
    )
}

async fn set(cx: &Context, typed: &Set) -> Result<(), Error> {
    let mut body = request(&typed.options);
    body.extra_addresses = body.extra_addresses.or(typed.no_extra_addresses.then(Vec::new));
    let vm: Vm =
        cx.client.write(Method::PATCH, &path_of(&typed.target)?, &body, &look(&typed.target)).await?;
    cx.output
        .done(&vm, &format!("VM {} changed on network {}", vm.full_name(), described(&vm, &typed.target)))
}

async fn detach(cx: &Context, typed: &Detach) -> Result<(), Error> {
    let (accepted, ticket) =
        cx.client.begin::<Vm>(Method::DELETE, &path_of(&typed.target)?, &(), &look(&typed.target)).await?;
    output::warn(&accepted.warnings);
    let closed_ports = accepted.closed_ports.clone();
    if !closed_ports.is_empty() {
        output::warn(&[format!("closed published ports: {}", closed_ports.join(", "))]);
    }
    let vm = Vm { closed_ports, ..pending::wait(cx, accepted, ticket, typed.wait.limit()).await? };
    pending::done(
        cx,
        &vm,
        &format!("VM {} is detached from network {}", vm.full_name(), typed.target.network),
    )
}

fn request(typed: &Options) -> InterfaceOptions {
    InterfaceOptions {
        security_groups: typed.groups.request(),
        ingress_bits_per_s: typed.ingress_bits_per_s,
        egress_bits_per_s: typed.egress_bits_per_s,
        extra_addresses: Some(typed.extra_addresses.clone()).filter(|addresses| !addresses.is_empty()),
    }
}

fn path_of(target: &Target) -> Result<String, Error> {
    // This refuses the names that would lead to another path.
    path::of("networks", &target.network, "")?;
    path::of("vms", &target.vm, &format!("/interfaces/{}", path::encode(&target.network)))
}

fn look(target: &Target) -> String {
    format!("holm vm show {}", target.vm)
}

fn described(vm: &Vm, target: &Target) -> String {
    let mut ports = vm.ports.iter();
    let port =
        ports.rfind(|port| port.network == target.network || port.network_id.to_string() == target.network);
    port.map_or_else(|| target.network.clone(), port_in_words)
}
