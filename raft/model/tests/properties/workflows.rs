//! Generated commands about site restores, lost VMs, downloads and workflows.

use holm_model::command::*;
use holm_model::download::{DownloadEnd, DownloadJob, DownloadResult};
use holm_model::secret::{Digest, Secret};
use holm_model::workflow::{Adoption, Ending};
use holm_model::{Command, NodeId, OperationId, Revision, State};
use uuid::Uuid;

use crate::steps::{image_id, vm_id};

pub fn site_restore(variant: u8, state: &State) -> Command {
    let change = match (state.vault.running_site_restore(), variant) {
        (_, 0..4) => {
            let accept = BackupChange::AcceptLoss { vm: vm_id(variant), expected: None };
            return Command::ChangeBackups(Box::new(accept));
        }
        (Some(site), 4) => SiteRestoreChange::Cancel { id: site.id, expected: None },
        (Some(site), 5 | 6) => {
            SiteRestoreChange::Advance { id: site.id, seen: site.revision, step: SiteRestoreStep::Finish }
        }
        _ => SiteRestoreChange::Begin { repository: None, off: variant == 7 },
    };
    Command::ChangeBackups(Box::new(BackupChange::RestoreSite(change)))
}

pub fn download(variant: u8, state: &State, n: u64) -> Command {
    let node = NodeId(n % 2 + 1);
    let Some(latest) = state.downloads.get_max().map(|(_, it)| it).filter(|_| variant < 5) else {
        let job = DownloadJob {
            request: Digest([0; 32]),
            image: image_id(1),
            image_name: "i1".into(),
            source: "debian:13".into(),
            content: Digest([variant % 2; 32]),
            vm_name: (variant == 7).then(|| "web".to_owned()),
            order: Some(Secret::new(vec![1])),
        };
        let change = DownloadChange::Begin(node, Box::new(job));
        return Command::ChangeDownload(ChangeDownload {
            id: OperationId(Uuid::from_u128(n.into())),
            change,
        });
    };
    let change = match variant {
        0 => DownloadChange::TakeOver(node),
        1 => DownloadChange::Commit(node),
        2 => DownloadChange::End(node, Box::new(DownloadEnd::new(DownloadResult::Succeeded, String::new()))),
        3 => DownloadChange::Cancel(None),
        _ => DownloadChange::Dismiss,
    };
    Command::ChangeDownload(ChangeDownload { id: latest.id, change })
}

pub fn workflow(variant: u8, state: &State, n: u64) -> Command {
    let (began, seen) =
        state.workflows.all().next().map_or((Revision(0), Revision(0)), |it| (it.began, it.revision));
    if n.is_multiple_of(3) {
        return Command::ChangeAdoption(match variant {
            0 => AdoptionChange::Confirm(began),
            1 => AdoptionChange::Cancel(began),
            2 => AdoptionChange::End { began, ending: Ending::Succeeded, vms: Vec::new() },
            _ => AdoptionChange::Begin(Box::new(Adoption { old: NodeId(n % 2 + 1), ..Adoption::default() })),
        });
    }
    Command::ChangeWorkflow(match variant {
        0..3 => WorkflowChange::ReturnVm { began, vm: vm_id(variant) },
        3 => WorkflowChange::FinishDrain { began, seen },
        4 => WorkflowChange::CancelMigrations(began),
        _ => WorkflowChange::BeginReturn(NodeId(n % 2 + 1)),
    })
}
