//! Makes one step of an application.

use std::time::Instant;

use holm_api::StopVm;
use holm_api::site::label;
use holm_model::codes;
use holm_model::command::SiteReport;
use holm_model::names::qualified_name;
use holm_model::site::Stage;
use holm_model::vm::WantPower;
use holm_node_ops::sites::step;
use holm_node_ops::vms::power;
use holm_node_ops::{Result, images};
use holm_site_file::{Site, Step, VmStep, Work};
use holm_wording::Worded;

use super::application::start_stopped_vm;
use super::handle::PAUSE;
use super::progress::{Application, BUSY_LIMIT, readiness_of};

impl Application<'_> {
    pub(super) async fn make(&mut self, step: &Step, file: &Site) -> Result<()> {
        let (app, project) = (&self.site.app, &self.site.project);
        match &step.work {
            Work::Vm(VmStep::Create(_)) => {
                self.repeat(step).await?;
                // A later application can prune the VM even if this one ends before its next plan.
                let id = project.find_vm(&app.raft.state().state, step.name())?.id.to_string();
                let declared = file
                    .records
                    .iter()
                    .find(|it| it.record.name() == step.name() && it.record.key() == step.record);
                let owned = declared.map(|it| holm_site_file::just_created(id, &it.record));
                self.report(SiteReport::Own {
                    records: vec![(step.record.clone(), owned)],
                    changing: Vec::new(),
                })
                .await
            }
            Work::Vm(VmStep::UpdateImage(image)) => {
                start_stopped_vm(self.site, self.number).await?;
                self.repeat(step).await?;
                let published = app.raft.state();
                let (vm, image) = (
                    project.find_vm(&published.state, step.name())?.id,
                    images::find_for_vm(&published.state, project.name(), "image", image)?.id,
                );
                self.update(vm, Some(image), readiness_of(file, step.name())).await
            }
            Work::Vm(VmStep::Readdress(_)) => {
                let vm = project.find_vm(&app.raft.state().state, step.name())?.clone();
                if vm.power.want == WantPower::On {
                    self.report(SiteReport::Stopped(Some(vm.id))).await?;
                    Box::pin(power::stop(app, &self.order.intent(project), step.name(), &StopVm::default()))
                        .await?;
                }
                let changed = self.repeat(step).await;
                start_stopped_vm(self.site, self.number).await.and(changed)
            }
            _ => self.repeat(step).await,
        }
    }

    /// Repeats a request while it is refused only because of an unfinished change.
    pub(super) async fn repeat(&mut self, step: &Step) -> Result<()> {
        let (app, project, begin) = (&self.site.app, &self.site.project, Instant::now());
        loop {
            let published = app.raft.state();
            match Box::pin(step::make(app, &self.order.intent(project), &published.state, step)).await {
                Ok(warnings) => {
                    // The verification makes this restart, or reports that it is missing.
                    let name = qualified_name(project.name(), step.name());
                    let restart = [codes::screen_at_next_start(&name), codes::screen_until_next_start(&name)]
                        .into_iter()
                        .chain(
                            published.state.usb_devices.keys().map(|it| codes::usb_at_next_start(it, &name)),
                        );
                    let restart = Vec::from_iter(restart.map(|it| it.worded()));
                    warnings
                        .into_iter()
                        .filter(|warning| !restart.contains(warning))
                        .for_each(|warning| self.note(format!("{}: {warning}", label(&step.record))));
                    return Ok(());
                }
                Err(failure)
                    if step::may_pass(&published.state, project.name(), step, &failure)
                        && begin.elapsed() < BUSY_LIMIT =>
                {
                    self.show(
                        Stage::Applying,
                        format!("waiting to change {}: {}", label(&step.record), failure.detail),
                    )
                    .await?;
                    // The refusal is an entry of the log itself.
                    tokio::time::sleep((begin.elapsed() / 4).clamp(PAUSE / 10, PAUSE * 5)).await;
                }
                Err(failure) => return Err(failure),
            }
        }
    }
}
