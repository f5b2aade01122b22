//! `holm vm create`: creates one record or several, then waits, if asked to, until the VMs are ACTIVE. With `--dry-run`
//! it only shows where they would go.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use holm_api::vm::{GuestLimits, OnNoHost, Readiness, Smbios};
use holm_api::{Code, CreateVm, CreateVmQuery, CreatedVms, Explanation, Vm};
use hyper::Method;
use serde::de::DeserializeOwned;

use super::wait::{self, Goal};
use super::{download, iso, networks, password, screen_advice, set, user_data};
use crate::args::vm_create::{Create, OnNoHost as Typed};
use crate::client::{Ticket, path};
use crate::commands::{Context, image, ssh_keys};
use crate::error::Error;
use crate::output::record::migration::simulated_mark;
use crate::output::record::replication::copy_nodes;
use crate::output::record::vm::place;
use crate::output::text;
use crate::work::Work;

const TARGET: &str = "/v1/vms";

pub async fn run(cx: &Context, typed: Create) -> Result<(), Error> {
    let (limit, dry_run) = (typed.wait.limit(), typed.dry_run);
    let goal = if typed.off { Goal::Off } else { Goal::Running };
    path::of("vms", &typed.name, "")?;
    let mirror = typed.mirror.clone();
    let mut body = request(typed)?;
    // This only checks the name, before a long import. The node needs it as typed.
    body.clone()
        .take_cell_from_name()
        .map_err(|why| Error::usage(format!("--cell {why}"), "name only one cell"))?;
    if let Some(source) = body.second_iso.take() {
        body.second_iso = Some(Box::pin(iso::imported(cx, source, dry_run)).await?);
    }
    if !dry_run
        && image::catalog::is_for_cluster(cx, &body.image, &mirror).await?
        && let Some((mut vms, failed)) = Box::pin(download::create(cx, &body)).await?
    {
        advise(cx, &body, vms.first()).await;
        return match body.count {
            Some(_) => Box::pin(many(cx, vms, failed, goal, Instant::now(), limit)).await,
            None => Box::pin(one(cx, vms.remove(0), None, goal, Instant::now(), limit)).await,
        };
    }
    if body.iso.is_some() {
        Box::pin(iso::complete(cx, &mut body, dry_run)).await?;
    } else {
        body.image = Box::pin(image::catalog::ensure(cx, &body.image, &mirror, dry_run)).await?;
    }
    let start = Instant::now();
    let look = format!("holm vm show {}", body.name);
    if dry_run {
        let target = path::with_query(TARGET, &CreateVmQuery { dry_run }, &[]);
        let (explanation, _) = send::<Explanation>(cx, &target, &body, &look).await?;
        return cx.output.one(&explanation);
    }
    if body.count.is_some() {
        // Each VM gets a wait of its own, because the command reports each failure.
        let (created, _) = send::<CreatedVms>(cx, TARGET, &body, "holm vm list").await?;
        crate::output::warn(&created.warnings);
        advise(cx, &body, created.items.first()).await;
        let failed = refusals(&created);
        return Box::pin(many(cx, created.items, failed, goal, start, limit)).await;
    }
    let (vm, ticket) = send::<Vm>(cx, TARGET, &body, &look).await?;
    crate::output::warn(&vm.warnings);
    advise(cx, &body, Some(&vm)).await;
    Box::pin(one(cx, vm, Some(ticket), goal, start, limit)).await
}

/// The VMs of a batch are alike, so the advice names only the first.
async fn advise(cx: &Context, request: &CreateVm, first: Option<&Vm>) {
    let Some(vm) = first else { return };
    Box::pin(screen_advice::after_creation(cx, request, vm)).await;
}

async fn one(
    cx: &Context,
    vm: Vm,
    ticket: Option<Ticket>,
    goal: Goal,
    start: Instant,
    limit: Option<Duration>,
) -> Result<(), Error> {
    let Some(limit) = limit else {
        return cx.output.done(&vm, &format!("VM {} accepted ({})", vm.full_name(), vm.status));
    };
    let vm = Box::pin(until_ready(cx, vm, ticket, goal, limit)).await?;
    cx.output.done(&vm, &sentence(&vm, start.elapsed()))
}

/// Waits for `goal`, and then for the second copy of a replicated VM.
async fn until_ready(
    cx: &Context,
    vm: Vm,
    ticket: Option<Ticket>,
    goal: Goal,
    limit: Duration,
) -> Result<Vm, Error> {
    let start = Instant::now();
    if let Some(ticket) = ticket {
        let wait = wait::of(cx, &vm, ticket, Work::NewVm(&vm, goal)).limit(limit);
        return wait::finish(cx, wait, &vm.full_name(), goal).await;
    }
    let vm = wait::until(cx, vm, goal, limit).await?;
    match vm.replication.is_some() {
        true => wait::until(cx, vm, Goal::Protected, limit.saturating_sub(start.elapsed())).await,
        false => Ok(vm),
    }
}

/// Sends the request. A node of the first release refuses a field that the user did not ask for, before it has done
/// anything: then the request is repeated without that field.
async fn send<T: DeserializeOwned>(
    cx: &Context,
    target: &str,
    body: &CreateVm,
    look: &str,
) -> Result<(T, Ticket), Error> {
    let answer = cx.client.begin(Method::POST, target, body, look).await;
    let Err(Error::Problem(problem)) = &answer else { return answer };
    let is_unknown =
        problem.code == Code::UnknownField && problem.field.as_deref() == Some("default_ssh_keys");
    if body.default_ssh_keys.is_empty() || !is_unknown {
        return answer;
    }
    let body = CreateVm { default_ssh_keys: Vec::new(), ..body.clone() };
    cx.client.begin(Method::POST, target, &body, look).await
}

fn request(typed: Create) -> Result<CreateVm, Error> {
    let scheduling = typed.scheduling;
    let keep = set::request(&typed.keep)?;
    let guest = typed.guest;
    let password_hash = password::hash(&guest)?;
    let user_data = guest.user_data.as_deref().map(user_data::read).transpose()?;
    let ssh_keys = guest.ssh_keys.iter().map(|file| ssh_keys::read(file)).collect::<Result<Vec<_>, _>>()?;
    Ok(CreateVm {
        restore: None,
        name: typed.name,
        flavor: typed.flavor.unwrap_or_default(),
        vcpus: typed.vcpus,
        memory_mib: typed.memory_mib,
        disk_gib: typed.disk_gib,
        networks: networks::request(&guest.networks),
        allow_reserved_ports: guest.networks.allow_reserved_ports,
        publish: guest.networks.publish,
        ssh_keys,
        keypairs: guest.keypairs,
        default_ssh_keys: ssh_keys::own().into_iter().collect(),
        user_data,
        password_hash,
        image: typed.image.unwrap_or_default(),
        iso: typed.iso,
        second_iso: typed.second_iso,
        screen: typed.screen,
        smbios: Some(typed.hardware.changed(Smbios::default())).filter(|it| *it != Smbios::default()),
        limits: Some(typed.hardware.limits(GuestLimits::default()))
            .filter(|it| *it != GuestLimits::default()),
        one_socket: None,
        usb: typed.hardware.usb,
        kernel: typed.kernel,
        initramfs: typed.initramfs,
        no_seed: guest.no_seed,
        cmdline: typed.cmdline,
        node: typed.node,
        cell: typed.cell,
        on_no_host: match typed.on_no_host {
            Typed::Queue => OnNoHost::Queue,
            Typed::Fail => OnNoHost::Fail,
        },
        availability: keep.availability,
        copies: keep.copies,
        disk_loss: keep.disk_loss.unwrap_or_default(),
        restart_policy: keep.restart_policy,
        start_order: keep.start_order.unwrap_or_default(),
        start_delay_s: keep.start_delay_s.unwrap_or_default(),
        readiness: keep.readiness.filter(|check| *check != Readiness::default()),
        availability_zone: scheduling.availability_zone,
        node_selector: scheduling.selectors,
        tolerations: scheduling.tolerations,
        group: scheduling.group,
        different_host: scheduling.different_host,
        same_host: scheduling.same_host,
        near: scheduling.near,
        priority: scheduling.priority,
        preemptible: scheduling.preemptible,
        volumes: typed.volumes,
        description: typed.metadata.description.unwrap_or_default(),
        tags: typed.metadata.tags,
        metadata: new_metadata(typed.metadata.pairs)?,
        protected: typed.metadata.protected,
        off: typed.off,
        count: typed.count,
        atomic: typed.atomic.then_some(true),
    })
}

fn sentence(vm: &Vm, took: Duration) -> String {
    let simulated = vm.hypervisor.as_ref().filter(|h| h.kind == holm_api::HypervisorKind::Simulated);
    let note = simulated_mark(simulated.is_some());
    let node = place(vm);
    let of = &vm.flavor;
    // The user knows a flavor's sizes; typed sizes are printed as they were understood.
    let sizes = match of.name.is_empty() {
        true => format!(", with {}", text::sizes(of.vcpus, of.memory_mib, of.disk_gib)),
        false => String::new(),
    };
    let copies =
        vm.replication.as_ref().map(|of| format!(". It is protected by copies on {}", copy_nodes(of)));
    let copies = copies.unwrap_or_default();
    let next = screen_advice::next_steps(vm);
    format!(
        "VM {} is {} on {node}{note} after {}{sizes}{copies}{next}",
        vm.full_name(),
        vm.status,
        text::short(took)
    )
}

/// Waits for the created VMs one after another; a VM that fails does not hide the others.
async fn many(
    cx: &Context,
    vms: Vec<Vm>,
    mut failed: Option<Error>,
    goal: Goal,
    start: Instant,
    limit: Option<Duration>,
) -> Result<(), Error> {
    let mut ended = Vec::with_capacity(vms.len());
    let mut limit = limit;
    for vm in vms {
        let Some(left) = limit.map(|limit| limit.saturating_sub(start.elapsed())) else {
            ended.push(vm);
            continue;
        };
        let target = path::of("vms", &vm.id.to_string(), "")?;
        match Box::pin(until_ready(cx, vm, None, goal, left)).await {
            Ok(vm) => ended.push(vm),
            Err(error @ (Error::Failed { .. } | Error::OutcomeUnknown { .. })) => {
                // The command no longer waits; the other VMs are shown as they were accepted.
                if matches!(error, Error::OutcomeUnknown { .. }) {
                    limit = None;
                }
                ended.extend(cx.client.find::<Vm>(&target).await?);
                if let Some(earlier) = failed.replace(error) {
                    earlier.print(cx.output.format);
                }
            }
            Err(error) => return Err(error),
        }
    }
    cx.output.list(&ended)?;
    failed.map_or(Ok(()), Err)
}

/// The error for VMs of the batch that were not created, if there are any.
fn refusals(created: &CreatedVms) -> Option<Error> {
    if created.refused.is_empty() {
        return None;
    }
    let mut detail = format!("could not create {}:", text::count(created.refused.len(), "VM"));
    for refused in &created.refused {
        detail += &format!("\n  {}: {}", refused.name, refused.detail);
    }
    Some(Error::Failed { detail, hint: Some("to create either all VMs or none, add --atomic".into()) })
}

fn new_metadata(pairs: Vec<(String, Option<String>)>) -> Result<BTreeMap<String, String>, Error> {
    let with_value = |(key, value): (String, Option<String>)| match value {
        Some(value) => Ok((key, value)),
        None => Err(Error::usage(
            format!("--metadata {key}- removes a key, but a new VM has none"),
            "write KEY=VALUE",
        )),
    };
    crate::args::value::once(pairs)?.into_iter().map(with_value).collect()
}
