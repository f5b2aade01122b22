//! Replaces the USB controller of a dead process, and unplugs it for a live migration, without I/O. Each step is chosen from a new
//! `vm.info`, because the guest can reboot at any moment.
//!
//! `vm.remove-device` deletes the controller from the configuration at once, but its slot stays taken until the guest releases it,
//! which firmware never does. The new controller therefore gets any free slot. Without one, the dead controller stays configured.
//! Either way, the next boot connects exactly one.
//!
//! A controller that the guest has not released for a migration still works, and a new one would take its devices. It is therefore
//! replaced only after the guest has released it or rebooted.

use std::time::{Duration, Instant};

use serde_json::Value;

use crate::vmm_process::config::screen::{USB_PREFIX, USB_SLOTS};

const RETRY_PERIOD: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Info,
    Remove(String),
    Add(u8),
}

#[derive(Default)]
pub struct Replug {
    /// Whether the configured controller is connected to a dead process.
    is_stale: bool,
    /// Whether the guest may lack a working controller, or may still have a dead one.
    is_unsettled: bool,
    lacks_slot: bool,
    /// A failed addition keeps its slot until the next boot.
    spoiled_slots: Vec<u8>,
    pending: Option<Step>,
    /// The step during which a process died. Until the next process runs, an addition would block the VMM.
    interrupted: Option<Step>,
    due_at: Option<Instant>,
    /// Present while a migration needs the guest without a controller.
    release: Option<Release>,
    is_ignored: bool,
}

#[derive(Default)]
struct Release {
    /// The controllers that the guest was asked for.
    requested: Vec<String>,
    is_complete: bool,
}

impl Replug {
    /// A guest arrives without its controller.
    pub fn after_arrival() -> Self {
        Self { is_unsettled: true, due_at: Some(Instant::now()), ..Self::default() }
    }

    pub fn begin_release(&mut self, now: Instant) {
        (self.release, self.is_unsettled, self.due_at) = (Some(Release::default()), true, Some(now));
    }

    pub fn is_released(&self) -> bool {
        self.release.as_ref().is_some_and(|release| release.is_complete)
    }

    /// A VMM refuses changes for a moment after a migration was cancelled.
    pub fn end_release(&mut self, now: Instant) {
        self.is_ignored |= self.release.take().is_some_and(|release| !release.is_complete);
        self.check_at(now + RETRY_PERIOD);
    }

    /// Whether the guest keeps a controller that it was asked to release.
    pub fn is_ignored(&self) -> bool {
        self.is_ignored
    }

    pub fn process_died(&mut self) {
        (self.is_stale, self.is_unsettled, self.interrupted) = (true, true, self.pending.clone());
    }

    /// The VMM has connected to the present process.
    pub fn connected(&mut self) {
        self.is_stale = false;
    }

    pub fn guest_reboots(&mut self, now: Instant) {
        self.is_stale = false;
        self.spoiled_slots.clear();
        self.check_at(now);
    }

    pub fn check_at(&mut self, at: Instant) {
        self.due_at = self.is_unsettled.then_some(at);
    }

    pub fn is_settled(&self) -> bool {
        !self.is_unsettled
    }

    pub fn lacks_slot(&self) -> bool {
        self.lacks_slot
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.due_at.filter(|_| self.pending.is_none())
    }

    pub fn tick(&mut self, now: Instant) -> Option<Step> {
        self.deadline().filter(|at| now >= *at)?;
        (self.due_at, self.pending, self.interrupted) = (None, Some(Step::Info), None);
        self.pending.clone()
    }

    /// Takes the response to the pending step, which is `None` after an error, and returns the next step.
    pub fn answered(&mut self, body: Option<&[u8]>, now: Instant) -> Option<Step> {
        match (self.pending.take()?, body) {
            (Step::Info, Some(body)) => match Controllers::parse(body).filter(|_| self.interrupted.is_none())
            {
                Some(controllers) => self.pending = self.choose(controllers),
                None => self.check_at(now + RETRY_PERIOD),
            },
            (Step::Remove(_) | Step::Add(_), Some(_)) => self.check_at(now),
            (Step::Add(slot), None) => {
                self.spoiled_slots.push(slot);
                self.check_at(now);
            }
            (Step::Info | Step::Remove(_), None) => self.check_at(now + RETRY_PERIOD),
        }
        self.pending.clone()
    }

    fn choose(&mut self, controllers: Controllers) -> Option<Step> {
        if let Some(release) = &mut self.release {
            release.is_complete = controllers.plugged.is_empty();
            let next = controllers.plugged.into_iter().find(|id| !release.requested.contains(id))?;
            release.requested.push(next.clone());
            return Some(Step::Remove(next));
        }
        self.is_ignored &=
            controllers.configured.is_none() && !controllers.plugged.is_empty() && !self.is_stale;
        if self.is_ignored {
            return None;
        }
        if controllers.configured.is_some() && !self.is_stale {
            (self.is_unsettled, self.lacks_slot) = (controllers.plugged.len() > 1, false);
            return None;
        }
        let is_free =
            |slot: &u8| !controllers.taken_slots.contains(slot) && !self.spoiled_slots.contains(slot);
        let slot = USB_SLOTS.into_iter().find(is_free);
        self.lacks_slot = slot.is_none();
        let slot = slot?;
        self.is_stale = controllers.configured.is_some();
        Some(controllers.configured.map_or(Step::Add(slot), Step::Remove))
    }
}

struct Controllers {
    /// The id of the controller that the next boot gets.
    configured: Option<String>,
    plugged: Vec<String>,
    /// The slots of all devices.
    taken_slots: Vec<u8>,
}

impl Controllers {
    fn parse(info: &[u8]) -> Option<Self> {
        let info: Value = serde_json::from_slice(info).ok()?;
        let tree = info["device_tree"].as_object()?;
        let configured = info["config"].as_object()?.get("user_devices")?.as_array().into_iter().flatten();
        // An address has the form 0000:00:1f.0.
        let slot = |device: &Value| {
            u8::from_str_radix(device["pci_bdf"].as_str()?.split([':', '.']).nth(2)?, 16).ok()
        };
        Some(Self {
            configured: configured
                .filter_map(|it| it["id"].as_str())
                .find(|id| id.starts_with(USB_PREFIX))
                .map(str::to_owned),
            plugged: tree.keys().filter(|id| id.starts_with(USB_PREFIX)).cloned().collect(),
            taken_slots: tree.values().filter_map(slot).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, json};

    use super::*;

    fn decide(replug: &mut Replug, configured: &[u8], plugged: &[u8]) -> Option<Step> {
        let device = |slot: &u8| (format!("usb-{slot}"), json!({"pci_bdf": format!("0000:00:{slot:02x}.0")}));
        let devices = Vec::from_iter(configured.iter().map(|slot| json!({"id": device(slot).0})));
        let tree: Map<String, Value> = plugged.iter().map(device).collect();
        let info = json!({"config": {"user_devices": devices}, "device_tree": tree});
        assert_eq!(replug.tick(Instant::now()), Some(Step::Info));
        replug.answered(Some(info.to_string().as_bytes()), Instant::now())
    }

    fn after_death() -> Replug {
        let mut replug = Replug::default();
        replug.process_died();
        replug.check_at(Instant::now());
        replug
    }

    #[test]
    fn removed_controller_returns_despite_a_reboot_and_a_failure() {
        let mut replug = after_death();
        assert_eq!(decide(&mut replug, &[31], &[31]), Some(Step::Remove("usb-31".into())));
        replug.guest_reboots(Instant::now());
        replug.answered(Some(&[]), Instant::now());
        assert_eq!(decide(&mut replug, &[], &[]), Some(Step::Add(31)));
        replug.answered(None, Instant::now());
        assert_eq!(decide(&mut replug, &[], &[]), Some(Step::Add(29)));
        replug.answered(Some(&[]), Instant::now());
        assert_eq!(decide(&mut replug, &[29], &[29]), None);
        assert_eq!((replug.is_settled(), replug.deadline()), (true, None));
    }

    #[test]
    fn released_controller_returns_after_the_migration() {
        let (mut replug, now) = (Replug::default(), Instant::now());
        replug.begin_release(now);
        assert_eq!(decide(&mut replug, &[31], &[31]), Some(Step::Remove("usb-31".into())));
        replug.answered(Some(&[]), now);
        assert_eq!((decide(&mut replug, &[], &[31]), replug.is_released()), (None, false));
        replug.check_at(now);
        assert_eq!((decide(&mut replug, &[], &[]), replug.is_released()), (None, true));
        replug.end_release(now - RETRY_PERIOD);
        assert_eq!((replug.is_ignored(), decide(&mut replug, &[], &[])), (false, Some(Step::Add(31))));
    }

    #[test]
    fn guest_that_ignores_the_request_keeps_its_controller_until_it_reboots() {
        let (mut replug, now) = (Replug::default(), Instant::now());
        replug.begin_release(now);
        assert_eq!(decide(&mut replug, &[31], &[31]), Some(Step::Remove("usb-31".into())));
        replug.answered(Some(&[]), now);
        replug.end_release(now - RETRY_PERIOD);
        assert_eq!((decide(&mut replug, &[], &[31]), replug.is_ignored()), (None, true));
        replug.guest_reboots(now);
        assert_eq!((decide(&mut replug, &[], &[]), replug.is_ignored()), (Some(Step::Add(31)), false));
    }

    #[test]
    fn nothing_is_added_for_a_process_that_died_meanwhile() {
        let (mut replug, now) = (after_death(), Instant::now());
        let info = json!({"config": {"user_devices": []}, "device_tree": {}}).to_string();
        assert_eq!(replug.tick(now), Some(Step::Info));
        replug.process_died();
        assert_eq!(replug.answered(Some(info.as_bytes()), now), None);
        assert_eq!(replug.tick(now + RETRY_PERIOD), Some(Step::Info));
        assert_eq!(replug.answered(Some(info.as_bytes()), now), Some(Step::Add(31)));
    }

    #[test]
    fn controller_without_a_free_slot_stays_for_the_next_boot() {
        let mut replug = after_death();
        assert_eq!(decide(&mut replug, &[27], &USB_SLOTS), None);
        assert_eq!((replug.lacks_slot(), replug.deadline()), (true, None));
        replug.guest_reboots(Instant::now());
        assert_eq!(decide(&mut replug, &[27], &[27]), None);
        assert!(replug.is_settled() && !replug.lacks_slot());
    }
}
