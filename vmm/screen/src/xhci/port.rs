//! A port of the root hub (4.19.1, 5.4.8). It always has power, and its transitions take no time.

use serde::{Deserialize, Serialize};

use super::registers::{Write, flag};
use crate::usb::passed::Speed;

const PORTSC: u64 = 0;
const PORTPMSC: u64 = 4;

const CONNECTED: u32 = 1;
const ENABLED: u32 = 1 << 1;
const RESET: u32 = 1 << 4;
const LINK_SHIFT: u32 = 5;
const LINK: u32 = 0xf << LINK_SHIFT;
const POWERED: u32 = 1 << 9;
const SPEED_SHIFT: u32 = 10;
const LINK_STROBE: u32 = 1 << 16;
const CONNECT_CHANGE: u32 = 1 << 17;
const WARM_RESET_CHANGE: u32 = 1 << 19;
const RESET_CHANGE: u32 = 1 << 21;
const LINK_CHANGE: u32 = 1 << 22;
const WAKE_ENABLES: u32 = 7 << 25;
const WARM_RESET: u32 = 1 << 31;

// The writable bits of PORTPMSC (5.4.9).
const USB2_POWER_MANAGEMENT: u32 = 0xf000_fff8;
const USB3_POWER_MANAGEMENT: u32 = 0x1_ffff;

// The states of the link.
const ACTIVE: u32 = 0;
const SUSPENDED: u32 = 3;
const DISABLED: u32 = 4;
const DETECTING: u32 = 5;
const POLLING: u32 = 7;
const RESUMING: u32 = 15;

#[derive(Debug, Serialize, Deserialize)]
pub struct Port {
    is_usb2: bool,
    /// None while the port is empty.
    speed: Option<Speed>,
    link: u32,
    changes: u32,
    wake_enables: u32,
    power_management: u32,
}

/// The consequences of a write outside the port.
#[derive(Default)]
pub struct Effects {
    pub resets_device: bool,
    pub has_new_change: bool,
}

impl Port {
    pub fn new(is_usb2: bool) -> Self {
        Self { is_usb2, speed: None, link: DETECTING, changes: 0, wake_enables: 0, power_management: 0 }
    }

    /// Plugs a device in, or pulls it out.
    pub fn connect(&mut self, speed: Option<Speed>) {
        (self.speed, self.changes) = (speed, self.changes | CONNECT_CHANGE);
        self.link = self.detected_link();
    }

    /// A USB 3 port enables itself, whereas a USB 2 port waits for a reset.
    fn detected_link(&self) -> u32 {
        match self.speed {
            None => DETECTING,
            Some(_) if self.is_usb2 => POLLING,
            Some(_) => ACTIVE,
        }
    }

    pub fn is_enabled(&self) -> bool {
        self.is_active() || self.is_suspended()
    }

    pub fn is_active(&self) -> bool {
        self.link == ACTIVE
    }

    pub fn is_suspended(&self) -> bool {
        matches!(self.link, SUSPENDED | RESUMING)
    }

    pub fn has_changes(&self) -> bool {
        self.changes != 0
    }

    pub fn read(&self, offset: u64) -> u32 {
        match offset {
            PORTSC => {
                let speed = self.speed.filter(|_| self.link != DISABLED);
                let device = speed.map_or(0, |it| CONNECTED | (it as u32) << SPEED_SHIFT)
                    | flag(self.is_enabled(), ENABLED);
                device | POWERED | self.link << LINK_SHIFT | self.changes | self.wake_enables
            }
            PORTPMSC => self.power_management,
            _ => 0,
        }
    }

    pub fn write(&mut self, offset: u64, write: Write) -> Effects {
        match offset {
            PORTSC => return self.write_status(write),
            PORTPMSC if self.is_usb2 => write.store(&mut self.power_management, USB2_POWER_MANAGEMENT),
            PORTPMSC => write.store(&mut self.power_management, USB3_POWER_MANAGEMENT),
            _ => {}
        }
        Effects::default()
    }

    fn write_status(&mut self, write: Write) -> Effects {
        write.store(&mut self.wake_enables, WAKE_ENABLES);
        write.clear(&mut self.changes, u32::MAX);
        let earlier_changes = self.changes;
        let is_warm = !self.is_usb2 && write.sets(WARM_RESET);
        let resets_device = self.speed.is_some() && (is_warm || write.sets(RESET));
        if resets_device || is_warm {
            self.link = if resets_device { ACTIVE } else { DETECTING };
            self.changes |= RESET_CHANGE | flag(is_warm, WARM_RESET_CHANGE);
        } else if write.sets(ENABLED) {
            self.link = if self.is_usb2 { self.detected_link() } else { DISABLED };
        } else if write.sets(LINK_STROBE) && write.covers(LINK) {
            let wanted = (write.value & LINK) >> LINK_SHIFT;
            match (self.link, wanted) {
                (ACTIVE, SUSPENDED) | (SUSPENDED, RESUMING) => self.link = wanted,
                (DISABLED, DETECTING) if self.speed.is_some() => self.connect(self.speed),
                (DISABLED, DETECTING) => self.link = wanted,
                (SUSPENDED | RESUMING, ACTIVE) => {
                    self.link = ACTIVE;
                    self.changes |= LINK_CHANGE;
                }
                _ => {}
            }
        }
        Effects { resets_device, has_new_change: self.changes != earlier_changes }
    }
}
