#!/bin/bash
# Guests with a screen, in these steps:
# - install: a boot menu and an installer get their keys from a VNC viewer. The CD is ejected while the guest runs, and the guest
#   reboots into its new system, also with the CD inserted again. A screenshot then shows its kernel panic, in
#   the firmware's video mode.
# - cloud: Debian's cloud kernel is reported as having no USB driver. Without a video mode, its screenshot is black.
# Both check the confinement of the devices' process. To run only one step, add for example `-- STEPS=cloud`.
# needs: cds
source /lab/screens.sh
: "${STEPS:=install,cloud}"

# of_threads PID FIELD: the different values of a field in the status of all threads.
of_threads() {
    sed -n "s/^$2://p" "/proc/$1"/task/*/status | sort -u | xargs
}

process_is_confined() {
    local pid field path
    vmms_are_confined
    pid=$(screen_pid) || fail "no process provides the screen"
    for field in Uid Gid CapPrm CapEff; do
        same $field "$(of_threads "$pid" $field)" "$(of_threads "$(vmm_pids)" $field)"
    done
    same NoNewPrivs "$(of_threads "$pid" NoNewPrivs)" 1
    same Seccomp "$(of_threads "$pid" Seccomp)" 2
    [ ! "/proc/$pid/ns/net" -ef /proc/self/ns/net ] || fail "the process has the host's network"
    for path in /etc/shadow /var/lib/holm/{holmd.toml,wal,images} /run/holm/api.sock; do
        [ ! -e "/proc/$pid/root$path" ] || fail "the process sees $path"
    done
    same "writable images" "$(find "/proc/$pid/fd" -lname '*/images/*' -perm -u+w | wc -l)" 0
}

step_install() {
    local vmm
    create_with_screen fw --iso /images/installer.iso --memory 384M --no-network
    until_so 120 "the boot menu is shown" has_logged 'Install the small system'
    until_so 30 "it is on the screen" has_light_pixels menu 1
    type_keys ''
    process_is_confined
    until_so 300 "the installer has mounted the CD" has_logged 'Which disk.*/dev/sr'
    until_so 30 "its question is on the screen" shows question 'Which disk should get the system'
    type_keys /dev/vda
    until_so 300 "the installer has finished" has_logged 'the installation is complete'

    vmm=$(vmm_pids)
    run holm vm eject fw
    same "VMM after the ejection" "$(vmm_pids)" "$vmm"
    type_keys ''
    until_so 300 "the system has booted from the root disk" has_logged 'the installed system runs'
    until_so 30 "its greeting is on the screen" shows installed 'the installed system runs'
    run holm vm insert fw installer
    type_keys reboot
    until_so 300 "the root disk has booted in spite of the CD" has_logged 'the installed system runs' 2

    type_keys ''
    until_so 60 "the kernel has panicked" has_logged 'end Kernel panic'
    until_so 30 "a screenshot shows the panic" shows panic 'Kernel panic - not syncing: sysrq triggered crash'
    run holm vm stop fw --force
}

step_cloud() {
    boot_directly cloud cloud --no-network
    process_is_confined
    same "has a USB driver" "$(screen_status .has_usb_driver)" false
    until_so 60 "the CLI explains that" sh -c 'holm vm show cloud | grep "no USB driver"'
    screenshot cloud
    same "light pixels" "$(light_pixels cloud)" 0
    run holm vm stop cloud --force
}

start_node
run_steps
