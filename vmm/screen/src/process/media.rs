//! The images in the CD drives. They are read and closed outside the devices' lock, so a hanging disk stalls only its drive.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use super::devices::Devices;

/// Inserts an image with its size, or empties the drive.
pub fn change(devices: &Devices, drive: usize, image: Option<(File, u64)>) {
    let previous = devices.with(|state, now| {
        match image {
            Some((_, size_bytes)) => state.controller.drive(drive).insert(size_bytes),
            None => state.controller.drive(drive).eject(),
        }
        state.run(now);
        std::mem::replace(&mut state.images[drive], image.map(|(file, _)| Arc::new(file)))
    });
    drop(previous);
}

pub fn serve(devices: &Devices, drive: usize) -> io::Result<()> {
    loop {
        devices.readers[drive].sleep(Vec::new(), None)?;
        devices.check_running()?;
        let (wanted, image) = devices
            .with(|state, _| (state.controller.drive(drive).wanted_read(), state.images[drive].clone()));
        let Some(read) = wanted else { continue };
        let mut data = vec![0; read.len];
        // The drive reports a failure to the guest.
        let is_read = image.is_some_and(|image| image.read_exact_at(&mut data, read.offset).is_ok());
        devices.with(|state, now| {
            state.boot_prompt.observe(&data, now);
            state.controller.drive(drive).complete_read(read.id, is_read.then_some(data));
            state.run(now);
        });
    }
}
