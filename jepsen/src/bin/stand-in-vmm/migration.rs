//! Both ends of Cloud Hypervisor's migration protocol. This shares no code with Holm's relay, which it tests.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufWriter, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use crate::guest::{Guest, PAGE_BYTES};
use crate::options::Options;
use crate::vmm::{MIGRATING, Machine, Vmm};

const START: u16 = 1;
const CONFIG: u16 = 2;
const STATE: u16 = 3;
const MEMORY: u16 = 4;
const COMPLETE: u16 = 5;
const COMPLETE_PAUSED: u16 = 8;
const OK: u16 = 1;
const ERROR: u16 = 2;

/// Sends the guest. The process exits on success, and the guest continues on failure.
pub fn send(vmm: &Vmm, request: &Value) {
    vmm.machine.lock().emit("migration-started");
    let Err(error) = send_guest(vmm, request) else { std::process::exit(0) };
    let mut machine = vmm.machine.lock();
    machine.emit("migration-failed");
    if let Some(fatal) = machine.fatal {
        log!("Error: Cloud Hypervisor exited with the following chain of errors:");
        log!("  0: VMM thread exited with error\n  1: {fatal}\n  2: {MIGRATING}");
        std::process::exit(1);
    }
    log!("Migration failed: {error:#}");
    if machine.sending_since.take() != Some(machine.state) && machine.resume().is_err() {
        std::process::exit(1);
    }
}

fn send_guest(vmm: &Vmm, request: &Value) -> Result<()> {
    let socket = &UnixStream::connect(socket_path(&request["destination_url"])?)?;
    let downtime = Duration::from_millis(request["downtime_ms"].as_u64().unwrap_or(300));
    let (config, all_pages, is_busy, was_running) = {
        let machine = vmm.machine.lock();
        let Guest { pages, options, .. } = &machine.guest;
        let config = json!({"vm_config": machine.config});
        (
            config,
            BTreeSet::from_iter(0..pages.len()),
            options.text("busy") == Some("1"),
            machine.state == "Running",
        )
    };
    call(socket, START, &[])?;
    call(socket, CONFIG, config.to_string().as_bytes())?;
    let take_dirty = || std::mem::take(&mut vmm.machine.lock().guest.dirty_pages);
    take_dirty();
    let mut pages = all_pages.clone();
    loop {
        let began = Instant::now();
        send_pages(vmm, socket, &pages)?;
        let time_per_page = began.elapsed() / u32::try_from(pages.len())?;
        pages = if is_busy { all_pages.clone() } else { take_dirty() };
        if !is_busy && time_per_page * u32::try_from(pages.len())? <= downtime {
            break;
        }
    }
    if was_running {
        vmm.machine.lock().pause()?;
    }
    pages.extend(take_dirty());
    send_pages(vmm, socket, &pages)?;
    let state = serde_json::to_vec(&vmm.machine.lock().guest)?;
    call(socket, STATE, &state)?;
    call(socket, if was_running { COMPLETE } else { COMPLETE_PAUSED }, &[])
}

fn send_pages(vmm: &Vmm, socket: &UnixStream, pages: &BTreeSet<usize>) -> Result<()> {
    if pages.is_empty() {
        return Ok(());
    }
    let fills = vmm.machine.lock().guest.pages.clone();
    let mut writer = BufWriter::with_capacity(64 << 10, socket);
    write_header(&mut writer, MEMORY, pages.len() * 16)?;
    for number in pages.iter().flat_map(|page| [page * PAGE_BYTES, PAGE_BYTES]) {
        writer.write_all(&(number as u64).to_le_bytes())?;
    }
    for page in pages {
        writer.write_all(&vec![fills[*page]; PAGE_BYTES])?;
    }
    writer.flush()?;
    expect_ok(socket)
}

/// Receives a guest, and returns when the migration has ended.
pub fn receive(machine: &mut Machine, request: &Value) -> Result<()> {
    let (socket, _) = &UnixListener::bind(socket_path(&request["receiver_url"])?)?.accept()?;
    let mut receiver = Receiver { machine, options: Options::read(""), pages: BTreeMap::new(), previous: 0 };
    while !matches!(receiver.previous, COMPLETE | COMPLETE_PAUSED) {
        let (command, length) = read_header(socket)?;
        let outcome = receiver.step(socket, command, &read(socket, length)?);
        if let Err(error) = &outcome {
            log!("{error:#}");
        }
        write_header(socket, if outcome.is_ok() { OK } else { ERROR }, 0)?;
        ensure!(outcome.is_ok(), "Migration was aborted");
    }
    Ok(())
}

struct Receiver<'a> {
    machine: &'a mut Machine,
    options: Options,
    /// The byte that fills each page that has arrived.
    pages: BTreeMap<usize, u8>,
    previous: u16,
}

impl Receiver<'_> {
    fn step(&mut self, socket: &UnixStream, command: u16, payload: &[u8]) -> Result<()> {
        match (std::mem::replace(&mut self.previous, command), command) {
            (0, START) | (STATE, COMPLETE_PAUSED) => {}
            (START, CONFIG) => {
                self.misbehave("config")?;
                self.machine.config = serde_json::from_slice::<Value>(payload)?["vm_config"].take();
            }
            (CONFIG | MEMORY, MEMORY) => self.read_pages(socket, payload)?,
            (CONFIG | MEMORY, STATE) => {
                self.misbehave("state")?;
                let mut guest: Guest = serde_json::from_slice(payload)?;
                let arrived = (0..guest.pages.len()).map(|page| self.pages.get(&page).unwrap_or(&0));
                ensure!(arrived.eq(&guest.pages), "the memory differs from that of the source");
                guest.open(&self.machine.config)?;
                (self.machine.guest, self.machine.state) = (guest, "Paused");
            }
            (STATE, COMPLETE) => self.machine.resume()?,
            (previous, _) => bail!("Can't handle command {command} after command {previous}"),
        }
        Ok(())
    }

    fn read_pages(&mut self, socket: &UnixStream, table: &[u8]) -> Result<()> {
        for entry in table.as_chunks::<16>().0 {
            let entry = u128::from_le_bytes(*entry);
            let (address, bytes) = (entry as u64 as usize, (entry >> 64) as usize);
            // The real VMM ignores the end of the stream here.
            let memory = read(socket, bytes).unwrap_or_else(|_| hang());
            for (index, page) in memory.chunks(PAGE_BYTES).enumerate() {
                ensure!(page[1..] == page[..page.len() - 1], "a page is damaged");
                self.pages.insert(address / PAGE_BYTES + index, page[0]);
            }
        }
        Ok(())
    }

    fn misbehave(&self, step: &str) -> Result<()> {
        if self.options.text("hang") == Some(step) {
            log!("the stand-in hangs at the {step}");
            hang();
        }
        ensure!(self.options.text("refuse") != Some(step), "the stand-in refuses the {step}");
        Ok(())
    }
}

fn hang() -> ! {
    loop {
        std::thread::park();
    }
}

fn socket_path(url: &Value) -> Result<&str> {
    url.as_str().and_then(|url| url.strip_prefix("unix:")).context("the URL must begin with unix:")
}

fn call(mut socket: &UnixStream, command: u16, payload: &[u8]) -> Result<()> {
    write_header(socket, command, payload.len())?;
    socket.write_all(payload)?;
    expect_ok(socket)
}

fn expect_ok(socket: &UnixStream) -> Result<()> {
    ensure!(read_header(socket)?.0 == OK, "Receiver reported error");
    Ok(())
}

fn write_header(mut socket: impl Write, code: u16, length: usize) -> Result<()> {
    Ok(socket.write_all(&(u128::from(code) | (length as u128) << 64).to_le_bytes())?)
}

fn read_header(mut socket: &UnixStream) -> Result<(u16, usize)> {
    let mut header = [0; 16];
    socket.read_exact(&mut header)?;
    let header = u128::from_le_bytes(header);
    Ok((header as u16, (header >> 64) as usize))
}

fn read(mut socket: &UnixStream, length: usize) -> Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    socket.read_exact(&mut bytes)?;
    Ok(bytes)
}
