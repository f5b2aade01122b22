//! The reports of the keyboard and of the tablet, and their pace.
//!
//! Every change of a key or button is a report of its own. Input is accepted only while a driver polls, so that a
//! password typed at a dead screen never appears in a later shell. Only an action of the guest ends the polling.
//! A silent guest may be paused or slow, so its input waits until it reads or resets the device.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Input;

const MAX_QUEUED_REPORTS: usize = 16384;
/// The inputs that still fit when the queue begins to report that it is full.
const RESERVED_REPORTS: usize = 256;
/// The endpoints' interval. Faster reports would overflow the input buffers of the guest's programs.
const REPORT_GAP: Duration = Duration::from_millis(8);
/// edk2 uses the boot protocol. It handles one key, which is two reports, every 20 ms and buffers only 16 keys.
const BOOT_REPORT_GAP: Duration = Duration::from_millis(16);
/// A driver stops its endpoint briefly to cancel one transfer. After this time, it has closed the device.
const STOP_LIMIT: Duration = Duration::from_secs(5);
const IDLE_UNIT: Duration = Duration::from_millis(4);

const KEYS: RangeInclusive<u8> = 4..=0xe7;
const FIRST_MODIFIER: u8 = 0xe0;
const TOO_MANY_KEYS: u8 = 1;
const MAX_COORDINATE: u16 = 0x7fff;
const BUTTONS: u8 = 0x1f;
const WHEEL_BYTE: usize = 5;

type Report = [u8; 8];

/// The state in which the guest has left the endpoint for reports.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pipe {
    Running,
    Stopped,
    Closed,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Hid {
    is_tablet: bool,
    pub is_polled: bool,
    pub leds: u8,
    pub(super) uses_boot_protocol: bool,
    /// The time after which an unchanged report is repeated, in [`IDLE_UNIT`]s. Zero means never.
    pub(super) idle_rate: u8,
    held_keys: Vec<u8>,
    /// The state after all inputs. The guest gets it last, so no key stays down when reports are dropped.
    current: Report,
    queue: VecDeque<Report>,
    /// Whether the last queued report only moves the pointer.
    ends_with_motion: bool,
    sent: Report,
    sent_at: Option<Duration>,
    /// Input was dropped while the guest saw a key or button as pressed.
    owes_release: bool,
    stopped_at: Option<Duration>,
}

impl Hid {
    pub(super) fn new(is_tablet: bool) -> Self {
        Self { is_tablet, ..Self::default() }
    }

    pub(super) fn reset(&mut self) {
        self.drop_input();
        let Self { is_tablet, owes_release, .. } = *self;
        let sent = if owes_release { self.sent } else { Report::default() };
        *self = Self { current: sent, sent, owes_release, ..Self::new(is_tablet) };
    }

    fn drop_input(&mut self) {
        self.is_polled = false;
        self.queue = VecDeque::new();
        self.held_keys.clear();
        // The pointer stays in its place, with the buttons released.
        self.current = if self.is_tablet { self.sent } else { Report::default() };
        self.current[0] = 0;
        self.owes_release |= self.current != self.sent;
        self.sent = self.current;
    }

    pub fn has_room(&self) -> bool {
        self.queue.len() + RESERVED_REPORTS <= MAX_QUEUED_REPORTS
    }

    pub fn input(&mut self, input: Input) {
        if !self.is_polled {
            return;
        }
        let (report, is_motion) = match input {
            Input::Key { usage, is_down } => (self.key_report(usage, is_down), false),
            Input::Pointer { x, y, buttons, wheel } => {
                let [x, y] = [x, y].map(|value| value.min(MAX_COORDINATE).to_le_bytes());
                let report = [buttons & BUTTONS, x[0], x[1], y[0], y[1], wheel.max(-i8::MAX) as u8, 0, 0];
                (report, wheel == 0 && report[0] == self.current[0])
            }
        };
        if report == self.current {
            return;
        }
        self.current = self.without_wheel(report);
        if is_motion && self.ends_with_motion {
            self.queue.pop_back();
        }
        if self.queue.len() < MAX_QUEUED_REPORTS {
            self.queue.push_back(report);
            self.ends_with_motion = is_motion;
        }
    }

    fn key_report(&mut self, usage: u8, is_down: bool) -> Report {
        if !is_down {
            self.held_keys.retain(|held| *held != usage);
        } else if KEYS.contains(&usage) && !self.held_keys.contains(&usage) {
            self.held_keys.push(usage);
        }
        let (keys, modifiers): (Vec<u8>, Vec<u8>) =
            self.held_keys.iter().partition(|key| **key < FIRST_MODIFIER);
        let mut report = Report::default();
        report[0] = modifiers.iter().fold(0, |bits, key| bits | 1 << (key - FIRST_MODIFIER));
        match report.get_mut(2..2 + keys.len()) {
            Some(places) => places.copy_from_slice(&keys),
            None => report[2..].fill(TOO_MANY_KEYS),
        }
        report
    }

    fn without_wheel(&self, mut report: Report) -> Report {
        if self.is_tablet {
            report[WHEEL_BYTE] = 0;
        }
        report
    }

    fn bytes(&self, report: Report) -> Vec<u8> {
        if self.is_tablet { report[..=WHEEL_BYTE].to_vec() } else { report.to_vec() }
    }

    /// The state that the guest has seen, so that a request for it does not overtake the queue.
    pub(super) fn last_report(&self) -> Vec<u8> {
        self.bytes(self.sent)
    }

    fn has_changes(&self) -> bool {
        self.owes_release || !self.queue.is_empty() || self.current != self.sent
    }

    fn next_report_at(&self) -> Option<Duration> {
        let gap = if self.uses_boot_protocol { BOOT_REPORT_GAP } else { REPORT_GAP };
        if self.has_changes() {
            return Some(self.sent_at.map_or(Duration::ZERO, |at| at + gap));
        }
        self.sent_at.filter(|_| self.idle_rate != 0).map(|at| at + gap.max(IDLE_UNIT * self.idle_rate.into()))
    }

    pub(super) fn poll(&mut self, now: Duration) -> Option<Vec<u8>> {
        self.is_polled = true;
        if self.next_report_at()? > now {
            return None;
        }
        let report = if std::mem::take(&mut self.owes_release) {
            self.sent
        } else {
            self.queue.pop_front().unwrap_or(self.current)
        };
        self.sent = self.without_wheel(report);
        self.sent_at = Some(now);
        Some(self.bytes(report))
    }

    /// Drops the input if the driver is gone. Returns the time at which the device next needs attention.
    pub fn supervise(&mut self, pipe: Pipe, now: Duration) -> Option<Duration> {
        self.stopped_at = (pipe == Pipe::Stopped).then(|| self.stopped_at.unwrap_or(now));
        let deadline = self.stopped_at.map(|at| at + STOP_LIMIT);
        if pipe == Pipe::Closed || deadline.is_some_and(|at| at <= now) {
            self.drop_input();
        }
        deadline.or(self.next_report_at()).filter(|at| self.is_polled && *at > now)
    }
}
