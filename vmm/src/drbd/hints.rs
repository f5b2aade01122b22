//! Reports changes of DRBD's state. Polling `/proc/drbd` needs no child process, and works before the module is loaded.

use std::time::Duration;

use tokio::sync::watch;

use super::proc_drbd::{self, State};

const PERIOD: Duration = Duration::from_millis(200);

pub fn watch() -> watch::Receiver<()> {
    let (sender, receiver) = watch::channel(());
    let mut known = states();
    std::thread::spawn(move || {
        while !sender.is_closed() {
            std::thread::sleep(PERIOD);
            let present = states();
            if present != known {
                known = present;
                sender.send_replace(());
            }
        }
    });
    receiver
}

fn states() -> Vec<(u32, State)> {
    proc_drbd::read().unwrap_or_default().into_iter().map(|(number, minor)| (number, minor.state)).collect()
}
