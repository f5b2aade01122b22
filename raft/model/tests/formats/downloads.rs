//! The command and the record of image downloads.

use holm_model::command::{ChangeDownload, DownloadChange};
use holm_model::download::{Download, DownloadEnd, DownloadJob, DownloadResult};
use holm_model::secret::{Digest, Secret};
use holm_model::{Command, Entry, ImageId, NodeId, OperationId, Revision, State, Timestamp};

use super::{cells, committed, entry, uuid, vm};

fn job() -> DownloadJob {
    DownloadJob {
        request: Digest([1; 32]),
        image: ImageId(uuid(8)),
        image_name: "debian-13".into(),
        source: "debian:13".into(),
        content: Digest([2; 32]),
        vm_name: Some("web".into()),
        order: Some(Secret::new(vec![3])),
    }
}

fn end(result: DownloadResult) -> DownloadEnd {
    DownloadEnd { result, cause: "why".into(), size_bytes: 4, warnings: vec!["odd".into()], vms: vec![vm()] }
}

fn command(change: DownloadChange) -> Command {
    Command::ChangeDownload(ChangeDownload { id: OperationId(uuid(9)), change })
}

pub fn commands() -> Vec<Command> {
    vec![command(DownloadChange::Begin(NodeId(1), Box::new(job())))]
}

#[test]
fn changes_are_read_and_written_unchanged() {
    for (name, change) in [
        ("take-over", DownloadChange::TakeOver(NodeId(2))),
        ("commit", DownloadChange::Commit(NodeId(2))),
        ("end", DownloadChange::End(NodeId(2), Box::new(end(DownloadResult::Succeeded)))),
        ("cancel", DownloadChange::Cancel(Some(Revision(3)))),
        ("dismiss", DownloadChange::Dismiss),
    ] {
        let entry = entry(command(change));
        let committed = committed(&format!("entry-ChangeDownload-{name}.mp"), &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn records_are_read_and_written_unchanged() {
    use DownloadResult::{Cancelled, ClusterRecovered, ImportFailed, SourceUnavailable, VmRefused};
    let mut state = State::default();
    for (number, result) in
        (1..).zip([SourceUnavailable, ImportFailed, VmRefused, Cancelled, ClusterRecovered])
    {
        let download = Download {
            id: OperationId(uuid(9)),
            project: "default".into(),
            actor: "admin".into(),
            job: job(),
            node: NodeId(1),
            is_committing: true,
            is_dismissed: true,
            end: Some(end(result)),
            started_at: Timestamp(4),
            ended_at: Some(Timestamp(5)),
            began: Revision(6),
            revision: Revision(7),
        };
        state.downloads.insert(number, download);
    }
    cells::check("snapshot-downloads.mp", &state);
}
