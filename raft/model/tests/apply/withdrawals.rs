//! The end of an image's sharing on a top, and in its cells.

use holm_model::cell::{AsOf, CellSummary, Withdrawal};
use holm_model::command::*;
use holm_model::image::{ImageKind, SHARED};
use holm_model::*;
use uuid::Uuid;

use crate::fleet::{cell, top};
use crate::members::tell;
use crate::top_link;

fn id(number: u128) -> ImageId {
    ImageId(Uuid::from_u128(number))
}

/// All of these kernels have the same bytes.
fn import(state: &mut State, number: u128) {
    let image = CreateImage {
        id: id(number),
        name: format!("kernel{number}"),
        kind: ImageKind::Kernel,
        size_bytes: 1,
        sha256: "a".repeat(64),
        holder: NodeId(1),
        properties: Default::default(),
        disk: None,
    };
    tell(state, Command::CreateImage(image)).unwrap();
}

fn share(state: &mut State, number: u128, is_shared: bool) {
    let properties = [(SHARED.to_owned(), Some(is_shared.to_string()))].into();
    tell(state, Command::UpdateImage(UpdateImage { id: id(number), name: None, properties, expected: None }))
        .unwrap();
}

fn report_version(state: &mut State, version: u32) {
    let report = ReportCell {
        leadership: state.leadership.as_ref().unwrap().revision,
        cell: cell(1),
        up: true,
        summary: Some(CellSummary { version: Some(version), ..Default::default() }),
        known: Revision(1),
        vms: Vec::new(),
        gone: Vec::new(),
        common: Some(state.common_as_of()),
    };
    tell(state, Command::ReportCell(report)).unwrap();
}

#[test]
fn cell_gets_a_withdrawal_after_its_upgrade_even_if_the_image_is_gone() {
    let mut state = top();
    import(&mut state, 1);
    share(&mut state, 1, false);
    tell(&mut state, Command::DeleteImage(DeleteImage { id: id(1), expected: None })).unwrap();
    report_version(&mut state, 10);
    assert_eq!(state.withdrawals_for_cell(cell(1)).count(), 0);
    report_version(&mut state, 11);
    assert_eq!(state.withdrawals_for_cell(cell(1)).count(), 1);
    assert!(state.cells.cells[&cell(1)].common < state.common_as_of());
}

#[test]
fn file_is_withdrawn_only_while_none_of_its_images_is_shared() {
    let mut state = top();
    import(&mut state, 1);
    import(&mut state, 2);
    for (number, is_shared, withdrawals) in [(1, false, 0), (2, false, 1), (1, true, 0)] {
        share(&mut state, number, is_shared);
        assert_eq!(state.cells.withdrawals.len(), withdrawals);
    }
}

#[test]
fn deletion_of_the_shared_twin_withdraws_the_file_and_a_new_import_shares_it() {
    let mut state = top();
    import(&mut state, 1);
    import(&mut state, 2);
    share(&mut state, 1, false);
    tell(&mut state, Command::DeleteImage(DeleteImage { id: id(2), expected: None })).unwrap();
    assert_eq!(state.cells.withdrawals.len(), 1);
    import(&mut state, 3);
    assert_eq!(state.cells.withdrawals.len(), 0);
}

#[test]
fn only_cell_learns_of_a_withdrawal_when_it_joins_again() {
    let mut state = top();
    import(&mut state, 1);
    share(&mut state, 1, false);
    for cell in (1..=3).map(cell) {
        tell(&mut state, Command::RemoveCell(RemoveCell { cell, confirm_cell_gone: true, expected: None }))
            .unwrap();
    }
    assert_eq!(snapshot::decode(&snapshot::encode(&state)).unwrap(), state);
    let (token, secret) = (JoinTokenId(Uuid::from_u128(10)), secret::Digest([8; 32]));
    let create =
        CreateJoinToken { id: token, secret, ttl_ms: 1 << 20, uses: 1, replaces: None, for_cells: true };
    tell(&mut state, Command::CreateJoinToken(create)).unwrap();
    tell(&mut state, Command::AddCell(AddCell { token, cell: cell(1), name: "shop1".into(), secret }))
        .unwrap();
    assert_eq!(state.cells.withdrawals.len(), 1);
}

#[test]
fn cell_applies_each_withdrawal_once() {
    let mut state = top_link::cell();
    import(&mut state, 1);
    for (as_of, project, withdrawn_at, is_shared) in
        [(1, "shop", 1, true), (2, "default", 2, false), (3, "default", 2, true), (4, "default", 4, false)]
    {
        share(&mut state, 1, true);
        let withdrawal =
            Withdrawal { project: project.into(), sha256: "a".repeat(64), revision: Revision(withdrawn_at) };
        let copy = CopyCommon {
            top: state.top.as_ref().unwrap().id,
            as_of: AsOf { generation: 1, revision: Revision(as_of) },
            projects: Vec::new(),
            flavors: Vec::new(),
            keypairs: Vec::new(),
            access_tokens: Vec::new(),
            lent: Default::default(),
            withdrawals: [withdrawal].into(),
        };
        tell(&mut state, Command::CopyCommon(copy)).unwrap();
        assert_eq!(state.images[&id(1)].is_shared(), is_shared, "{as_of}");
    }
}
