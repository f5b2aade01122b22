//! The screen and the CDs of `db`, compared with the run that its node reports.

use holm_model::actions::{self, VmAction};
use holm_model::command::*;
use holm_model::screen::{self, CdResult, Drive, ScreenDevices, ScreenRun};
use holm_model::vm::WantPower;
use holm_model::{ImageId, Reason, ResourceClass, image_holders, migration};
use uuid::Uuid;

use super::site::*;

const TOOLS: ImageId = ImageId(Uuid::from_u128(21));

pub fn switch(is_on: bool) -> Command {
    Command::SetVmPolicies(SetVmPolicies { vm: DB, has_screen: Some(is_on), ..SetVmPolicies::default() })
}

pub fn set_cd(drive: Drive, image: Option<ImageId>) -> Command {
    Command::SetCd(SetCd { vm: DB, drive, image, expected: None })
}

fn report(site: &Site, devices: ScreenDevices) -> Command {
    let (epoch, run) = (site.vm().claim.as_ref().unwrap().epoch, site.vm().power.run);
    Command::ReportScreen(ReportScreen { vm: DB, found: ScreenRun { epoch, run, devices } })
}

/// The node's response to the latest changes of both drives.
fn response(site: &Site, failure: Option<&str>) -> Command {
    let result =
        |drive| Some(CdResult { change: site.vm().cd_change(drive), failure: failure.map(str::to_owned) });
    report(site, ScreenDevices::Present { drives: Drive::ALL.map(result) })
}

fn with_screen(iso: Option<ImageId>) -> Site {
    let mut site = Site::empty();
    site.done(Command::CreateImage(CreateImage {
        id: TOOLS,
        name: "tools".into(),
        kind: holm_model::image::ImageKind::RawDisk,
        size_bytes: 4096,
        sha256: "b".repeat(64),
        holder: C,
        properties: [].into(),
        disk: None,
    }));
    let guest = NewGuest { iso, ..NewGuest::default() };
    site.settle_after(Command::CreateVm(CreateVm { has_screen: true, guest, ..new_vm(true) }));
    site.done(response(&site, None));
    site
}

fn live_refusal(site: &Site) -> Option<String> {
    migration::check_source(&site.state, site.vm(), false).err().map(|it| code(&it))
}

#[test]
fn live_migration_depends_on_the_run_and_not_on_the_setting() {
    let mut site = Site::protected();
    site.done(switch(true));
    assert_eq!(live_refusal(&site).as_deref(), Some("live_migration_with_screen"), "the run is unknown");
    site.done(report(&site, ScreenDevices::Off));
    assert_eq!(live_refusal(&site), None);
    assert_eq!(code(&screen::absence(site.vm()).unwrap()), "screen_at_next_start");

    let mut site = with_screen(None);
    site.done(switch(false));
    assert_eq!(live_refusal(&site).as_deref(), Some("live_migration_with_screen"));
    site.settle_after(power(WantPower::Off));
    site.settle_after(power(WantPower::On));
    site.done(report(&site, ScreenDevices::Off));
    assert_eq!((live_refusal(&site), &site.vm().screen), (None, &None));
}

#[test]
fn claim_follows_the_setting() {
    let mut site = with_screen(None);
    for (is_on, memory_mib) in [(true, 296), (false, 272), (false, 272), (true, 296)] {
        site.done(switch(is_on));
        assert_eq!(site.state.nodes[&A].allocated.get(&ResourceClass::MemoryMb), memory_mib);
    }
}

#[test]
fn only_a_response_to_the_latest_change_confirms_it() {
    let mut site = with_screen(None);
    let result =
        |site: &Site| screen::cd_result(site.vm(), Drive::Second).map(|it| it.map_err(|why| code(&why)));
    site.done(set_cd(Drive::Second, Some(TOOLS)));
    let late = response(&site, None);
    site.done(set_cd(Drive::Second, Some(TOOLS)));
    site.done(late);
    assert_eq!(result(&site), None);
    site.done(response(&site, Some("no holder")));
    assert_eq!(result(&site), Some(Err("cd_change_failed".into())));
    site.done(response(&site, None));
    assert_eq!((result(&site), site.vm().power.run), (Some(Ok(())), 1));
    assert!(image_holders::in_use(&site.state).contains(&TOOLS));
}

#[test]
fn vm_fails_over_with_its_cd_and_names_a_missing_screen() {
    let mut site = with_screen(None);
    site.done(set_cd(Drive::First, Some(TOOLS)));
    let late = response(&site, None);
    site.fence(A);
    site.settle();
    assert_eq!((site.node(), site.vm().iso, screen::devices(site.vm())), (Some(B), Some(TOOLS), None));
    assert_eq!(site.send(late), Err(Reason::StaleReport));
    site.done(report(&site, ScreenDevices::Missing { reason: "no ROM".into() }));
    assert_eq!(code(&screen::absence(site.vm()).unwrap()), "vm_runs_without_screen");
    assert_eq!(site.refusal(set_cd(Drive::First, None)), "run_has_no_drives");
}

#[test]
fn vm_without_a_screen_keeps_only_its_installer() {
    let mut site = with_screen(Some(TOOLS));
    site.done(set_cd(Drive::Second, Some(TOOLS)));
    assert_eq!(actions::check(&site.state, VmAction::Migrate, site.vm()), Ok(()));
    assert_eq!(site.refusal(switch(false)), "vm_has_cd");
    site.done(set_cd(Drive::Second, None));
    assert_eq!(site.refusal(set_cd(Drive::Second, None)), "drive_is_empty");
    site.done(switch(false));
    assert!(screen::has_iso_disk(site.vm()));
    assert_eq!(site.refusal(set_cd(Drive::First, Some(TOOLS))), "vm_has_no_screen");
}

#[test]
fn failover_claims_the_memory_of_the_screen_when_the_node_reports_it() {
    for (is_on, memory_mib) in [(true, 296), (false, 272)] {
        let held_mib = |site: &Site| site.state.nodes[&B].allocated.get(&ResourceClass::MemoryMb);
        let mut site = with_screen(None);
        site.fence(A);
        site.settle();
        site.done(switch(is_on));
        assert_eq!(held_mib(&site), 272);
        site.done(response(&site, None));
        assert_eq!(held_mib(&site), memory_mib);
    }
}

#[test]
fn ejection_from_a_vm_without_a_screen_delays_no_live_migration() {
    let mut site = with_screen(Some(TOOLS));
    site.settle_after(power(WantPower::Off));
    site.done(switch(false));
    site.done(set_cd(Drive::First, None));
    site.settle_after(power(WantPower::On));
    assert_eq!(live_refusal(&site), None);
}
