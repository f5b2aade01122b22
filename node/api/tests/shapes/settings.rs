//! The comparison of VM settings.

use holm_api::settings::*;
use holm_api::{CreateVm, VmBackup};

fn of_request(request: &CreateVm) -> Settings {
    Settings::of_backup(&VmBackup { vm: request.clone(), ..crate::backup::record() })
}

fn missing(before: &CreateVm, after: &CreateVm) -> Vec<String> {
    let differences = of_request(before).differences(&of_request(after));
    differences.iter().flat_map(Difference::missing).collect()
}

#[test]
fn lists_are_compared_item_by_item_in_any_order() {
    let publishing = |ports: &[&str]| CreateVm {
        publish: ports.iter().map(ToString::to_string).collect(),
        ..CreateVm::default()
    };
    let both = publishing(&["80:80", "22:22"]);
    assert!(of_request(&both) == of_request(&publishing(&["22:22", "80:80"])));
    assert_eq!(missing(&both, &publishing(&["22:22"])), ["published port 80:80"]);
}

#[test]
fn user_data_is_compared_but_never_shown() {
    let secret = CreateVm { user_data: Some("password: 123".into()), ..CreateVm::default() };
    assert_eq!(missing(&secret, &CreateVm::default()), ["user data"]);
    let record = Settings::of_vm(&crate::fixtures::active());
    let differences = of_request(&secret).differences(&record);
    assert!(differences.iter().all(|difference| difference.setting != Setting::UserData));
}
