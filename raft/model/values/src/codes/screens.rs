//! Codes about screens and CD drives.

codes! {
    vm_has_no_screen(vm);
    screen_not_running(vm);
    screen_starting(vm);
    screen_at_next_start(vm);
    screen_until_next_start(vm);
    vm_runs_without_screen(vm, reason);
    screen_failed(vm, cause);
    screen_without_usb_driver(vm);
    screen_lacks_memory(vm, node, mib);
    node_without_screens(reason);
    screen_unavailable_on(node, reason);
    live_migration_with_screen(vm);
    obstacle_screen();
    move_target_without_screens();
    cd_needs_screen();
    image_not_an_iso(image);
    vm_has_cd(vm, drive);
    drive_is_empty(vm, drive);
    run_has_no_drives(cause);
    cd_change_failed(vm, drive, cause);
    image_in_drive(image, drive);
    from_drive(drive);
}
