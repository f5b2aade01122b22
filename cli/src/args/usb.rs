//! `holm usb …` as typed.

use clap::{Args, Subcommand};

use super::delete::Delete;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List the USB devices on every node, and the named devices that no node has.
    List,
    /// Name a device, and give it to the project. Then assign it with `holm vm set VM --usb NAME`.
    ///
    /// A device matches if it meets all the criteria that you give. An id also matches an equal device on another node. A port
    /// alone distinguishes equal devices, and follows a device that changes its id.
    Create(Create),
    /// Show a named device.
    Show(Target),
    /// Delete the names of devices that no VM has.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name of the device.
    pub device: String,
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("criteria").args(["usb_id", "serial", "ports"]).required(true).multiple(true))]
pub struct Create {
    /// The name, which is unique in the cluster. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The ids of the vendor and the product, for example `04b8:0e15`.
    #[arg(long = "id", value_name = "VENDOR:PRODUCT")]
    pub usb_id: Option<String>,
    /// The serial number.
    #[arg(long, value_name = "TEXT")]
    pub serial: Option<String>,
    /// The port, as `holm usb list` shows it. With NODE=, it applies only to that node. Can be repeated.
    #[arg(long = "port", value_name = "[NODE=]PORT")]
    pub ports: Vec<String>,
    /// Do not report a problem while the device is unplugged.
    #[arg(long)]
    pub optional: bool,
    /// Replace all settings of a device with this name. It stays assigned to its VM.
    #[arg(long)]
    pub replace: bool,
}
