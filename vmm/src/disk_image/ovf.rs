//! Reads the description in an .ova (DMTF DSP0243), including VMware's draft 0.9 and the additions of VirtualBox.

mod hardware;
mod item;
mod storage;

use holm_model::limits;

use self::storage::Storage;
use super::machine::{Drive, Machine, Omission, Role, printable};
use super::xml::{self, Element};

/// The numbers of the kinds of Windows in the schema `CIM_OperatingSystem`.
const WINDOWS_IDS: [std::ops::RangeInclusive<u32>; 8] =
    [15..=19, 58..=58, 63..=63, 67..=67, 69..=77, 103..=103, 105..=105, 111..=117];
/// The properties through which a cloud image expects its configuration.
const SEED_PROPERTIES: [&str; 3] = ["user-data", "public-keys", "instance-id"];

#[derive(Debug, Default)]
pub(super) struct Description {
    /// The first VM.
    pub machine: Machine,
    /// The number of VMs.
    pub systems: usize,
    /// The names of all files that it refers to.
    pub files: Vec<String>,
    /// The size of the chunks in which files are stored, if they are.
    pub chunk_bytes: Option<u64>,
    /// The first disk that has only its differences from another one.
    pub delta: Option<String>,
}

impl Description {
    pub fn parse(text: &str) -> Self {
        let (document, fault) = xml::parse(text);
        let mut machine = Machine::default();
        if let Some(line) = fault {
            machine.note(format!(
                "the OVA's description cannot be read from line {line} on, so any hardware after that is not imported"
            ));
        }
        let size = choose_size(&document, &mut machine);
        let mut storage = Storage::read(&document, size, &mut machine);
        let systems = document.find_all(&|element| kind(element) == "VirtualSystem");
        if let Some(system) = systems.first() {
            read_system(system, size, &mut storage, &mut machine);
        }
        for other in systems.iter().skip(1) {
            item::omit_all(other, Omission::OtherVm, &mut machine);
        }
        for section in document.children.iter().flat_map(|envelope| &envelope.children) {
            omit_outer_section(section, &mut machine);
        }
        storage.add_drives(&mut machine);
        // A template has no addresses. A VM that was made from one keeps its properties.
        machine.expects_seed &= machine.interfaces.iter().flatten().all(|interface| interface.mac.is_none());
        Self {
            machine,
            systems: systems.len(),
            files: storage.file_names(),
            chunk_bytes: document
                .all_named("File")
                .iter()
                .find_map(|it| it.attribute("chunkSize")?.parse().ok()),
            delta: storage.delta(),
        }
    }

    /// The names of the files that hold disks.
    pub fn disk_files(&self) -> Vec<&str> {
        let files = self.machine.drives.iter().filter_map(|drive| match drive {
            Drive::File(Role::Disk | Role::Detached, name) => Some(name.as_str()),
            Drive::File(Role::Cd, _) | Drive::Empty { .. } => None,
        });
        files.collect()
    }
}

/// The draft has only the elements `Section` and `Content`, with a type such as `ovf:DiskSection_Type`.
fn kind<'a>(element: &'a Element<'_>) -> &'a str {
    let typed = element.attribute("type").filter(|_| matches!(element.name, "Section" | "Content"));
    typed.and_then(|name| name.rsplit(':').next()).map_or(element.name, |name| name.trim_end_matches("_Type"))
}

/// Whether `element` is part of the deployment size `size`.
fn applies(element: &Element<'_>, size: Option<&str>) -> bool {
    let sizes = element.attribute("configuration");
    sizes.zip(size).is_none_or(|(sizes, size)| sizes.split_whitespace().any(|it| it == size))
}

fn is_true(text: &str) -> bool {
    text == "1" || text.eq_ignore_ascii_case("true")
}

/// The default size, which is the first one unless another is marked.
fn choose_size<'a>(document: &'a Element<'_>, machine: &mut Machine) -> Option<&'a str> {
    let sections = document.find_all(&|element| kind(element) == "DeploymentOptionSection");
    let sizes: Vec<_> = sections.iter().flat_map(|section| section.all_named("Configuration")).collect();
    let marked = sizes.iter().find(|size| size.attribute("default").is_some_and(is_true));
    let chosen = marked.or(sizes.first())?.attribute("id")?;
    if sizes.len() > 1 {
        machine.note(format!("the VM gets the OVA's default deployment size, {}", printable(chosen)));
    }
    for other in sizes.iter().filter_map(|size| size.attribute("id")).filter(|id| *id != chosen) {
        machine.omit(Omission::OtherSize, other);
    }
    Some(chosen)
}

fn omit_outer_section(section: &Element<'_>, machine: &mut Machine) {
    match kind(section) {
        "References"
        | "DiskSection"
        | "Disk"
        | "NetworkSection"
        | "DeploymentOptionSection"
        | "VirtualSystem" => {}
        "VirtualSystemCollection" => section.children.iter().for_each(|it| omit_outer_section(it, machine)),
        _ => omit_section(section, machine),
    }
}

fn omit_section(section: &Element<'_>, machine: &mut Machine) {
    match kind(section) {
        // These are explanations and their translations.
        "Info" | "Strings" => {}
        "ProductSection" => {
            machine.omit(Omission::Setting, "ProductSection");
            for key in section.all_named("Property").iter().filter_map(|property| property.attribute("key")) {
                machine.expects_seed |= SEED_PROPERTIES.contains(&key);
                machine.omit(Omission::Property, key);
            }
        }
        other => {
            machine.omit(Omission::Setting, other);
            item::omit_all(section, Omission::Setting, machine);
        }
    }
}

fn read_system(system: &Element<'_>, size: Option<&str>, storage: &mut Storage<'_>, machine: &mut Machine) {
    match system.child_text("Name") {
        Some(name) if limits::name("name", name).is_ok() => machine.name = Some(name.to_owned()),
        Some(name) => machine.omit(Omission::Setting, format!("the name {name}")),
        None => {}
    }
    let mut is_first_hardware = true;
    for section in &system.children {
        match kind(section) {
            "VirtualHardwareSection" if std::mem::take(&mut is_first_hardware) => {
                hardware::read(system, section, size, storage, machine);
            }
            "VirtualHardwareSection" => hardware::omit_alternative(section, machine),
            "OperatingSystemSection" => read_operating_system(section, machine),
            "Machine" => hardware::omit_virtualbox(section, machine),
            "Name" => {}
            "BootOrderSection" if section.attribute("type") == Some("disk") => {}
            "Item" | "StorageItem" | "EthernetPortItem" if is_first_hardware => {}
            _ => omit_section(section, machine),
        }
    }
    // Descriptions that were written by hand have their items outside of a section.
    if is_first_hardware {
        hardware::read_items(system, system, size, storage, machine);
    }
}

fn read_operating_system(section: &Element<'_>, machine: &mut Machine) {
    let id = section.attribute("id").and_then(|id| id.parse::<u32>().ok());
    // VMware has types such as `windows9_64Guest`, `winNetEnterpriseGuest` and `arm-ubuntu-64`.
    let named = section.attribute("osType").or(section.child_text("OSType")).map(str::to_ascii_lowercase);
    let described = section.child_text("Description").unwrap_or_default().to_ascii_lowercase();
    machine.is_windows = named.as_deref().is_some_and(|it| it.trim_start_matches("arm-").starts_with("win"))
        || id.is_some_and(|id| WINDOWS_IDS.iter().any(|ids| ids.contains(&id)))
        || described.contains("windows");
    if named.is_some_and(|name| name.starts_with("arm-") || name.ends_with("_arm64")) {
        machine.set_architecture("aarch64");
    }
}
