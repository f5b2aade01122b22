//! The comparison of a site file with a large cluster, and the plan of a rollout to many cells.

mod simulated_cell;

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::Value;

use super::growth;
use super::report::{Measurement, Report, Sample};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::interrupt::wait_for;
use crate::process::capture;

const VMS: usize = 1_000;
const CELLS: [usize; 3] = [125, 250, 500];
const RUNS: usize = 9;
const LIMIT: Duration = Duration::from_secs(300);

/// # Errors
/// When the export of the cluster differs from it.
pub fn diff(cluster: &DevCluster, report: &mut Report) -> anyhow::Result<()> {
    growth::fill(cluster, 0, VMS)?;
    let file = cluster.scratch().join("site.yaml");
    std::fs::write(&file, capture(&mut cluster.holm(&["export"])?)?)?;
    let list = median_ms(|| capture(&mut cluster.holm(&["vm", "list"])?).map(drop))?;
    let diff = median_ms(|| capture(cluster.holm(&["diff", "--exit-code", "-f"])?.arg(&file)).map(drop))?;
    let note = format!("{diff:.0} ms against {list:.0} ms. target: 3");
    report.add([Measurement::number(&format!("{VMS} VMs: diff / list"), "×", diff / list, &note)]);
    Ok(())
}

/// # Errors
/// When a cell gives no plan.
pub fn plan(top: &DevCluster, report: &mut Report) -> anyhow::Result<()> {
    let (file, node) = (top.scratch().join("site.yaml"), top.leader()?);
    let vms: String =
        (0..10).map(|n| format!("  - {{name: 'vm{n}-${{cell}}', image: guest, memory: 64M}}\n")).collect();
    std::fs::write(&file, format!("version: 1\nname: shop\nimages: [guest]\nvms:\n{vms}"))?;
    let own_plan = capture(top.holm(&["diff", "--set", "cell=top", "-o", "json", "-f"])?.arg(&file))?;
    let (client, mut joined, mut times) = (Client::new(&node.endpoint(), LIMIT), 0, Vec::new());
    for cells in CELLS {
        let token =
            capture(&mut top.holm(&["cell", "token", "create", "--uses", &(cells - joined).to_string()])?)?;
        (joined..cells)
            .try_for_each(|number| simulated_cell::start(&node.endpoint(), &token, number, &own_plan))?;
        joined = cells;
        wait_for("the cells", LIMIT, || {
            let list = client.get("/v1/cells?limit=1000")?;
            Ok(list["items"]
                .as_array()
                .context("no list")?
                .iter()
                .all(|cell| cell["up"] == true)
                .then_some(()))
        })?;
        times.push(median_ms(|| {
            let plan = capture(top.holm(&["rollout", "plan", "-o", "json", "-f"])?.arg(&file))?;
            let plan: Value = serde_json::from_str(&plan)?;
            let planned = plan["cells"].as_array().into_iter().flatten().filter(|it| it["plan"].is_object());
            ensure!(planned.count() == cells, "not every cell gave its plan");
            Ok(())
        })?);
    }
    let note = format!("{times:.0?} ms for {CELLS:?} simulated cells. linear: 4");
    report.add([Measurement::number("plan, 500 cells / 125", "×", times[2] / times[0], &note)]);
    Ok(())
}

fn median_ms(work: impl Fn() -> anyhow::Result<()>) -> anyhow::Result<f64> {
    let time = |_| {
        let start = Instant::now();
        work().map(|()| start.elapsed().as_secs_f64() * 1e3)
    };
    Ok(Sample::new((0..RUNS).map(time).collect::<Result<_, _>>()?).context("no runs")?.at(0.5))
}
