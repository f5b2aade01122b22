//! Answers "Press any key to boot from CD or DVD", which would expire before a user has opened the screen.
//!
//! One key is pressed, and only if the firmware reads the loader with that prompt from a CD during the first boot. Other guests
//! get no key, and the restarts of Windows Setup do not begin the installation again.

use std::time::Duration;

use crate::usb::Input;

/// The English prompt in UTF-16, and the name of the loader's symbol file, which does not depend on the language.
const MARKS: [&[u8]; 2] = [b"k\0e\0y\0 \0t\0o\0 \0b\0o\0o\0t\0 \0f\0r\0o\0m\0 \0C\0D\0", b"cdboot.pdb"];
/// A loader is among the first data that the firmware reads.
const SEARCH_BYTES: usize = 8 << 20;
/// The prompt is shown for about five seconds.
const DELAY: Duration = Duration::from_secs(2);
/// Unlike the space bar, a letter opens no boot menu if the user was faster.
const KEY_A: u8 = 0x04;

#[derive(Debug, Default)]
pub struct BootPrompt {
    searched_bytes: usize,
    due_at: Option<Duration>,
}

impl BootPrompt {
    /// Searches data that the guest has read from a CD.
    pub fn observe(&mut self, data: &[u8], now: Duration) {
        if self.searched_bytes >= SEARCH_BYTES {
            return;
        }
        self.searched_bytes += data.len();
        let contains = |mark: &[u8]| data.windows(mark.len()).any(|part| part[0] == mark[0] && part == mark);
        if MARKS.into_iter().any(contains) {
            *self = Self { searched_bytes: SEARCH_BYTES, due_at: Some(now + DELAY) };
        }
    }

    pub fn cancel(&mut self) {
        *self = Self { searched_bytes: SEARCH_BYTES, due_at: None };
    }

    pub fn due_at(&self) -> Option<Duration> {
        self.due_at
    }

    pub fn take_due(&mut self, now: Duration) -> Option<[Input; 2]> {
        self.due_at.take_if(|due_at| *due_at <= now)?;
        Some([true, false].map(|is_down| Input::Key { usage: KEY_A, is_down }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn presses(prompt: &mut BootPrompt, data: &[u8]) -> bool {
        prompt.observe(data, Duration::ZERO);
        prompt.take_due(DELAY).is_some()
    }

    #[test]
    fn only_the_first_windows_loader_gets_a_key() {
        let mut prompt = BootPrompt::default();
        let reads = ["GRUB: Press any key to continue", "cdboot_noprompt.pdb", "cdboot.pdb", "cdboot.pdb"];
        assert_eq!(reads.map(|data| presses(&mut prompt, data.as_bytes())), [false, false, true, false]);
    }

    #[test]
    fn running_system_gets_no_key() {
        let mut prompt = BootPrompt::default();
        prompt.cancel();
        assert!(!presses(&mut prompt, b"cdboot.pdb"));
    }
}
