//! A network namespace whose only way out is a slow relay, which cuts its connections again and again.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use nix::sched::{CloneFlags, unshare};

const BYTES_PER_S: u64 = 200_000;
/// A connection is cut after it has carried this much in one direction.
const CUT_AFTER_BYTES: usize = 500_000;

#[derive(Default)]
pub struct SlowLink {
    pub is_down: AtomicBool,
    pub cuts: AtomicUsize,
    pub bytes: AtomicUsize,
}

impl SlowLink {
    /// Within the namespace, the relay listens at `addresses`, and leads to the same ones outside.
    pub fn start(addresses: &[String]) -> io::Result<(Arc<Self>, File)> {
        let inside = || -> io::Result<_> {
            unshare(CloneFlags::CLONE_NEWNET)?;
            Command::new("ip").args(["link", "set", "lo", "up"]).status()?;
            let listeners: io::Result<Vec<_>> = addresses.iter().map(TcpListener::bind).collect();
            Ok((listeners?, File::open("/proc/thread-self/ns/net")?))
        };
        let (listeners, namespace) = std::thread::scope(|scope| scope.spawn(inside).join().unwrap())?;
        let link = Arc::<Self>::default();
        for (listener, address) in listeners.into_iter().zip(addresses.to_vec()) {
            let link = link.clone();
            std::thread::spawn(move || {
                for near in listener.incoming().flatten() {
                    let Ok(far) = TcpStream::connect(&address) else { continue };
                    for (from, to) in [(&near, &far), (&far, &near)] {
                        let (link, from, to) =
                            (link.clone(), from.try_clone().unwrap(), to.try_clone().unwrap());
                        std::thread::spawn(move || link.relay(from, to));
                    }
                }
            });
        }
        Ok((link, namespace))
    }

    fn relay(&self, mut from: TcpStream, mut to: TcpStream) {
        let (mut buffer, mut carried) = ([0; 16_384], 0);
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            std::thread::sleep(Duration::from_micros(count as u64 * 1_000_000 / BYTES_PER_S));
            carried += count;
            self.cuts.fetch_add(usize::from(carried > CUT_AFTER_BYTES), SeqCst);
            if carried > CUT_AFTER_BYTES
                || self.is_down.load(SeqCst)
                || to.write_all(&buffer[..count]).is_err()
            {
                break;
            }
            self.bytes.fetch_add(count, SeqCst);
        }
        drop([from, to].map(|end| end.shutdown(Shutdown::Both)));
    }
}
