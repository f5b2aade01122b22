# Finds processes, mounts, loop devices and network interfaces that a run has left on the host.
# shellcheck disable=SC2154 # The runner sets $logs, and tools.sh sets $target.

host_resources() {
    local backing folder guests
    awk '$5 != "/run/netns" { print "mount " $5 }' /proc/self/mountinfo
    for backing in /sys/block/loop*/loop/backing_file; do
        [ ! -e "$backing" ] || echo "loop device ${backing#/sys/block/} of $(cat "$backing")"
    done
    guests=$(awk '/ - cgroup2 / { print $5 "/holm-guests" }' /proc/self/mountinfo)
    for folder in /run/netns /sys/class/net /run/holm $guests; do
        # The files of a cgroup are its controls.
        [ ! -r "$folder" ] || find "$folder" -mindepth 1 -maxdepth 1 ! -name '*.*' -printf "$folder/%f\n"
    done
}

# Processes that have inherited the run id $1. The calling shell and its subshells are excluded.
marked_pids() {
    local path pid
    for path in /proc/[0-9]*/environ; do
        grep -qszxF "HOLM_CI_RUN=$1" "$path" || continue
        pid=${path//[^0-9]/}
        [ "$(command_of "$pid")" = "$(command_of $$)" ] || echo "$pid"
    done
}

# Processes of the built programs. Some tests start them with an empty environment, and therefore without the run id.
program_pids() {
    { find /proc/[0-9]*/exe -maxdepth 0 -lname "$target/*" 2>/dev/null || true; } | cut -d / -f 3 | sort
}

new_program_pids() {
    program_pids | comm -13 "$logs/pids-before" -
}

command_of() {
    tr '\0' ' ' 2>/dev/null <"/proc/$1/cmdline" || true
}

record_host() {
    host_resources | sort >"$logs/resources-before"
    program_pids >"$logs/pids-before"
    # The first `ip netns add` on a host mounts /run/netns on itself, and `ip netns del` does not remove that mount.
    grep -q ' /run/netns ' /proc/self/mountinfo || touch "$logs/no-netns-mount-before"
}

list_leftovers() {
    local pid pids
    host_resources | sort | comm -13 "$logs/resources-before" -
    # In a pipeline, marked_pids would find `sort` itself.
    pids=$(marked_pids "$1" && new_program_pids)
    sort -u <<<"$pids" | while read -r pid; do
        [ -z "$pid" ] || echo "process $pid: $(command_of "$pid")"
    done
}

# Processes that are already stopping get ten seconds.
check_leftovers() {
    local left deadline=$((SECONDS + 10))
    while :; do
        left=$(list_leftovers "$1")
        [ -n "$left" ] || return 0
        ((SECONDS < deadline)) || break
        sleep 0.5
    done
    printf 'The run has left these behind:\n%s\n' "$left"
    return 1
}

# Kills the remaining processes of run $1, and lists the resources that you must remove by hand.
clean_host() {
    local pid
    for pid in $(marked_pids "$1"); do kill -KILL "$pid" 2>/dev/null || true; done
    [ -e "$logs/pids-before" ] || return 0
    for pid in $(new_program_pids); do
        # Only this run uses its TMPDIR, so a developer's own clusters and tests keep running.
        [[ $(command_of "$pid") != *"${TMPDIR:?}"/* ]] || kill -KILL "$pid" 2>/dev/null || true
    done
    if [ -e "$logs/no-netns-mount-before" ]; then
        # The mount is busy, and stays, while it holds a namespace.
        while umount /run/netns 2>/dev/null; do :; done
    fi
    check_leftovers "$1" || true
}
