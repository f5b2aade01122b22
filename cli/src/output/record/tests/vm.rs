//! The output for VMs.

use super::*;

#[test]
fn vms_are_printed_in_all_formats() {
    insta::assert_snapshot!(all_formats(&[active(), building(), unreachable_and_simulated(), failed()]));
}

#[test]
fn details_of_vms_in_trouble_say_why() {
    let output = Output { format: Format::Table, now: NOW, width: None };
    let texts = [building(), unreachable_and_simulated(), failed()].map(|vm| output.render_one(&vm));
    insta::assert_snapshot!(texts.join("\n"));
}

#[test]
fn vm_of_an_unreachable_cell_names_the_cell_and_what_its_move_changed() {
    let vm = holm_api::Vm {
        cell: Some("berlin".into()),
        cell_up: Some(false),
        node_up: Some(false),
        move_changes: vec!["published port 8080:80 is closed".into()],
        ..active()
    };
    let detail = vm.detail(Output::new(Format::Table).now);
    assert!(detail.contains("its cell berlin is disconnected, so this is the last known status"), "{detail}");
    assert!(detail.contains("Changed by move:  published port 8080:80 is closed"), "{detail}");
}

#[test]
fn details_of_recovering_vms_show_their_progress() {
    let output = Output { format: Format::Table, now: NOW, width: None };
    let texts = [failing_over(), leaving(), restarting()].map(|vm| output.render_one(&vm));
    insta::assert_snapshot!(texts.join("\n"));
}
