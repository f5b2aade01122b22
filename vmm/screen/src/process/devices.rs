//! The USB devices behind their lock. A vCPU can wait for this lock, so its holder never waits for a disk, a viewer or a device of the host.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use super::boot_prompt::BootPrompt;
use super::cable::Cable;
use super::control::Status;
use super::guest_memory::GuestMemory;
use super::hang_timer::HangTimer;
use super::wait::Waker;
use crate::pci::ConfigSpace;
use crate::usb::Input;
use crate::xhci::{Controller, DRIVES, SOCKETS};

pub struct State {
    pub controller: Controller,
    pub config: ConfigSpace,
    pub memory: GuestMemory,
    pub interrupt: Option<File>,
    /// The number of the VMM's latest connection.
    pub connection: u64,
    pub is_connected: bool,
    pub images: [Option<Arc<File>>; DRIVES],
    pub boot_prompt: BootPrompt,
    /// The new cables that the threads of the sockets have not taken yet.
    pub cables: [Option<Cable>; SOCKETS],
}

impl State {
    /// The CDs stay as they are.
    pub fn reset(&mut self) {
        self.controller.reset();
        self.config = ConfigSpace::usb();
        self.memory.is_enabled = false;
        self.interrupt = None;
    }

    pub fn run(&mut self, now: Duration) {
        for input in self.boot_prompt.take_due(now).into_iter().flatten() {
            self.controller.input(input);
        }
        self.controller.run(&mut self.memory, now);
    }

    pub fn next_run(&self) -> Option<Duration> {
        self.controller.next_run().into_iter().chain(self.boot_prompt.due_at()).min()
    }

    pub fn status(&mut self, handled: u64) -> Status {
        Status {
            handled,
            has_driver: self.controller.has_driver(),
            is_usb_connected: self.is_connected,
            is_in_firmware: self.controller.is_in_firmware(),
            has_cd: std::array::from_fn(|drive| self.controller.drive(drive).has_medium()),
        }
    }
}

pub struct Devices {
    state: Mutex<State>,
    timer: HangTimer,
    start: Instant,
    /// The first reason for which a thread has ended.
    end: Mutex<Option<String>>,
    pub main_loop: Waker,
    pub viewers: Waker,
    pub readers: [Waker; DRIVES],
    pub sockets: Vec<Waker>,
}

impl Devices {
    pub fn new(timer: HangTimer, has_screen: bool) -> io::Result<Self> {
        let state = State {
            controller: Controller::with_screen(has_screen),
            config: ConfigSpace::usb(),
            memory: GuestMemory::default(),
            interrupt: None,
            connection: 0,
            is_connected: false,
            images: Default::default(),
            boot_prompt: BootPrompt::default(),
            cables: Default::default(),
        };
        Ok(Self {
            state: Mutex::new(state),
            timer,
            start: Instant::now(),
            end: Mutex::new(None),
            main_loop: Waker::new()?,
            viewers: Waker::new()?,
            readers: [Waker::new()?, Waker::new()?],
            sockets: (0..SOCKETS).map(|_| Waker::new()).collect::<Result<_, _>>()?,
        })
    }

    pub fn now(&self) -> Duration {
        self.start.elapsed()
    }

    /// Does `work` under the lock and the hang timer. Then it interrupts the guest and wakes other threads, as needed.
    pub fn with<T>(&self, work: impl FnOnce(&mut State, Duration) -> T) -> T {
        let mut guard = self.state.lock();
        let state = &mut *guard;
        let result = self.timer.watch(|| {
            let before = (state.status(0), state.next_run());
            let had_room = state.controller.has_room_for_input();
            let result = work(state, self.now());
            if let Some(interrupt) = &mut state.interrupt
                && state.controller.take_interrupt()
            {
                // It fails only if the counter is full, so that an interrupt is already pending.
                let _ = interrupt.write(&1_u64.to_ne_bytes());
            }
            if before != (state.status(0), state.next_run()) {
                self.main_loop.wake();
            }
            if !had_room && state.controller.has_room_for_input() {
                self.viewers.wake();
            }
            for (drive, reader) in self.readers.iter().enumerate() {
                if state.controller.drive(drive).wanted_read().is_some() {
                    reader.wake();
                }
            }
            for (socket, thread) in self.sockets.iter().enumerate() {
                if state.controller.passed_device(socket).is_some_and(|device| device.has_order()) {
                    thread.wake();
                }
            }
            result
        });
        // Otherwise a busy thread could keep taking the lock before a waiting vCPU.
        MutexGuard::unlock_fair(guard);
        result
    }

    /// Takes as many inputs as fit. If some remain, the viewers' thread is woken when more fit.
    pub fn deliver(&self, inputs: &mut VecDeque<Input>) {
        self.with(|state, now| {
            while state.controller.has_room_for_input()
                && let Some(input) = inputs.pop_front()
            {
                state.controller.input(input);
                state.run(now);
            }
        });
    }

    /// Makes [`Self::check_running`] fail in all threads.
    pub fn stop(&self, reason: String) {
        self.end.lock().get_or_insert(reason);
        self.readers
            .iter()
            .chain(&self.sockets)
            .chain([&self.main_loop, &self.viewers])
            .for_each(Waker::wake);
    }

    pub fn check_running(&self) -> io::Result<()> {
        self.end.lock().clone().map_or(Ok(()), |reason| Err(io::Error::other(reason)))
    }
}
