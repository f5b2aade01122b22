//! The input for which the controller has no room. Its viewers wait for a slow guest, but not for a crashed one.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use crate::usb::Input;

const STALL_LIMIT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Backlog {
    pub inputs: VecDeque<Input>,
    stalls_at: Option<Duration>,
}

impl Backlog {
    /// Offers the input to `guest`. Returns the time until which its viewers must wait, if they must.
    pub fn deliver(&mut self, now: Duration, guest: impl FnOnce(&mut VecDeque<Input>)) -> Option<Duration> {
        let before = self.inputs.len();
        if before > 0 {
            guest(&mut self.inputs);
        }
        if self.inputs.len() < before {
            self.stalls_at = None;
        }
        if self.inputs.is_empty() {
            return None;
        }
        let stalls_at = *self.stalls_at.get_or_insert(now + STALL_LIMIT);
        if now < stalls_at {
            return Some(stalls_at);
        }
        self.keep_only_releases();
        None
    }

    /// No key or button may stay down if the guest continues.
    fn keep_only_releases(&mut self) {
        let (mut released, mut pointer) = (BTreeSet::new(), None);
        self.inputs.retain(|input| match *input {
            Input::Key { usage, is_down } => !is_down && released.insert(usage),
            Input::Pointer { x, y, .. } => {
                pointer = Some(Input::Pointer { x, y, buttons: 0, wheel: 0 });
                false
            }
        });
        self.inputs.extend(pointer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn viewers_wait_only_for_a_guest_that_reads() {
        let (mut backlog, stroke) =
            (Backlog::default(), [true, false].map(|is_down| Input::Key { usage: 4, is_down }));
        backlog.inputs.extend(stroke.repeat(3));
        assert_eq!(backlog.deliver(Duration::ZERO, |_| {}), Some(STALL_LIMIT));
        for _ in 0..2 {
            assert_eq!(backlog.deliver(STALL_LIMIT, |_| {}), None);
            assert_eq!(backlog.inputs, [stroke[1]]);
            backlog.inputs.extend(stroke);
        }
        assert_eq!(backlog.deliver(STALL_LIMIT, |inputs| drop(inputs.drain(..1))), Some(2 * STALL_LIMIT));
        assert_eq!(backlog.inputs, stroke);
    }
}
