//! `holm vm top`

use std::time::Duration;

use holm_api::usage::SAMPLE_PERIOD_S;
use holm_api::{Usage, VmListQuery, VmUsage};

use crate::args::Format;
use crate::args::usage::{Sort, Top};
use crate::commands::{Context, usage};
use crate::error::Error;
use crate::output::{Output, print, stdout_is_terminal, terminal_size};

const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

pub async fn run(cx: &Context, typed: &Top) -> Result<(), Error> {
    let vms = read(cx, typed).await?;
    if typed.once || cx.output.format != Format::Table || !stdout_is_terminal() {
        return cx.output.list(&vms);
    }
    tokio::select! {
        biased;
        // Ctrl-C is the normal end.
        _ = tokio::signal::ctrl_c() => Ok(()),
        outcome = refresh(cx, typed, &vms) => outcome,
    }
}

async fn refresh(cx: &Context, typed: &Top, first: &[VmUsage]) -> Result<(), Error> {
    let mut text = screen(first);
    loop {
        print(&format!("{CLEAR_SCREEN}{text}"))?;
        tokio::time::sleep(Duration::from_secs(SAMPLE_PERIOD_S)).await;
        text = match read(cx, typed).await {
            Ok(vms) => screen(&vms),
            Err(Error::Unreachable { detail, .. }) => format!("{detail}. Trying again\n"),
            Err(error) => return Err(error),
        };
    }
}

async fn read(cx: &Context, typed: &Top) -> Result<Vec<VmUsage>, Error> {
    let query =
        VmListQuery { node: typed.node.clone(), all_projects: typed.all_projects, ..VmListQuery::default() };
    let mut vms: Vec<VmUsage> = cx.client.list("/v1/usage/vms", &query).await.map_err(usage::explain)?;
    cx.qualify_names(typed.all_projects, &mut vms, |vm| (&vm.project, &mut vm.name));
    vms.sort_by(|a, b| {
        figure(&b.usage, typed.sort).cmp(&figure(&a.usage, typed.sort)).then(a.name.cmp(&b.name))
    });
    Ok(vms)
}

/// The figure to sort by. VMs without one come last.
fn figure(usage: &Usage, sort: Sort) -> Option<u64> {
    match sort {
        Sort::Cpu => usage.cpu_cores.map(|cores| (cores * 1000.0).round() as u64),
        Sort::Wait => usage.cpu_wait_percent.map(|percent| (percent * 10.0).round() as u64),
        Sort::Memory => usage.memory_bytes,
        Sort::Disk => usage.disk_used_bytes,
        Sort::Io => Some(usage.disk_read_bytes_per_s? + usage.disk_write_bytes_per_s?),
        Sort::Network => Some(usage.network_receive_bytes_per_s? + usage.network_transmit_bytes_per_s?),
        Sort::Name => None,
    }
}

/// The table, without the rows that do not fit the terminal. Its footer still covers all VMs.
fn screen(vms: &[VmUsage]) -> String {
    let height = terminal_size(libc::STDOUT_FILENO).map_or(usize::MAX, |(_, rows)| rows);
    cut(&Output::new(Format::Table).render_list(vms), height)
}

fn cut(text: &str, height: usize) -> String {
    let mut lines: Vec<&str> = text.lines().collect();
    // The cursor needs one line, and the note another.
    if lines.len() < height || height < 5 {
        return text.to_owned();
    }
    let table_end = lines.iter().position(|line| line.is_empty()).unwrap_or(lines.len());
    let kept = table_end.saturating_sub(lines.len() + 2 - height).max(2).min(table_end);
    lines.splice(kept..table_end, ["more VMs follow. Use --once to list all of them"]);
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_terminal_keeps_the_header_and_the_footer() {
        let text = "NAME\na\nb\nc\nd\ne\n\nnode is down\n";
        assert_eq!(cut(text, 9), text);
        assert_eq!(
            cut(text, 7),
            "NAME\na\nb\nmore VMs follow. Use --once to list all of them\n\nnode is down\n"
        );
    }
}
