//! `holmd watchdog`: feeds the hardware watchdog.

pub(super) mod enable;
pub(super) mod refusal;

use anyhow::Result;
use holm_node_base::config::Config;
use holm_node_base::diagnostics::log::{FLUSH_TIMEOUT, Log};
use holm_vmm::watchdog;

use crate::cli::Watchdog;

/// Runs the watchdog. Single-threaded except for its log, so that it waits for nothing but the next check.
pub fn run(args: Watchdog) -> Result<()> {
    // Use the directory in which the shims of this very node report: any other would always look well.
    let run_dir = match args.run_dir {
        Some(run_dir) => run_dir,
        None => Config::read(&args.data_dir)?.run_dir,
    };
    if args.enable {
        return enable::run(&run_dir);
    }
    let settings = watchdog::Settings { device: args.device, run_dir, timeout_s: args.timeout };
    // Start the log with its first line: its thread must inherit the signals that are blocked by then.
    let mut log = None;
    let ended = watchdog::run(&settings, |line| {
        let log = log.get_or_insert_with(|| {
            let log = Log::default();
            // Without this thread nothing is logged, which is no reason to let the host be reset.
            let _ = log.start(std::io::stderr());
            log
        });
        log.write_line(&format!("holmd: {line}"));
    });
    if let Some(log) = log {
        log.flush(FLUSH_TIMEOUT);
    }
    Ok(ended?)
}
