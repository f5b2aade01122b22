//! The progress of a wait: a bar on a terminal, and occasional lines elsewhere.

use std::time::{Duration, Instant};

use holm_api::OperationProgress;
use holm_api::operation::WaitStatus;
use holm_api::wait::step;

use crate::output::record::operation::progress_in_words;
use crate::output::{Output, text};
use crate::progress::Progress;

/// A job that has just begun has no progress yet, and many end within this time.
const FIRST_STEP: Duration = Duration::from_millis(600);
const FIRST_COPY: Duration = Duration::from_secs(3);
/// The progress within one step is printed this often.
const LINE_EVERY: Duration = Duration::from_secs(30);

/// The lines that a wait prints without a terminal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Lines {
    /// Only the steps that would look like a hang.
    Obstacles,
    Steps,
    /// Each new message, without the subject.
    Messages,
}

pub struct Display<'a> {
    output: &'a Output,
    subject: String,
    lines: Lines,
    bar: Progress,
    began: Instant,
    last: Option<Line>,
}

/// The progress that the last line showed.
struct Line {
    step: String,
    message: String,
    done_bytes: u64,
    at: Instant,
}

impl Line {
    /// The rate since this line, if `current` has advanced in the same step.
    fn rate_until(&self, current: &OperationProgress, now: Instant) -> Option<u64> {
        let bytes = current.done_bytes.checked_sub(self.done_bytes).filter(|_| self.step == current.step)?;
        let rate = (u128::from(bytes) * 1000).checked_div(now.duration_since(self.at).as_millis())?;
        u64::try_from(rate).ok().filter(|rate| *rate > 0)
    }
}

impl<'a> Display<'a> {
    pub fn new(output: &'a Output, subject: &str, lines: Lines) -> Self {
        let subject = if lines == Lines::Obstacles { subject.replace('`', "") } else { subject.to_owned() };
        Self { output, subject, lines, bar: Progress::new(), began: Instant::now(), last: None }
    }

    pub fn show(&mut self, status: &WaitStatus) {
        let Some(current) = &status.progress else { return };
        let is_obstacle = match current.step.as_str() {
            step::QUEUED => true,
            step::FILLING_COPY | step::COPY_BLOCKED => self.began.elapsed() >= FIRST_COPY,
            _ => false,
        };
        let next_step = status.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
        let (subject, words, last) = (&self.subject, progress_in_words(current), self.last.as_ref());
        let is_new_step = last.is_none_or(|last| last.step != current.step);
        let (line, is_due) = match self.lines {
            Lines::Obstacles if is_obstacle => {
                (format!("{subject} is waiting: {words}{next_step}"), is_new_step)
            }
            Lines::Obstacles => (format!("{subject}: {words}"), false),
            Lines::Steps if self.began.elapsed() < FIRST_STEP => return,
            Lines::Steps => (
                format!("{subject}: {words}{next_step}"),
                is_new_step || last.is_some_and(|last| last.at.elapsed() >= LINE_EVERY),
            ),
            Lines::Messages => {
                (format!("{words}{next_step}"), last.is_none_or(|last| last.message != current.message))
            }
        };
        if self.bar.is_shown() {
            match current.total_bytes.filter(|_| status.next_step.is_none()) {
                Some(total) => self.bar.bar(&current.message, current.done_bytes, total),
                None => self.bar.step(&line),
            }
        } else if is_due && !line.is_empty() {
            let at = Instant::now();
            match last.and_then(|last| last.rate_until(current, at)) {
                Some(rate) => self.output.tell(&format!("{line}, {}", text::rate(rate))),
                None => self.output.tell(&line),
            }
            let (step, message) = (current.step.clone(), current.message.clone());
            self.last = Some(Line { step, message, done_bytes: current.done_bytes, at });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_shown_only_for_progress_within_one_step() {
        let last = Line {
            step: "copying_disks".into(),
            message: String::new(),
            done_bytes: 1000,
            at: Instant::now(),
        };
        for (step, done_bytes, expected) in [
            ("copying_disks", 7000, Some(200)),
            ("copying_disks", 1000, None),
            ("copying_disks", 10, None),
            ("copying_memory", 7000, None),
        ] {
            let current = OperationProgress {
                step: step.into(),
                message: String::new(),
                done_bytes,
                total_bytes: None,
            };
            assert_eq!(last.rate_until(&current, last.at + LINE_EVERY), expected, "{current:?}");
        }
    }
}
