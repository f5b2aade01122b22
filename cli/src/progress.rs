//! The progress of a command: lines on stderr that are redrawn, and removed at the end. Silent when stderr is not a
//! terminal, so scripts and logs see results only.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Updates a second: the terminal may be remote.
const REDRAWS: u8 = 10;

/// Lines that show the progress of a command.
pub struct Progress(ProgressBar);

impl Progress {
    /// Shows the lines only if stderr is a terminal.
    pub fn new() -> Self {
        let progress = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr_with_hz(REDRAWS));
        if !progress.is_hidden() {
            // The time goes on while a command waits for an answer.
            progress.enable_steady_tick(Duration::from_secs(1));
        }
        Self(progress)
    }

    /// Whether the lines are shown.
    pub fn is_shown(&self) -> bool {
        !self.0.is_hidden()
    }

    /// Shows `text` with the time that has passed.
    pub fn step(&self, text: &str) {
        self.draw("{msg} · {elapsed}", text);
    }

    /// Shows how many of `total` bytes are done.
    pub fn bar(&self, what: &str, done: u64, total: u64) {
        self.0.set_length(total);
        self.0.set_position(done.min(total));
        self.draw(
            "{msg} [{bar:16}] {binary_bytes} of {binary_total_bytes}, {binary_bytes_per_sec}, {eta} left",
            what,
        );
    }

    /// Replaces the lines by `text`.
    pub fn lines(&self, text: &str) {
        self.draw("{msg}", text);
    }

    fn draw(&self, template: &str, message: &str) {
        let style = ProgressStyle::with_template(template).expect("the templates of this file are valid");
        self.0.set_style(style.progress_chars("##."));
        self.0.set_message(crate::in_cell::advice(message));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}
