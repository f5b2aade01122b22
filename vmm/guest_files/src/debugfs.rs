//! A session with `debugfs`. Its exit status means nothing, so every message on standard error ends the session.

use std::io;

use crate::error::{Error, Result, reported};
use crate::sandbox::{Budget, Event, Sandbox};
use crate::scratch::Scratch;

const MESSAGE_BYTES_MAX: usize = 4096;
const RESPONSE_MIB_MAX: u64 = 64;

pub(crate) struct Debugfs {
    sandbox: Sandbox,
    scratch: Scratch,
    /// A comment that follows each command. `debugfs` repeats it, and a guest cannot guess it.
    marker: String,
    output: Vec<u8>,
    errors: Vec<u8>,
    is_responding: bool,
    has_failed: bool,
}

impl Debugfs {
    pub fn start(scratch: Scratch) -> Result<Self> {
        // `-c` skips the allocation bitmaps, which are spread over the whole disk.
        Ok(Self {
            sandbox: Sandbox::start("debugfs", &["-c", "-f", "-"], &scratch)?,
            scratch,
            marker: format!("#{:032x}\n", rand::random::<u128>()),
            output: Vec::new(),
            errors: Vec::new(),
            is_responding: false,
            has_failed: false,
        })
    }

    /// Runs a command and returns its whole output.
    pub fn run(&mut self, command: &str) -> Result<Vec<u8>> {
        self.send(command)?;
        let mut response = Vec::new();
        while let Some(part) = self.next_part()? {
            response.extend(part);
            if response.len() as u64 > RESPONSE_MIB_MAX << 20 {
                return Err(Error::Limit(RESPONSE_MIB_MAX, "MiB for the names in one directory"));
            }
        }
        Ok(response)
    }

    pub fn send(&mut self, command: &str) -> Result<()> {
        if std::mem::replace(&mut self.is_responding, true) {
            return Err(io::Error::other("the previous read was not completed").into());
        }
        self.sandbox.write(&format!("{command}\n{}", self.marker))?;
        let echo = format!("debugfs: {command}\n");
        while self.output.len() < echo.len() {
            self.receive()?;
        }
        if !self.output.starts_with(echo.as_bytes()) {
            return Err(reported(&self.output));
        }
        self.output.drain(..echo.len());
        Ok(())
    }

    /// The next bytes of the response, or none when it has ended without an error.
    pub fn next_part(&mut self) -> Result<Option<Vec<u8>>> {
        while self.is_responding {
            if self.output.len() > self.marker.len() {
                let rest = self.output.split_off(self.output.len() - self.marker.len());
                return Ok(Some(std::mem::replace(&mut self.output, rest)));
            } else if self.output == self.marker.as_bytes() {
                self.output.clear();
                self.is_responding = false;
            } else {
                self.receive()?;
            }
        }
        Ok(None)
    }

    fn receive(&mut self) -> Result<()> {
        if self.has_failed {
            return Err(io::Error::other("an earlier read has failed").into());
        }
        self.serve_until_output().inspect_err(|_| {
            self.has_failed = true;
            self.output.clear();
        })
    }

    fn serve_until_output(&mut self) -> Result<()> {
        let mut budget = Budget::default();
        while self.errors.len() < MESSAGE_BYTES_MAX {
            match self.sandbox.next_event(&mut self.scratch, &mut budget)? {
                Event::Errors(text) => self.errors.extend(text),
                Event::Paused(_) => {}
                Event::Ended => break,
                // A message arrives in pieces, and earlier output can come between them.
                Event::Output(_) if !self.errors.ends_with(b"\n") && self.error().is_some() => {}
                Event::Output(bytes) => {
                    self.output.extend(bytes);
                    return self.error().map_or(Ok(()), Err);
                }
            }
        }
        Err(self.error().unwrap_or_else(|| Error::Sandbox(io::Error::other("debugfs ended early"))))
    }

    fn error(&self) -> Option<Error> {
        let mut lines = self.errors.split_inclusive(|byte| *byte == b'\n');
        // The version is always printed. Before 1.47, so is a notice about `-c`.
        let is_notice = |line: &[u8]| {
            line.starts_with(b"debugfs 1.") || line.ends_with(b"not reading inode or group bitmaps\n")
        };
        lines.find(|line| !is_notice(line)).map(reported)
    }
}
