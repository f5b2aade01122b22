//! The state of the VM, and the API calls that change it.

use std::fs::{File, OpenOptions};
use std::io::{Seek, SeekFrom, Write};
use std::sync::Once;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Map, Value, json};

use crate::guest::Guest;
use crate::migration;

pub const MIGRATING: &str = "VM is currently migrating and can't be modified";

pub struct Vmm {
    /// Held during a call, because the real VMM serves one at a time.
    control: Mutex<()>,
    pub machine: Mutex<Machine>,
    writer: Once,
}

pub struct Machine {
    events: File,
    /// As `vm.info` names it.
    pub state: &'static str,
    pub config: Value,
    pub guest: Guest,
    /// The state at the beginning of the outgoing migration, which `vm.info` keeps reporting.
    pub sending_since: Option<&'static str>,
    /// The error with which the process exits when the outgoing migration ends.
    pub fatal: Option<&'static str>,
    /// The ids of the devices that the guest has refused to release since its boot.
    kept_devices: Vec<Value>,
}

impl Vmm {
    pub fn new(events: File) -> Self {
        let (config, guest) = (Value::Null, Guest::default());
        let machine = Machine {
            events,
            state: "Created",
            config,
            guest,
            sending_since: None,
            fatal: None,
            kept_devices: Vec::new(),
        };
        Self { control: Mutex::new(()), machine: Mutex::new(machine), writer: Once::new() }
    }

    pub fn call(&'static self, name: &str, body: Value) -> Result<Value> {
        let _control = self.control.lock();
        let mut machine = self.machine.lock();
        if name.ends_with("-migration") {
            // A test compares these with the API description. The shim quotes no line of this level.
            log!("cloud-hypervisor: <vmm> INFO: -- {name} {body}");
        }
        match name {
            "vm.info" => return Ok(machine.info()),
            // A script that pretends an earlier release makes the shim choose this option.
            "vmm.ping" if std::env::args().any(|arg| arg == "--no-shutdown") => {
                return Ok(serde_json::json!({"build_version": "v53.0.0-stand-in"}));
            }
            _ if machine.sending_since.is_some() => bail!(MIGRATING),
            "vm.create" => machine.config = body,
            "vm.boot" => machine.boot()?,
            // The guest never ignores the power button.
            "vm.power-button" => std::process::exit(0),
            "vm.pause" => machine.pause()?,
            "vm.resume" => machine.resume()?,
            "vm.resize" | "vm.resize-disk" | "vm.add-disk" | "vm.add-net" | "vm.remove-device" => {
                machine.change(name, body)?
            }
            "vm.send-migration" => {
                machine.sending_since = Some(machine.state);
                std::thread::spawn(move || migration::send(self, &body));
            }
            "vm.receive-migration" => migration::receive(&mut machine, &body)?,
            _ => {}
        }
        if let Some(period) = machine.guest.period() {
            let keep_writing = move || {
                loop {
                    let began = Instant::now();
                    self.as_guest(|machine| machine.guest.write());
                    std::thread::sleep(period.saturating_sub(began.elapsed()));
                }
            };
            self.writer.call_once(|| drop(std::thread::spawn(keep_writing)));
        }
        Ok(Value::Null)
    }

    pub fn reboot(&self) {
        self.as_guest(|machine| {
            let is_fatal = machine.end_if_sending("Error rebooting VM");
            machine.emit("rebooting");
            if is_fatal { Ok(()) } else { machine.boot().map(|()| machine.emit("rebooted")) }
        });
    }

    pub fn power_off(&self) {
        self.as_guest(|machine| {
            if !machine.end_if_sending("Error shutting down VM") {
                machine.state = "Created";
                machine.emit("shutdown");
            }
            Ok(())
        });
    }

    /// Performs a step of the guest, if it runs. A failure ends the process.
    fn as_guest(&self, step: impl FnOnce(&mut Machine) -> Result<()>) {
        let mut machine = self.machine.lock();
        if machine.state == "Running"
            && machine.fatal.is_none()
            && let Err(error) = step(&mut machine)
        {
            log!("the guest has failed: {error:#}");
            std::process::exit(1);
        }
        MutexGuard::unlock_fair(machine);
    }
}

impl Machine {
    pub fn emit(&self, event: &str) {
        // The shim may be gone.
        let _ =
            (&self.events).write_all(format!("{:#}\n\n", json!({"source": "vm", "event": event})).as_bytes());
    }

    /// Ends the guest with `error` if it is being sent, and returns whether it did.
    fn end_if_sending(&mut self, error: &'static str) -> bool {
        self.fatal = self.sending_since.map(|_| error);
        self.fatal.inspect(|_| log!("the guest has ended during a migration")).is_some()
    }

    fn info(&self) -> Value {
        let configured =
            ["disks", "net"].into_iter().filter_map(|kind| self.config[kind].as_array()).flatten();
        let ids = configured.map(|device| &device["id"]).chain(&self.kept_devices);
        let devices: Map<_, _> = ids.filter_map(|id| Some((id.as_str()?.to_owned(), json!({})))).collect();
        json!({"state": self.sending_since.unwrap_or(self.state), "config": self.config, "device_tree": devices})
    }

    fn boot(&mut self) -> Result<()> {
        if let Some(kernel) = self.config["payload"]["kernel"].as_str() {
            File::open(kernel).with_context(|| format!("cannot open {kernel}"))?;
        }
        self.kept_devices.clear();
        // A tap can be open only once.
        self.guest = Guest::default();
        (self.guest, self.state) = (Guest::boot(&self.config)?, "Running");
        Ok(())
    }

    pub fn pause(&mut self) -> Result<()> {
        self.emit("pausing");
        ensure!(self.state == "Running" && self.fatal.is_none(), "Invalid transition");
        self.state = "Paused";
        self.emit("paused");
        self.guest.paused()
    }

    pub fn resume(&mut self) -> Result<()> {
        ensure!(self.state == "Paused", "Invalid transition");
        self.state = "Running";
        self.emit("resumed");
        self.guest.resumed()
    }

    /// Changes the hardware. The guest accepts every device at once, and releases it at once unless it has the option `keep`.
    fn change(&mut self, call: &str, body: Value) -> Result<()> {
        let mut disks = self.config["disks"].as_array().cloned().unwrap_or_default();
        let mut nets = self.config["net"].as_array().cloned().unwrap_or_default();
        match call {
            "vm.add-disk" => disks.push(body),
            "vm.add-net" => {
                let is_taken = |net: &Value| net["id"] == body["id"] || net["tap"] == body["tap"];
                ensure!(!nets.iter().any(is_taken), "the id or the tap is in use");
                self.guest.plug(&body)?;
                nets.push(body);
            }
            "vm.remove-device" => {
                // A repeated request can arrive after a reboot has released the device.
                let is_present = disks.iter().chain(&nets).any(|device| device["id"] == body["id"]);
                disks.retain(|disk| disk["id"] != body["id"]);
                nets.retain(|net| net["id"] != body["id"]);
                if is_present && self.guest.keeps_devices() {
                    self.kept_devices.push(body["id"].clone());
                } else if is_present {
                    self.guest.unplug(&body["id"]);
                }
            }
            "vm.resize-disk" => {
                let path =
                    disks.iter().find(|disk| disk["id"] == body["id"]).and_then(|disk| disk["path"].as_str());
                let mut file = OpenOptions::new().write(true).open(path.context("no such disk")?)?;
                let bytes = body["desired_size"].as_u64().context("no size")?;
                if file.metadata()?.is_file() {
                    file.set_len(bytes)?;
                } else {
                    ensure!(file.seek(SeekFrom::End(0))? == bytes, "the block device has another size");
                }
            }
            _ if body["desired_vcpus"].is_null() => {
                self.config["memory"]["size"] = body["desired_ram"].clone()
            }
            _ => self.config["cpus"]["boot_vcpus"] = body["desired_vcpus"].clone(),
        }
        (self.config["disks"], self.config["net"]) = (json!(disks), json!(nets));
        Ok(())
    }
}
