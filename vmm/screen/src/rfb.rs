//! A VNC server (RFC 6143) without I/O and without authentication.
//!
//! The viewer is untrusted. A session buffers at most twenty bytes of its messages, and encodes the next piece of
//! an update only when the caller requests it. Viewers always share the screen.

mod format;
mod input;
mod keymap;
mod parser;
mod tiles;
mod updates;
mod zrle;

use std::time::Duration;

use self::format::Format;
use self::input::Controls;
pub use self::input::Held;
use self::parser::{Message, Parser, SECURITY_NONE, Version};
use self::updates::Updates;
use crate::display::{Picture, Source};
use crate::usb::Input;

const SECURITY_PASSED: [u8; 4] = [0; 4];
/// The title of the viewer's window, after its length.
const NAME: &[u8] = b"\0\0\0\x04Holm";

/// The reason why a session must end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the viewer does not use version 3 of the VNC protocol")]
    Version,
    #[error("the viewer chose the security type {0}, which was not offered")]
    Security(u8),
    #[error("the viewer sent the unknown message type {0}")]
    Message(u8),
    #[error("the viewer requested an invalid pixel format")]
    PixelFormat,
    #[error("cannot compress the picture")]
    Compression,
}

/// The connection to one viewer.
pub struct Session {
    parser: Parser,
    /// Responses that are not sent yet.
    handshake: Vec<u8>,
    needs_server_init: bool,
    controls: Controls,
    updates: Updates,
}

impl Default for Session {
    fn default() -> Self {
        Self::new()
    }
}

impl Session {
    #[must_use]
    pub fn new() -> Self {
        Self {
            parser: Parser::default(),
            handshake: b"RFB 003.008\n".to_vec(),
            needs_server_init: false,
            controls: Controls::default(),
            updates: Updates::new(),
        }
    }

    /// Consumes bytes from the viewer. A message adds at most as many `inputs` as it has bytes.
    ///
    /// # Errors
    /// If the viewer violates the protocol. Call [`Self::leave`] then.
    pub fn receive(
        &mut self,
        mut bytes: &[u8],
        held: &mut Held,
        inputs: &mut Vec<Input>,
    ) -> Result<(), Error> {
        while !bytes.is_empty() {
            let Some(message) = self.parser.consume(&mut bytes)? else { continue };
            match message {
                Message::Version(Version::V3_3) => self.handshake.extend([0, 0, 0, SECURITY_NONE]),
                Message::Version(Version::V3_7 | Version::V3_8) => self.handshake.extend([1, SECURITY_NONE]),
                Message::NeedsSecurityResult => self.handshake.extend(SECURITY_PASSED),
                Message::ClientInit => self.needs_server_init = true,
                Message::Format(format) => self.updates.set_format(format),
                Message::Encodings(encodings) => self.updates.set_encodings(encodings),
                Message::Request { lost } => self.updates.request(lost),
                Message::Resize => self.updates.refuse_resize(),
                Message::Key { keysym, scancode, is_down } => {
                    self.controls.key(keysym, scancode, is_down, held, inputs);
                    self.updates.expect_change();
                }
                Message::Pointer { x, y, mask } => {
                    inputs.push(self.controls.pointer((x, y), self.updates.guest_size(), mask, held));
                    self.updates.expect_change();
                }
            }
        }
        Ok(())
    }

    /// Appends the next piece for the viewer, which is smaller than 100 kB. Call it again when that is sent. If it
    /// appends nothing, wait for bytes from the viewer or for [`Self::next_scan`].
    ///
    /// # Errors
    /// If zlib fails. Call [`Self::leave`] then.
    pub fn output(&mut self, source: &impl Source, now: Duration, out: &mut Vec<u8>) -> Result<(), Error> {
        let picture = Picture::of(source);
        out.append(&mut self.handshake);
        if std::mem::take(&mut self.needs_server_init) {
            let size = self.updates.adopt_size(&picture);
            out.extend(size.width.to_be_bytes());
            out.extend(size.height.to_be_bytes());
            out.extend(Format::NATIVE_BYTES);
            out.extend(NAME);
        }
        self.updates.output(&picture, now, out)
    }

    /// The time at which [`Self::output`] looks for changes again, if the viewer waits for an update.
    #[must_use]
    pub fn next_scan(&self) -> Option<Duration> {
        self.updates.next_scan()
    }

    /// Releases the keys and buttons that only this viewer holds.
    pub fn leave(self, held: &mut Held, inputs: &mut Vec<Input>) {
        self.controls.release_all(held, inputs);
    }
}
