#!/bin/bash
# A Linux guest with `--copies 2` keeps counting while two hosts and a witness install signed releases:
# - good: all nodes get the release;
# - crashing, hanging: the release fails on the guest's host, all nodes return, and an alert gives the reason;
# - power-cut: the other host loses its power while all nodes are on trial. It boots the old release, and the others return too.
# The witness judges the guest by its VMM and its console, without asking Holm.
# To run only some steps, add for example `-- STEPS=hanging,power-cut`. upgrades.sh has more variables.
# needs: two-hosts systemd busybox releases
source /lab/upgrades.sh

: "${STEPS:=good,crashing,hanging,power-cut}"
# With the restart of the old daemon, the hang outlasts the usual lease of a failover VM.
: "${HANG_S:=20}"
# The longest allowed time between two numbers. The loss of the other copy pauses the guest's writes.
: "${GAP_S:=10}" "${POWER_CUT_GAP_S:=30}"

counter=/lab/out/counter
installed=package
judged=0

# Records each line of the guest's console with the time at which it reaches the witness.
watch_guest() {
    local console line
    console=/var/lib/holm/vms/$(field db .id)/console.log
    vmm=$(on "$primary" vmm_pids)
    : >$counter
    on "$primary" tail -n 1 -F "$console" </dev/null | while read -r line; do
        echo "$SECONDS ${line%$'\r'}"
    done >>$counter &
}

has_more_lines() {
    [ "$(wc -l <$counter)" -gt "$1" ]
}

# keeps_counting GAP_S: judges the lines since the previous call. A guest that boots again continues the count on its disk, but
# prints `found` first.
keeps_counting() {
    local breaks gap last
    until_so 60 "the guest counts" has_more_lines $(($(wc -l <$counter) + 1))
    read -r judged breaks gap last <<<"$(awk -v judged="$judged" '
        NR > judged && ($2 == "found" || $2 == "wrote") { breaks++ }
        $2 != "synced" { next }
        NR > judged && last { breaks += ($3 != last + 1); if ($1 - time > gap) gap = $1 - time }
        { time = $1; last = $3 }
        END { print NR, breaks + 0, gap + 0, last + 0 }' $counter)"
    same "VMM on $primary" "$(on "$primary" vmm_pids)" "$vmm"
    same "hosts with a VMM" "$(hosts_with_vmms)" "$primary"
    same "boots and skipped numbers up to $last" "$breaks" 0
    same "the longest gap of $gap s is within $1 s" "$( ((gap <= $1)) && echo yes || echo no)" yes
}

has_alert() {
    grep -F upgrade-failed /lab/out/webhook | grep -F "$1"
}

# was_undone NAME HOST REASON
was_undone() {
    same "result" "$(upgrade_field '"\(.state): \(.message)"')" \
        "failed: the upgrade to ${versions[$1]} has failed: on node \`$2\`, $3. All nodes run their old release again"
    all_run "$installed"
    until_so 60 "an alert gives the reason" has_alert "$3"
}

is_soaking() {
    [ "$(upgrade_field .phase)" = soaking ]
}

step_good() {
    upgrade "$secondary" good "$NODE_TIMEOUT_S" "$SOAK_S" || fail "the good release was not installed"
    installed=good
    all_run good
    same "reported releases" "$(upgrade_field '[.nodes[].release] | unique | join(" ")')" "${versions[good]}"
    keeps_counting "$GAP_S"
}

step_crashing() {
    ! upgrade "$secondary" crashing "$NODE_TIMEOUT_S" "$SOAK_S" || fail "the crashing release was installed"
    was_undone crashing "$primary" "holmd ${versions[crashing]} crashed or was restarted"
    keeps_counting "$GAP_S"
}

step_hanging() {
    ! upgrade "$secondary" hanging "$HANG_S" "$SOAK_S" || fail "the hanging release was installed"
    was_undone hanging "$primary" "holmd ${versions[hanging]} hung for $HANG_S s"
    keeps_counting "$GAP_S"
}

step_power_cut() {
    upgrade "$secondary" thin "$NODE_TIMEOUT_S" 3600 --no-wait || fail "the upgrade has not begun"
    until_so 180 "all nodes are on trial" is_soaking
    same "release on $secondary" "$(on "$secondary" release_here | cut -d ' ' -f 1)" "${versions[thin]}"
    powerless=$secondary
    run cut_power "$secondary"
    run power_on "$secondary"
    powerless=
    ! run timeout 300 holm cluster upgrade --follow || fail "the interrupted release was installed"
    was_undone thin "$secondary" "the host lost its power or was rebooted during the trial of ${versions[thin]}"
    keeps_counting "$POWER_CUT_GAP_S"
}

start_cluster
receive_alerts 192.0.2.3
run holm alert policy set --delay 0 --group 0
create_busybox --memory 160M
until_so 180 "the guest has booted" printed synced
watch_guest
keeps_counting "$GAP_S"
for step in ${STEPS//,/ }; do
    echo "== $step"
    "step_${step//-/_}"
    until_protected wireguard
done
no_differences
