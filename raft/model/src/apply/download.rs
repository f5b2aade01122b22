//! Image downloads. Only the node in the record may advance one, and the log decides between a cancellation and the import.

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{ChangeDownload, DownloadChange};
use crate::records::download::{Download, DownloadEnd, DownloadJob, DownloadResult, KEPT_MAX, RUNNING_MAX};
use crate::values::id::{NodeId, OperationId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn change_download(&mut self, c: &ChangeDownload) -> Result<Outcome, Reason> {
        let found = self.state.downloads.iter().find(|(_, it)| it.id == c.id);
        let Some((number, mut download)) = found.map(|(number, it)| (*number, it.clone())) else {
            let DownloadChange::Begin(node, job) = &c.change else {
                return Err(not_found(Kind::Operation, c.id));
            };
            return self.begin_download(c.id, *node, job).map(Outcome::Operation);
        };
        let what = match &c.change {
            DownloadChange::Begin(..) => return Err(invalid("id", codes::id_taken())),
            DownloadChange::Dismiss if !download.is_running() => {
                download.is_dismissed = true;
                "dismissed"
            }
            _ if !download.is_running() => {
                return Err(wrong_state(codes::operation_finished(&c.id, &download.state().as_str())));
            }
            DownloadChange::Dismiss => self.cancel_download(&mut download)?,
            DownloadChange::Cancel(expected) => {
                check_expected(*expected, download.revision)?;
                self.cancel_download(&mut download)?
            }
            DownloadChange::TakeOver(node) if self.state.successor_for(&download) == Some(*node) => {
                download.node = *node;
                "taken-over"
            }
            DownloadChange::Commit(node) if *node == download.node => {
                download.is_committing = true;
                "received"
            }
            DownloadChange::End(node, end) if *node == download.node => {
                let warnings =
                    end.warnings.iter().take(limits::KEYS_MAX).map(|it| limits::clip(it)).collect();
                download.finish(
                    DownloadEnd { cause: limits::clip(&end.cause), warnings, ..(**end).clone() },
                    self.at,
                );
                download.state().as_str()
            }
            DownloadChange::TakeOver(_) | DownloadChange::Commit(_) | DownloadChange::End(..) => {
                return Err(Reason::StaleReport);
            }
        };
        self.put_download(number, download, what);
        Ok(Outcome::Operation(c.id))
    }

    fn begin_download(
        &mut self,
        id: OperationId,
        node: NodeId,
        job: &DownloadJob,
    ) -> Result<OperationId, Reason> {
        let (project, mut job) = (self.actor.project.clone(), job.clone());
        limits::name("name", &job.image_name)?;
        self.check_project(&project)?;
        for other in self.state.downloads_of(&project, &job.image_name) {
            if other.job.content != job.content {
                return Err(Reason::NameTaken { kind: Kind::Image, name: job.image_name.clone() });
            }
            match (&other.job.vm_name, &job.vm_name) {
                (None, None) => return Ok(other.id),
                (Some(taken), Some(name)) if taken == name => {
                    return Err(wrong_state(codes::vm_awaits_download(name, &other.id)));
                }
                _ => job.image = other.job.image,
            }
        }
        if self.state.downloads.values().filter(|it| it.is_running()).count() >= RUNNING_MAX {
            return Err(Reason::Limit { message: codes::too_many_downloads(&RUNNING_MAX) });
        }
        let number = self.state.downloads.get_max().map_or(1, |(last, _)| last + 1);
        self.retire_downloads(&project, &job);
        let download = Download {
            id,
            project,
            actor: self.actor.name.clone(),
            job,
            node,
            is_committing: false,
            is_dismissed: false,
            end: None,
            started_at: self.at,
            ended_at: None,
            began: self.revision,
            revision: self.revision,
        };
        self.put_download(number, download, "started");
        Ok(id)
    }

    /// Dismisses the earlier attempts at `job`, and makes space for one more record.
    fn retire_downloads(&mut self, project: &str, job: &DownloadJob) {
        let before = self.state.downloads.clone();
        let ended = || before.iter().filter(|(_, it)| !it.is_running());
        for (number, it) in ended() {
            if it.project == project && it.job.image_name == job.image_name && it.job.vm_name == job.vm_name {
                self.state.downloads.insert(*number, Download { is_dismissed: true, ..it.clone() });
            }
        }
        if let Some((oldest, _)) =
            ended().min_by_key(|(_, it)| it.revision).filter(|_| before.len() >= KEPT_MAX)
        {
            self.state.downloads.remove(oldest);
        }
    }

    fn cancel_download(&self, download: &mut Download) -> Result<&'static str, Reason> {
        if download.is_committing {
            return Err(wrong_state(codes::download_committing()));
        }
        download.finish(DownloadEnd::new(DownloadResult::Cancelled, self.actor.name.clone()), self.at);
        download.is_dismissed = true;
        Ok("cancelled")
    }

    fn put_download(&mut self, number: u64, download: Download, what: &str) {
        self.event(
            Kind::Image,
            download.job.image,
            &download.job.image_name,
            &format!("download-{what}"),
            "",
        );
        // The image may not exist yet, and the actor may work in another project.
        if let Some(event) = self.events.last_mut() {
            event.project = Some(download.project.clone());
        }
        self.state.downloads.insert(number, Download { revision: self.revision, ..download });
    }

    /// A lost entry may have cancelled a download, or created its VM.
    pub(super) fn end_downloads_after_recovery(&mut self) {
        for (number, mut download) in
            self.state.downloads.clone().into_iter().filter(|(_, it)| it.is_running())
        {
            download.finish(DownloadEnd::new(DownloadResult::ClusterRecovered, String::new()), self.at);
            self.put_download(number, download, "failed");
        }
    }

    /// A later project with this name must not inherit them.
    pub(super) fn forget_downloads_of(&mut self, project: &str) {
        self.state.downloads =
            self.state.downloads.clone().into_iter().filter(|(_, it)| it.project != project).collect();
    }
}
