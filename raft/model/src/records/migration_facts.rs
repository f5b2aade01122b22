//! The facts about a node that decide whether a running guest can migrate to it.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};

use serde::{Deserialize, Serialize};

use crate::records::node::Node;
use crate::records::vm::Vm;
use crate::values::id::NetworkId;

/// The capability with the width of the physical addresses that a node gives to a guest at its boot.
pub const ADDRESS_BITS: &str = "guest_address_bits";

/// A part of a node's report since cluster version 6.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MigrationFacts {
    /// The CPU features that KVM offers to guests, with one value for each of [`CPUID_WORDS`]. Empty if they are unknown.
    pub cpu_features: Vec<u32>,
    /// Whether the file system of the VMs' directory has reflinks by which a migration finds changed blocks.
    pub can_reflink: bool,
    /// The networks to which the node cannot connect a guest.
    pub missing_networks: BTreeSet<NetworkId>,
    /// Whether the node's kernel cannot enforce security groups.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_filtering: bool,
    /// An address at which other nodes reach this one over IPv6, for published ports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ipv6_address: Option<Ipv6Addr>,
    /// The routable addresses of the host, from which the other nodes keep their guests away.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub addresses: BTreeSet<IpAddr>,
}

/// A register of the x86 instruction `CPUID` in which each bit is a feature.
#[derive(Clone, Copy, Debug)]
pub struct CpuidWord {
    pub leaf: u32,
    pub subleaf: u32,
    /// 0 to 3 for EAX, EBX, ECX and EDX.
    pub register: usize,
    /// The names of the bits from bit 0, as in `/proc/cpuinfo` where they appear there. `-` stands for a bit without a name.
    names: &'static str,
}

/// The feature registers that Cloud Hypervisor compares before it accepts a guest. Reports store their values by position, so
/// new entries go at the end.
pub const CPUID_WORDS: &[CpuidWord] = &[
    word(
        1,
        0,
        2,
        "pni pclmulqdq dtes64 monitor ds_cpl vmx smx est tm2 ssse3 cid sdbg fma cx16 xtpr pdcm - pcid dca sse4_1 sse4_2 x2apic \
         movbe popcnt tsc_deadline_timer aes xsave osxsave avx f16c rdrand hypervisor",
    ),
    word(
        1,
        0,
        3,
        "fpu vme de pse tsc msr pae mce cx8 apic - sep mtrr pge mca cmov pat pse36 pn clflush - dts acpi mmx fxsr sse sse2 ss \
         ht tm ia64 pbe",
    ),
    word(
        7,
        0,
        1,
        "fsgsbase tsc_adjust sgx bmi1 hle avx2 - smep bmi2 erms invpcid rtm cqm - mpx rdt_a avx512f avx512dq rdseed adx smap \
         avx512ifma - clflushopt clwb intel_pt avx512pf avx512er avx512cd sha_ni avx512bw avx512vl",
    ),
    word(
        7,
        0,
        2,
        "- avx512vbmi umip pku ospke waitpkg avx512_vbmi2 shstk gfni vaes vpclmulqdq avx512_vnni avx512_bitalg tme \
         avx512_vpopcntdq - la57 - - - - - rdpid - bus_lock_detect cldemote - movdiri movdir64b enqcmd sgx_lc",
    ),
    word(
        7,
        0,
        3,
        "- - avx512_4vnniw avx512_4fmaps fsrm - - - avx512_vp2intersect - md_clear - - - serialize - tsxldtrk - pconfig \
         arch_lbr ibt - amx_bf16 avx512_fp16 amx_tile amx_int8 spec_ctrl stibp flush_l1d arch_capabilities - ssbd",
    ),
    word(7, 1, 0, "sha512 sm3 sm4 - avx_vnni avx512_bf16"),
    word(7, 1, 2, ""),
    word(7, 1, 3, ""),
    word(7, 2, 3, ""),
    word(
        0x8000_0001,
        0,
        2,
        "lahf_lm cmp_legacy svm extapic cr8_legacy abm sse4a misalignsse 3dnowprefetch osvw ibs xop skinit wdt - lwp fma4 tce \
         - nodeid_msr - tbm topoext perfctr_core",
    ),
    word(
        0x8000_0001,
        0,
        3,
        "- - - - - - - - - - - syscall - - - - - - - mp nx - mmxext - - fxsr_opt pdpe1gb rdtscp - lm 3dnowext 3dnow",
    ),
    // The paravirtual features of KVM.
    word(0x4000_0001, 0, 0, ""),
];

const fn word(leaf: u32, subleaf: u32, register: usize, names: &'static str) -> CpuidWord {
    CpuidWord { leaf, subleaf, register, names }
}

impl CpuidWord {
    fn name_of(&self, bit: usize) -> String {
        let named = self.names.split(' ').nth(bit).filter(|name| !matches!(*name, "" | "-"));
        let (leaf, subleaf, register) =
            (self.leaf, self.subleaf, ["EAX", "EBX", "ECX", "EDX"][self.register]);
        named.map_or_else(|| format!("CPUID {leaf:#x}.{subleaf} {register} bit {bit}"), str::to_owned)
    }
}

/// The names of the CPU features that guests have on `from` and would not have on `to`.
pub fn missing_cpu_features(from: &MigrationFacts, to: &MigrationFacts) -> Vec<String> {
    let words = CPUID_WORDS.iter().zip(from.cpu_features.iter().zip(&to.cpu_features));
    let missing = words.flat_map(|(word, (has, offered))| {
        (0..32).filter(move |bit| (has & !offered) >> bit & 1 == 1).map(|bit| word.name_of(bit))
    });
    missing.collect()
}

impl Node {
    /// None before cluster version 6, and until the node's next report after the upgrade.
    pub fn migration_facts(&self) -> Option<&MigrationFacts> {
        self.report.as_ref()?.migration.as_ref()
    }

    /// None for a simulated node, and for a node of a release before 0.4.0.
    pub fn address_bits(&self) -> Option<u8> {
        self.report.as_ref()?.capabilities.get(ADDRESS_BITS)?.parse().ok()
    }
}

/// The address width that a guest has kept from the node where it booted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptWidth {
    pub run: u64,
    pub bits: u8,
}

impl Vm {
    /// The address width of the guest that runs on `node`.
    pub fn address_bits(&self, node: &Node) -> Option<u8> {
        let kept = self.kept_width.filter(|kept| kept.run == self.power.run);
        kept.map(|kept| kept.bits).or_else(|| node.address_bits())
    }
}
