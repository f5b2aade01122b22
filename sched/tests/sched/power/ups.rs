//! A model of a UPS.

use holm_model::power::Reading;

const LOW_AFTER_S: u64 = 20;
const EMPTY_AFTER_S: u64 = 110;
const CYCLE_DELAY_S: u64 = 30;

#[derive(Default)]
pub struct Ups {
    on_battery_s: u64,
    pub cut_at_s: Option<u64>,
    pub is_off: bool,
    pub is_unreadable: bool,
}

impl Ups {
    pub fn tick(&mut self, has_mains: bool, now_s: u64) {
        self.on_battery_s = if has_mains { 0 } else { self.on_battery_s + 1 };
        let is_cut = self.cut_at_s.take_if(|at_s| *at_s <= now_s).is_some();
        self.is_off = is_cut || self.on_battery_s >= EMPTY_AFTER_S || self.is_off && !has_mains;
    }

    pub fn accept_cycle(&mut self, now_s: u64) {
        self.cut_at_s.get_or_insert(now_s + CYCLE_DELAY_S);
    }

    pub fn reading(&self) -> Reading {
        match self.on_battery_s {
            0 => Reading::Mains,
            1..LOW_AFTER_S => Reading::Battery,
            _ => Reading::Failing,
        }
    }
}
