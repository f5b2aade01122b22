//! Who may advance a download, and how requests for one image share it.

use holm_model::command::{ChangeDownload, DownloadChange};
use holm_model::download::DownloadJob;
use holm_model::secret::{Digest, Secret};
use holm_model::{Command, ImageId, NodeId, OperationId, Outcome, State};
use uuid::Uuid;

use crate::members::{set_up, tell, three};

fn id(number: u128) -> OperationId {
    OperationId(Uuid::from_u128(number))
}

fn change(state: &mut State, number: u128, change: DownloadChange) -> Result<Outcome, String> {
    tell(state, Command::ChangeDownload(ChangeDownload { id: id(number), change }))
}

fn begin(state: &mut State, number: u128, content: u8, vm: Option<&str>) -> Result<Outcome, String> {
    let job = DownloadJob {
        request: Digest([0; 32]),
        image: ImageId(Uuid::from_u128(number)),
        image_name: "disk".into(),
        source: "debian:13".into(),
        content: Digest([content; 32]),
        vm_name: vm.map(str::to_owned),
        order: Some(Secret::new(vec![1])),
    };
    change(state, number, DownloadChange::Begin(NodeId(3), Box::new(job)))
}

#[test]
fn replaced_node_cannot_commit() {
    let mut state = three();
    begin(&mut state, 1, 1, None).unwrap();
    change(&mut state, 1, DownloadChange::TakeOver(NodeId(1))).unwrap_err();
    tell(&mut state, set_up(3, false)).unwrap();
    change(&mut state, 1, DownloadChange::TakeOver(NodeId(1))).unwrap();
    change(&mut state, 1, DownloadChange::Commit(NodeId(3))).unwrap_err();
    change(&mut state, 1, DownloadChange::Commit(NodeId(1))).unwrap();
}

#[test]
fn cancellation_and_commit_exclude_each_other() {
    let mut state = three();
    begin(&mut state, 1, 1, None).unwrap();
    change(&mut state, 1, DownloadChange::Cancel(None)).unwrap();
    change(&mut state, 1, DownloadChange::Commit(NodeId(3))).unwrap_err();
    assert_eq!(state.download(id(1)).unwrap().job.order, None);
    begin(&mut state, 2, 1, None).unwrap();
    change(&mut state, 2, DownloadChange::Commit(NodeId(3))).unwrap();
    assert!(change(&mut state, 2, DownloadChange::Dismiss).unwrap_err().contains("is being imported"));
}

#[test]
fn requests_for_one_file_share_its_image() {
    let mut state = three();
    begin(&mut state, 1, 1, None).unwrap();
    assert_eq!(begin(&mut state, 2, 1, None), Ok(Outcome::Operation(id(1))));
    begin(&mut state, 3, 2, None).unwrap_err();
    begin(&mut state, 4, 1, Some("web")).unwrap();
    assert_eq!(state.download(id(4)).unwrap().job.image, ImageId(Uuid::from_u128(1)));
    assert!(begin(&mut state, 5, 1, Some("web")).unwrap_err().contains("will be created"));
}

#[test]
fn only_the_latest_downloads_are_kept() {
    let mut state = three();
    for number in 1..=130 {
        begin(&mut state, number, 1, None).unwrap();
        change(&mut state, number, DownloadChange::Dismiss).unwrap();
    }
    assert_eq!((state.downloads.len(), state.download(id(2))), (128, None));
}
