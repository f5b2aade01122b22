//! The guest's serial console. The shim makes a pseudo terminal and gives its far end to the VMM as
//! standard input and output; what the guest prints goes to the log writer's bounded log and to every reader of
//! `console.sock`, what the one writer among them types goes to the guest.
//!
//! Why not Cloud Hypervisor's own `Pty` mode: it holds output back for up to 500 ms after each boot and
//! each guest reset, and makes a new terminal for each reset. The shim's terminal lasts as long as the VMM.
//!
//! A reader that is slow, stopped or dead costs its own bounded queue and nothing else.

use std::fs::{File, OpenOptions};
use std::io::{self, Read};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::Instant;

use nix::pty::{OpenptyResult, openpty};
use nix::sys::termios::{SetArg, cfmakeraw, tcgetattr, tcsetattr};

use super::bounded_queue::BoundedQueue;
use super::console_input::{ConsoleInput, LIMIT_MIB};
use super::log_writer::LogWriter;
use super::poll::{PollSet, Token};

/// Readers at once; one more is turned away.
const MAX_CLIENTS: usize = 16;
/// Bytes kept for a slow reader, beside the kernel's socket buffer.
const READER_QUEUE_BYTES: usize = 16 * 1024;
/// Reads of the terminal before the rest of the shim has a turn.
const READS_A_TURN: usize = 32;

/// The console of one run.
pub struct Console {
    terminal: Option<File>,
    listener: UnixListener,
    clients: Vec<Reader>,
    next_id: u64,
    /// The client that typed first; the others only read until it leaves.
    writer: Option<u64>,
    input: ConsoleInput,
    buffer: Box<[u8]>,
}

struct Reader {
    id: u64,
    queue: BoundedQueue<UnixStream>,
    /// Whether it was told why its latest input was dropped.
    is_notified: bool,
    /// It takes no more output. The input that it has sent before is still read.
    has_left: bool,
}

/// The far end of the terminal, for the VMM. Two descriptions, because Cloud Hypervisor makes its input
/// non-blocking and its output would follow.
pub struct VmmTerminal {
    pub input: File,
    pub output: File,
}

impl Console {
    /// Makes the terminal, raw from the start.
    pub fn new(listener: UnixListener, needs_v53_workarounds: bool) -> io::Result<(Self, VmmTerminal)> {
        let OpenptyResult { master, slave } = openpty(None, None)?;
        let mut modes = tcgetattr(&slave)?;
        cfmakeraw(&mut modes);
        tcsetattr(&slave, SetArg::TCSANOW, &modes)?;
        close_on_exec(&master)?;
        close_on_exec(&slave)?;
        let name = nix::unistd::ttyname(&slave)?;
        let input = OpenOptions::new()
            .read(true)
            .write(true)
            .custom_flags(libc::O_NOCTTY | libc::O_CLOEXEC)
            .open(name)?;
        let terminal = File::from(master);
        set_nonblocking(&terminal)?;
        listener.set_nonblocking(true)?;
        let console = Self {
            terminal: Some(terminal),
            listener,
            clients: Vec::new(),
            next_id: 0,
            writer: None,
            input: ConsoleInput::new(Instant::now(), needs_v53_workarounds),
            buffer: vec![0; 8 * 1024].into(),
        };
        Ok((console, VmmTerminal { input, output: File::from(slave) }))
    }

    /// Registers the terminal, the listener and the readers.
    pub fn register<'a>(&'a self, set: &mut PollSet<'a>) {
        if let Some(terminal) = &self.terminal {
            set.add(Token::Terminal, terminal.as_fd(), true, false);
        }
        set.add(Token::ConsoleListener, self.listener.as_fd(), true, false);
        for client in &self.clients {
            let (read, write) = (self.takes_input_of(client.id), client.queue.waits() && !client.has_left);
            // Otherwise a writer that has hung up would end every wait.
            if read || write {
                set.add(Token::ConsoleClient(client.id), client.queue.get().as_fd(), read, write);
            }
        }
    }

    fn takes_input_of(&self, client: u64) -> bool {
        self.input.has_space() || self.writer != Some(client)
    }

    /// Passes the guest's output on.
    pub fn serve_terminal(&mut self, log_writer: &mut LogWriter) {
        for _ in 0..READS_A_TURN {
            let Some(terminal) = &mut self.terminal else { return };
            match terminal.read(&mut self.buffer) {
                Ok(n) if n > 0 => {
                    log_writer.console(&self.buffer[..n]);
                    for client in &mut self.clients {
                        client.queue.offer(&self.buffer[..n]);
                    }
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => return,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                // EIO: no process holds the far end any more, so the VMM is gone.
                Ok(_) | Err(_) => self.terminal = None,
            }
        }
    }

    /// When [`Self::feed_guest`] has work.
    pub fn deadline(&self) -> Option<Instant> {
        self.terminal.as_ref().and(self.input.deadline())
    }

    /// Passes on the input that is due.
    pub fn feed_guest(&mut self, now: Instant) {
        if let Some(terminal) = &mut self.terminal {
            self.input.feed(terminal, now);
        }
    }

    pub fn guest_was_reset(&mut self) {
        self.input.reset();
    }

    /// Reads the guest's last output, once its VMM is gone.
    pub fn drain(&mut self, log_writer: &mut LogWriter) {
        // Bounded: the kernel keeps 64 KiB at most for a terminal.
        for _ in 0..64 {
            if self.terminal.is_none() {
                break;
            }
            self.serve_terminal(log_writer);
        }
        for client in &mut self.clients {
            client.queue.flush();
        }
    }

    /// Accepts new readers.
    pub fn accept(&mut self) {
        while let Ok((stream, _)) = self.listener.accept() {
            if self.clients.len() >= MAX_CLIENTS || stream.set_nonblocking(true).is_err() {
                continue;
            }
            self.next_id += 1;
            self.clients.push(Reader {
                id: self.next_id,
                queue: BoundedQueue::new(stream, READER_QUEUE_BYTES, "this reader"),
                is_notified: false,
                has_left: false,
            });
        }
    }

    /// Serves one reader: takes its input, and sends the output that waits for it.
    pub fn serve_client(&mut self, id: u64) {
        let takes_input = self.takes_input_of(id);
        let Some(client) = self.clients.iter_mut().find(|c| c.id == id) else { return };
        client.has_left |= !client.queue.flush();
        if !takes_input {
            return;
        }
        let mut typed = [0; 1024];
        match client.queue.get_mut().read(&mut typed) {
            Err(e) if matches!(e.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {}
            Ok(0) | Err(_) => {
                self.clients.retain(|c| c.id != id);
                self.writer.take_if(|writer| *writer == id);
            }
            Ok(_) if *self.writer.get_or_insert(id) != id => {
                client.notify("another session is using this console, so this one is read-only");
            }
            Ok(n) if self.input.accept(&typed[..n]) => client.is_notified = false,
            Ok(_) => client.notify(&format!(
                "input is dropped, because this console has received {LIMIT_MIB} MiB since the guest booted. \
                 Reboot the VM to type again"
            )),
        }
    }
}

impl Reader {
    fn notify(&mut self, cause: &str) {
        if !std::mem::replace(&mut self.is_notified, true) {
            self.queue.offer(format!("\r\n[holm: {cause}]\r\n").as_bytes());
        }
    }
}

fn close_on_exec(fd: &OwnedFd) -> io::Result<()> {
    nix::fcntl::fcntl(fd, nix::fcntl::FcntlArg::F_SETFD(nix::fcntl::FdFlag::FD_CLOEXEC))?;
    Ok(())
}

/// Makes reads and writes of `file` return at once.
pub fn set_nonblocking(file: &impl AsRawFd) -> io::Result<()> {
    // SAFETY: the descriptor is open for as long as it is borrowed.
    let fd = unsafe { std::os::fd::BorrowedFd::borrow_raw(file.as_raw_fd()) };
    let flags = nix::fcntl::OFlag::from_bits_retain(nix::fcntl::fcntl(fd, nix::fcntl::FcntlArg::F_GETFL)?);
    nix::fcntl::fcntl(fd, nix::fcntl::FcntlArg::F_SETFL(flags | nix::fcntl::OFlag::O_NONBLOCK))?;
    Ok(())
}
