//! The screen of a simulated VM. Threads of the daemon serve the real devices on sockets in the VM's directory, so a test can act
//! as the VMM. After a restart of the daemon, the first use starts them again.

use std::collections::hash_map::Entry;
use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use holm_model::VmId;
use holm_screen::process::{Control, Resources};

use super::Simulated;
use crate::hypervisor::{Cd, Error, ScreenStatus};
use crate::screen;
use crate::vm_dir::SimulatedRecord;
use crate::vm_files::io_error;

const WIDTH: u16 = 640;
const HEIGHT: u16 = 480;
/// The size of one character of [`LABEL`], in pixels.
const DOT: usize = 12;
const LABEL: [&str; 5] = [
    "### ### #   # # # #    #  ### ### ## ",
    "#    #  ## ## # # #   # #  #  #   # #",
    "###  #  # # # # # #   ###  #  ##  # #",
    "  #  #  #   # # # #   # #  #  #   # #",
    "### ### #   # ### ### # #  #  ### ## ",
];
const BACKGROUND_BGRX: [u8; 4] = [0x50, 0x30, 0x20, 0];
const TEXT_BGRX: [u8; 4] = [0xff, 0xff, 0xff, 0];

/// Dropping it ends the threads.
pub struct Screen {
    control: Control,
    _resources: Resources,
}

impl Screen {
    fn start(dir: &Path, cds: &[Option<Cd>]) -> io::Result<Self> {
        let resources = Resources::new(&[], |name| screen::bind(dir, name))?;
        resources.show(WIDTH, HEIGHT, &picture())?;
        let mut screen = Self { control: resources.serve_in_threads()?, _resources: resources };
        for (drive, cd) in cds.iter().enumerate() {
            // An image can be deleted after its ejection, which the agent is about to repeat here.
            screen.load(drive, cd.as_ref().filter(|cd| !cd.is_ejected_by_guest && cd.path.exists()))?;
        }
        Ok(screen)
    }

    fn load(&mut self, drive: usize, cd: Option<&Cd>) -> io::Result<u64> {
        let Some(cd) = cd else { return self.control.eject(drive) };
        let (file, size_bytes) = screen::open_iso(&cd.path)?;
        self.control.insert(drive, file.as_fd(), size_bytes)
    }
}

impl Simulated {
    /// Starts the run's screen if necessary, changes a CD, and records the state of the drives. `None` if there is no screen.
    pub(super) fn update_screen(
        &self,
        vm: VmId,
        change: Option<(usize, Option<Cd>)>,
    ) -> Result<Option<ScreenStatus>, Error> {
        let _changing = self.changing();
        let Some(run) = self.running_while_changing(vm)? else { return Ok(None) };
        let Some(mut cds) = run.cds.clone() else { return Ok(None) };
        let dir = self.dir(vm);
        let failed = || io_error("cannot serve the screen in", dir.path());
        let mut screens = self.shared.screens.lock();
        let screen = match screens.entry(vm) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Screen::start(dir.path(), &cds).map_err(failed())?),
        };
        let request = match change {
            Some((drive, cd)) => {
                cds[drive] = cd;
                screen.load(drive, cds[drive].as_ref())
            }
            None => screen.control.ping(),
        };
        let status =
            request.and_then(|number| screen.control.wait(number, screen::PATIENCE)).map_err(failed())?;
        for (cd, has_cd) in cds.iter_mut().zip(status.has_cd) {
            if let Some(cd) = cd {
                cd.is_ejected_by_guest = !has_cd;
            }
        }
        if run.cds.as_ref() != Some(&cds) {
            self.record(vm, &SimulatedRecord { cds: Some(cds.clone()), ..run })?;
        }
        Ok(Some(ScreenStatus { has_usb_driver: status.has_driver, cds, ..ScreenStatus::default() }))
    }

    /// Like [`update_screen`](Self::update_screen), but requires a screen. Returns the directory of its sockets.
    pub(super) fn use_screen(&self, vm: VmId, change: Option<(usize, Option<Cd>)>) -> Result<PathBuf, Error> {
        let dir = self.dir(vm).path().to_owned();
        match self.update_screen(vm, change)? {
            Some(_) => Ok(dir),
            None if self.running(vm)?.is_some() => Err(screen::not_enabled()),
            None if dir.exists() => Err(screen::not_running()),
            None => Err(Error::NotHere),
        }
    }
}

fn picture() -> Vec<u8> {
    let (width, height) = (usize::from(WIDTH), usize::from(HEIGHT));
    let (left, top) = ((width - LABEL[0].len() * DOT) / 2, (height - LABEL.len() * DOT) / 2);
    let (mut pixels, dot) = (BACKGROUND_BGRX.repeat(width * height), TEXT_BGRX.repeat(DOT));
    for y in 0..LABEL.len() * DOT {
        for (column, _) in LABEL[y / DOT].match_indices('#') {
            let at = ((top + y) * width + left + column * DOT) * TEXT_BGRX.len();
            pixels[at..at + dot.len()].copy_from_slice(&dot);
        }
    }
    pixels
}
