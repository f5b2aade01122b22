//! Keeps the width of a migrating guest's physical addresses.
//!
//! Cloud Hypervisor uses the smaller of `max_phys_bits` and the width of the host's CPU, and places its ACPI controllers at the top
//! of that space. The guest keeps their addresses from its boot. With another width it would read only ones there, and take them
//! for a request to eject every PCI device.

use serde_json::{Value, json};

/// The CPUID leaf whose lowest byte is the width.
const ADDRESS_SIZES: u32 = 0x8000_0008;

/// Sets `max_phys_bits` in the payload of a `Config` request to the width that the guest has on its source, and returns it. Guests
/// that a release before 0.4.0 has booted have a higher limit.
pub fn pin(payload: &mut Value) -> Option<u64> {
    let leaf = payload["common_cpuid"].as_array()?.iter().find(|entry| entry["function"] == ADDRESS_SIZES)?;
    let bits = leaf["eax"].as_u64()? & 0xff;
    payload.pointer_mut("/vm_config/cpus")?.as_object_mut()?.insert("max_phys_bits".to_owned(), json!(bits));
    Some(bits)
}

/// The payload with a pinned width, for a destination of an earlier release.
pub fn pinned(payload: Vec<u8>) -> Vec<u8> {
    let Ok(mut whole) = serde_json::from_slice::<Value>(&payload) else { return payload };
    pin(&mut whole).map_or(payload, |_| whole.to_string().into_bytes())
}

/// Pins the width of an arriving guest, and refuses a guest that is wider than `own_bits`.
pub fn admit(payload: &mut Value, own_bits: u8) -> Result<(), String> {
    match pin(payload) {
        Some(bits) if bits > u64::from(own_bits) => Err(format!(
            "the destination's CPU has {own_bits} physical address bits, but the guest was booted with {bits}. Choose another \
             node, or use --cold"
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn guest(bits: u64) -> Value {
        let leaves = json!([{"function": 1, "eax": 5}, {"function": 0x8000_0008_u32, "eax": 0x3000 | bits << 16 | bits}]);
        json!({"vm_config": {"cpus": {"max_phys_bits": 46}}, "common_cpuid": leaves})
    }

    #[test]
    fn guest_keeps_the_width_of_its_source_on_a_wider_host() {
        let mut payload = guest(39);
        assert_eq!(admit(&mut payload, 46), Ok(()));
        assert_eq!(payload["vm_config"]["cpus"]["max_phys_bits"], 39);
        assert_eq!(pinned(guest(39).to_string().into_bytes()), payload.to_string().into_bytes());
    }

    #[test]
    fn narrower_host_refuses_the_guest() {
        assert_eq!(admit(&mut guest(39), 39), Ok(()));
        assert!(admit(&mut guest(46), 39).unwrap_err().contains("has 39 physical address bits"));
    }
}
