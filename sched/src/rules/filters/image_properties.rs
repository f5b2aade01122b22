//! Compares the needs of the image with the host: architecture, hypervisor and its version, machine mode, firmware;
//! Nova's `ImagePropertiesFilter`. A node that does not report a property is refused to an image that asks for it,
//! except for the version, as in Nova; a property without a value asks for nothing. A disk without a kernel needs
//! firmware, whatever its properties: a node that says it has none would only fail to build it. The same holds for the
//! boot helper. A real guest never moves to a node that simulates.

use holm_model::codes;
use holm_model::condition::BOOT_HELPER_MISSING;
use holm_model::feasible::Refusal;
use holm_model::hypervisors::simulates;
use holm_model::image::ImageKind;
use holm_model::node::version_number;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// Image properties and the capability each is compared with; a capability may list several, by commas.
const PROPERTIES: [(&str, &str); 5] = [
    ("hw_vm_mode", "vm_mode"),
    ("hw_architecture", "arch"),
    ("img_hv_type", "hypervisor_type"),
    ("hw_firmware_type", FIRMWARE),
    ("hw_firmware", FIRMWARE),
];

/// The property that compares the hypervisor's version: `>=53.0`, or several by commas.
const VERSION: &str = "img_hv_requested_version";
type Compare = fn(&i64, &i64) -> bool;

/// Operators of two characters come before their first character alone.
const OPERATORS: [(&str, Compare); 6] =
    [(">=", i64::ge), ("<=", i64::le), ("==", i64::eq), ("!=", i64::ne), (">", i64::gt), ("<", i64::lt)];

/// The host can run the image.
#[derive(Clone, Copy, Debug)]
pub struct ImageProperties;

impl ImageProperties {
    /// Whether the property is one of those compared here.
    pub fn reads(property: &str) -> bool {
        property == VERSION || PROPERTIES.iter().any(|(read, _)| *read == property)
    }
}

/// The capability that says what boots a disk.
const FIRMWARE: &str = "firmware";

/// Whether the VM boots a disk by the host's firmware.
fn needs_firmware(request: &Request<'_>) -> bool {
    request.vm.spec.kernel.is_none() && request.image.is_some_and(|image| image.kind != ImageKind::Kernel)
}

/// Whether the host has no firmware for a disk that needs it. If the node does not report its firmware, only a build
/// can tell.
fn is_without_firmware(request: &Request<'_>, host: &Host<'_>) -> bool {
    needs_firmware(request) && reported(host, FIRMWARE) == Some("none")
}

/// Why the host cannot make the boot helper, if the VM needs it.
fn missing_boot_helper<'h>(request: &Request<'_>, host: &'h Host<'_>) -> Option<&'h str> {
    let report = host.node.report.as_ref().filter(|_| request.needs_boot_helper)?;
    report.conditions.get(BOOT_HELPER_MISSING).map(|condition| condition.message.as_str())
}

fn would_simulate_real_guest(request: &Request<'_>, host: &Host<'_>) -> bool {
    request.needs_real_hypervisor && simulates(host.node)
}

/// Property, capability and value wanted.
fn wanted<'a>(request: &Request<'a>) -> impl Iterator<Item = (&'static str, &'static str, &'a str)> {
    let properties = &request.vm.spec.image_properties;
    PROPERTIES
        .into_iter()
        .filter_map(|(property, capability)| Some((property, capability, properties.get(property)?.as_str())))
        .filter(|(_, _, value)| !value.is_empty())
}

/// The version wanted, if one is.
fn wanted_version<'a>(request: &Request<'a>) -> Option<&'a str> {
    request.vm.spec.image_properties.get(VERSION).map(String::as_str).filter(|wanted| !wanted.is_empty())
}

/// Whether the hypervisor's version is as wanted; `None` if `wanted` cannot be read.
fn is_version(wanted: &str, version: i64) -> Option<bool> {
    let mut met = true;
    for wanted in wanted.split(',').map(str::trim) {
        let (operator, compare) = OPERATORS.iter().find(|(operator, _)| wanted.starts_with(operator))?;
        let number = wanted[operator.len()..].trim();
        if !number.starts_with(|first: char| first.is_ascii_digit()) {
            return None;
        }
        met &= compare(&version, &version_number(number));
    }
    Some(met)
}

fn check_version(wanted: &str, host: &Host<'_>) -> Result<(), Refusal> {
    match is_version(wanted, host.summary().version) {
        _ if host.summary().version == 0 => Ok(()),
        Some(true) => Ok(()),
        Some(false) => {
            let has = host.node.report.as_ref().map_or("", |report| &report.hypervisor.version);
            Err(codes::image_property_differs(&VERSION, &wanted, &has))
        }
        None => Err(codes::invalid_version_requirement(&VERSION, &wanted)),
    }
}

fn reported<'h>(host: &'h Host<'_>, capability: &str) -> Option<&'h str> {
    host.node.report.as_ref()?.capabilities.get(capability).map(String::as_str)
}

/// Whether a list of capabilities has the value, in whatever spelling.
fn offers(has: &str, value: &str) -> bool {
    has.split(',').any(|has| has == value || canonical(has) == canonical(value))
}

/// One spelling for names that have several: Nova's `Architecture.canonicalize` and `VMMode.canonicalize`, and Go's
/// words.
fn canonical(name: &str) -> String {
    let name = name.trim().to_lowercase();
    match name.as_str() {
        "amd64" | "x86-64" => "x86_64".to_owned(),
        "arm64" => "aarch64".to_owned(),
        "hv" | "baremetal" => "hvm".to_owned(),
        "pv" => "xen".to_owned(),
        "i386" | "i486" | "i586" | "x86_32" | "x86_32p" => "i686".to_owned(),
        _ => name,
    }
}

impl Filter for ImageProperties {
    fn name(&self) -> &'static str {
        "ImageProperties"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        needs_firmware(request)
            || request.needs_boot_helper
            || request.needs_real_hypervisor
            || wanted(request).next().is_some()
            || wanted_version(request).is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        if is_without_firmware(request, host) {
            return Err(codes::no_firmware());
        }
        if would_simulate_real_guest(request, host) {
            return Err(codes::obstacle_simulated_destination());
        }
        if let Some(reason) = missing_boot_helper(request, host) {
            return Err(codes::labelled(&BOOT_HELPER_MISSING, &reason));
        }
        for (property, capability, value) in wanted(request) {
            let Some(has) = reported(host, capability) else {
                return Err(codes::image_property_unreported(&property, &value));
            };
            if !offers(has, value) {
                return Err(codes::image_property_differs(&property, &value, &has));
            }
        }
        wanted_version(request).map_or(Ok(()), |wanted| check_version(wanted, host))
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        if is_without_firmware(request, host) {
            return "install the firmware CLOUDHV.fd on the node (`holm node show` shows where to get it), or \
                 boot from a kernel image with `holm vm create … --kernel IMAGE`"
                .to_owned();
        }
        if would_simulate_real_guest(request, host) {
            return "give the node a real hypervisor. `holm node show NODE` shows why it simulates"
                .to_owned();
        }
        if missing_boot_helper(request, host).is_some() {
            return "install the packages for the boot helper, which `holm node show NODE` names".to_owned();
        }
        "use an image that suits this node, or correct the property with \
         `holm image import FILE --property KEY=VALUE`. To see the node's capabilities, run \
         `holm node show NODE`"
            .to_owned()
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        let offers = |(_, capability, value): (_, &str, &str)| {
            reported(host, capability).is_some_and(|has| offers(has, value))
        };
        !is_without_firmware(request, host)
            && !would_simulate_real_guest(request, host)
            && missing_boot_helper(request, host).is_none()
            && wanted(request).all(offers)
            && wanted_version(request).is_none_or(|wanted| {
                host.summary().version == 0 || is_version(wanted, host.summary().version) == Some(true)
            })
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
