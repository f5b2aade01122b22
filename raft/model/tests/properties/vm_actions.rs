//! Pauses, renames, screens, USB devices and protection in generated histories, and the table of actions compared with the released rules.

use holm_model::actions::{self, VmAction};
use holm_model::command::*;
use holm_model::vm::{StopMode, VmStatus, WantPower};
use holm_model::*;
use proptest::prelude::*;

use crate::commands::command_of;
use crate::steps::{actor_of, image_id, step, vm_id};
use crate::{begin, entry};

pub fn command() -> impl Strategy<Value = Command> {
    (0..8u8, 0..22u8, any::<bool>()).prop_map(|(vm, kind, flag)| {
        let (vm, expected) = (vm_id(vm), None);
        let name = format!("{}{kind}", if flag { "vm" } else { "Vm_" });
        match kind {
            0..4 => Command::RenameVm(RenameVm { vm, name, expected }),
            4..9 => Command::SetVmPaused(SetVmPaused { vm, paused: flag, expected }),
            9 => Command::DiscardVm(DeleteVm { vm, expected }),
            12 => Command::SetVmPolicies(SetVmPolicies {
                vm,
                has_screen: Some(flag),
                ..SetVmPolicies::default()
            }),
            13..15 => {
                let drive = screen::Drive::ALL[usize::from(kind % 2)];
                Command::SetCd(SetCd { vm, drive, image: flag.then(|| image_id(0)), expected })
            }
            15..17 => {
                let selector = usb::Selector { id: Some("04b8:0e15".into()), ..usb::Selector::default() };
                let create =
                    CreateUsbDevice { name: "printer".into(), selector, is_optional: flag, replaces: flag };
                Command::CreateUsbDevice(create)
            }
            17 => Command::DeleteUsbDevice(DeleteUsbDevice { name: "printer".into(), expected }),
            18..21 => {
                let (device, none) = (["printer".to_owned()].into(), Default::default());
                let (add_usb, remove_usb) = if kind < 20 { (device, none) } else { (none, device) };
                Command::SetVmPolicies(SetVmPolicies { vm, add_usb, remove_usb, ..SetVmPolicies::default() })
            }
            21 => {
                let identity = smbios::Smbios { serial: flag.then(|| "A1".into()), ..Default::default() };
                Command::SetVmPolicies(SetVmPolicies {
                    vm,
                    smbios: Some(identity.into()),
                    ..Default::default()
                })
            }
            _ => Command::SetVmPolicies(SetVmPolicies {
                vm,
                metadata: Some(Box::new(MetadataChange {
                    add_tags: [name].into(),
                    protected: Some(flag),
                    ..MetadataChange::default()
                })),
                expected,
                ..SetVmPolicies::default()
            }),
        }
    })
}

/// The commands that releases had before the table, with their actions.
fn released_commands(vm: VmId) -> [(VmAction, Command); 6] {
    let (admitted, expected) = (None, None);
    // No history uses this timeout, so the stop is never a repetition.
    let stop = StopMode::Graceful { timeout_s: 3_599 };
    let power = |want, reboot| Command::SetVmPower(SetVmPower { vm, want, reboot, stop, admitted, expected });
    [
        (VmAction::Start, power(WantPower::On, false)),
        (VmAction::Stop, power(WantPower::Off, false)),
        (VmAction::Reboot, power(WantPower::On, true)),
        (VmAction::Delete, Command::DeleteVm(DeleteVm { vm, expected })),
        (
            VmAction::Evacuate,
            Command::EvacuateVm(EvacuateVm { vm, confirm_node_off: true, admitted, expected }),
        ),
        (VmAction::ResetState, Command::ResetVmState(ResetVmState { vm, expected })),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 25, max_shrink_iters: 0, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn table_allows_every_command_that_the_released_rules_accept(steps in proptest::collection::vec(step(), 100..200)) {
        let mut state = begin();
        for (n, step) in (100..).zip(&steps) {
            let mut next = entry(command_of(step, &state, n), None, n, state.revision);
            next.proposal.actor = actor_of(n);
            apply(&mut state, &next);
            let as_released = state.vms.values().filter(|vm| vm.operation.is_none() && !vm.metadata.protected);
            let as_released = as_released.filter(|vm| state.cloning_of(vm).is_none());
            for (vm, (action, command)) in as_released.flat_map(|vm| released_commands(vm.id).map(|pair| (vm, pair))) {
                if actions::allowed(&state, vm).all(|allowed| allowed != action) {
                    let reply = apply(&mut state.clone(), &Entry { rules: 6, ..entry(command, None, n, state.revision) }).reply;
                    prop_assert!(matches!(reply, Reply::Rejected(_)), "{action:?} of {vm:?}");
                }
            }
        }
    }

    #[test]
    fn protected_vm_is_deleted_only_by_a_discard(steps in proptest::collection::vec(step(), 100..200)) {
        let mut state = begin();
        for (n, step) in (100..).zip(&steps) {
            let (before, command) = (state.clone(), command_of(step, &state, n));
            let is_discard = matches!(command, Command::DiscardVm(_));
            apply(&mut state, &entry(command, None, n, before.revision));
            for vm in before.vms.values().filter(|vm| before.is_protected(vm) && !is_discard) {
                prop_assert!(state.vms.get(&vm.id).is_some_and(|now| now.status != VmStatus::Deleting), "{step:?}");
            }
        }
    }
}
