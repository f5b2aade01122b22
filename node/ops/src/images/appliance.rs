//! Splits the uploaded archive of a VM into one upload per disk or CD.

mod layout;

use holm_api::{Code, CreateImageQuery};
use holm_model::image::ImageKind;
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::{Reason, State, limits};
use holm_node_base::app::App;
use holm_vmm::disk_image::{Appliance, ApplianceDisk};

use self::layout::Layout;
use super::inspect::{Inspected, Inspection, inspect};
use super::uploads::store_failure;
use crate::{Failure, Project, READ_TIMEOUT, Result, checked_name};

pub(super) struct Split {
    /// Its properties and warnings describe the VM.
    pub first: Inspected,
    /// The further images that the cluster lacks, with their names.
    pub further: Vec<(String, Inspected)>,
}

/// Inspects every disk before any is stored. `only` is the archive itself, if that is the image of its only disk. Such an import
/// succeeds without the archive's other files, as it did in earlier releases, and has a warning for each.
pub(super) async fn split(
    app: &App,
    project: &Project,
    query: &CreateImageQuery,
    mut appliance: Appliance,
    only: Option<Box<Inspected>>,
) -> Result<Split> {
    let (mut layout, archive, is_lenient) =
        (Layout::new(&query.name, &appliance), appliance.kind, only.is_some());
    if !is_lenient {
        let hint = "the further disks of an archive are named NAME-disk2, NAME-disk3 and so on. Choose a shorter name";
        layout
            .names()
            .try_for_each(|name| checked_name(name).map(drop))
            .map_err(|failure| failure.hint(hint))?;
    }
    let mut disks = std::mem::take(&mut appliance.disks).into_iter();
    let root = disks.next().expect("an appliance has a root disk");
    let mut first = match only {
        Some(only) => *only,
        None => inspect_disk(app, query, &query.name, root, archive).await?,
    };
    let mut further = Vec::new();
    for (disk, name) in disks.zip(layout.names().skip(1).map(str::to_owned).collect::<Vec<_>>()) {
        let file_name = disk.file_name().to_owned();
        match inspect_further(app, project, query, &name, disk, archive).await {
            Ok(missing) => further.extend(missing.map(|inspected| (name, inspected))),
            Err(failure) if is_lenient && matches!(failure.code, Code::InvalidField | Code::NameTaken) => {
                first
                    .warnings
                    .push(format!("{file_name:?} of the {archive} is not imported: {}", failure.detail));
                layout.leave_out(&name);
            }
            Err(failure) => return Err(failure),
        }
    }
    let state = &app.raft.state().state;
    let known = project.known(state)?;
    if let Some(name) =
        appliance.machine.name.take_if(|name| *name != query.name && state.find_vm(known, name).is_some())
    {
        first.warnings.push(format!("a VM named `{name}` exists, so the new one is named after its image"));
    }
    let mut properties = layout.properties(&appliance);
    if !state.supports(Feature::LongLists) && limits::map("properties", &properties).is_err() {
        let detail = format!("the {archive} has more disks or interfaces than this cluster can record");
        let hint = "upgrade all nodes, run `holm cluster upgrade`, and import it again";
        if !is_lenient {
            return Err(Failure::new(Code::WrongState, detail).hint(hint));
        }
        first.warnings.push(format!("only the disk is imported, because {detail}. To get its VM, {hint}"));
        properties.clear();
    }
    first.warnings.extend(obstacles(state, known, &layout, &appliance));
    first.properties.extend(properties);
    first.warnings.extend(layout.warnings(&appliance));
    Ok(Split { first, further })
}

/// The reasons why the printed command would fail, or would do more than it shows.
fn obstacles(state: &State, project: &str, layout: &Layout, appliance: &Appliance) -> Vec<String> {
    let machine = &appliance.machine;
    let macs = machine.interfaces.iter().flatten().filter_map(|interface| interface.mac);
    let macs = macs
        .filter(|mac| state.port_index.by_mac.contains_key(mac))
        .map(|mac| format!("another VM has the MAC address {mac}. Delete that VM first, or leave out --mac"));
    let volumes = layout.volume_names().filter(|name| state.find_volume(project, name).is_some()).map(|name| {
        format!("a volume named `{name}` exists, so the command fails. Delete that volume first, or change its name in the command")
    });
    let upgrade = (!state.supports(Feature::BootOptions) && !machine.expects_seed).then(|| {
        "--no-seed needs this release on every node. It finishes the cluster's upgrade, after which you cannot roll back".to_owned()
    });
    macs.chain(volumes).chain(upgrade).collect()
}

/// None if an interrupted import has already made the image.
async fn inspect_further(
    app: &App,
    project: &Project,
    query: &CreateImageQuery,
    name: &str,
    disk: ApplianceDisk,
    archive: &str,
) -> Result<Option<Inspected>> {
    checked_name(name)?;
    let inspected = inspect_disk(app, query, name, disk, archive).await?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    match state.find_image(project.known(state)?, name) {
        Some(image) if image.sha256 != inspected.verified.stored().sha256 => {
            Err(Failure::from(Reason::NameTaken { kind: Kind::Image, name: name.to_owned() })
                .hint("a further disk of the archive needs this name. Import the archive under another name"))
        }
        Some(image) if state.holds_image(image) => Ok(None),
        _ => Ok(Some(inspected)),
    }
}

async fn inspect_disk(
    app: &App,
    query: &CreateImageQuery,
    name: &str,
    disk: ApplianceDisk,
    archive: &str,
) -> Result<Inspected> {
    let file_name = disk.file_name().to_owned();
    let in_disk = |mut failure: Failure| {
        failure.detail = format!("cannot import the disk {file_name:?} of the {archive}: {}", failure.detail);
        failure
    };
    let upload = app.images.begin().await.map_err(store_failure)?;
    let verified = upload.fill_from(disk).await.and_then(|upload| upload.verify(None));
    let verified = verified.map_err(|error| in_disk(store_failure(error)))?;
    let (name, kind) = (name.to_owned(), ImageKind::RawDisk);
    let query = CreateImageQuery { name, kind, file_name: Some(file_name.clone()), ..query.clone() };
    match inspect(app, &query, verified, false).await.map_err(in_disk)? {
        Inspection::Image(inspected) if inspected.kind != ImageKind::Kernel => Ok(*inspected),
        Inspection::Image(_) | Inspection::Appliance { .. } => {
            Err(in_disk(Failure::invalid("body", "is not a disk")))
        }
    }
}
