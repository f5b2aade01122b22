# Runs steps, records their results, and prints a table when the shell exits. A failure does not stop later steps.
# The exit status is 0 only if every selected step has run and none has failed.
#
# A lane is a process group that runs steps one after another. Lanes report through files in $logs.

source .ci/lib/leftovers.sh

# The step that must succeed before a step can run.
declare -A needs=()
declare -A selected=() lane_pids=() lane_steps=()
started=()

select_steps() {
    local name
    for name; do
        selected[$name]=1
        [ -z "${needs[$name]:-}" ] || select_steps "${needs[$name]}"
    done
}

is_selected() {
    [ -n "${selected[$1]:-}" ]
}

# Usage: begin_run STEPS_FILE LOG_FOLDER
begin_run() {
    steps_file=$1 logs=$2 run_id=$$-$EPOCHSECONDS
    exec 9>"$logs.lock"
    flock --nonblock 9 || { echo "error: another run is using $logs. Wait until it has finished." >&2 && exit 2; }
    rm -rf "$logs"
    mkdir "$logs"
    # The path is short, because tests put sockets below it. Some of them run programs as another user.
    TMPDIR=$(mktemp -d /tmp/ciXXXX) && chmod 1777 "$TMPDIR" || exit
    export TMPDIR
    trap end_run EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 143' TERM
}

result_of() {
    cat "$logs/$1.result" 2>/dev/null || echo 'not run'
}

has_succeeded() {
    [[ $(result_of "$1") == passed* ]]
}

execute_step() {
    local name=$1 log=$logs/$1.log need=${needs[$1]:-} result=passed skips TIMEFORMAT='%0R %0U %0S'
    if [ -n "$need" ] && ! has_succeeded "$need"; then
        echo "not run (needs $need)" >"$logs/$name.result"
        return
    fi
    echo interrupted >"$logs/$name.result"
    # The step gets a new shell, because a function or a subshell would ignore `set -e` in this condition.
    # It writes to a file, because a leaked daemon would keep a pipe open forever.
    {
        time HOLM_CI_RUN=$run_id bash -euo pipefail -c 'logs=$1; source "$2"; "$3"' \
            "$name" "$logs" "$steps_file" "step_${name//-/_}" >>"$log" 2>&1
    } 2>"$logs/$name.time" || result=FAILED
    if skips=$(grep -ac 'SKIPPED: ' "$log"); then result+=", $skips skipped"; fi
    echo "$result" >"$logs/$name.result"
}

# Usage: start_lane LANE STEP...
start_lane() {
    local lane=$1 name names=()
    for name in "${@:2}"; do
        is_selected "$name" || continue
        names+=("$name")
        touch "$logs/$name.log"
    done
    started+=("${names[@]}")
    lane_steps[$lane]=${names[*]}
    set -m
    (
        set +m
        for name in "${names[@]}"; do execute_step "$name"; done
    ) 9>&- &
    lane_pids[$lane]=$!
    set +m
}

# Waits for a lane, and shows the output of its steps. The last step's output is shown as it is written.
join_lane() {
    local name pid=${lane_pids[$1]}
    for name in ${lane_steps[$1]}; do
        echo "==> $name"
        # Unlike a command in the foreground, `wait` lets the signal handlers run at once.
        tail -n +1 -f -s 0.1 --pid "$pid" "$logs/$name.log" 9>&- &
        wait $! || true
        printf '==> %s: %s\n\n' "$name" "$(result_of "$name")"
    done
    wait "$pid" || true
    unset "lane_pids[$1]"
}

# Usage: wait_for_output STEP PATTERN. Also returns if the step has ended or is not selected.
wait_for_output() {
    is_selected "$1" || return 0
    until grep -qa "$2" "$logs/$1.log" || [[ -s $logs/$1.result && $(result_of "$1") != interrupted ]]; do sleep 0.2; done
}

run_steps() {
    local name
    for name; do
        start_lane foreground "$name"
        join_lane foreground
    done
}

# Gives the running steps time to remove their clusters and mounts.
stop_lanes() {
    local pid deadline=$((SECONDS + 20))
    for pid in "${lane_pids[@]}"; do kill -- "-$pid" || true; done
    for pid in "${lane_pids[@]}"; do
        while kill -0 -- "-$pid" && ((SECONDS < deadline)); do sleep 0.1; done
        kill -KILL -- "-$pid" || true
    done
} 2>/dev/null

# Repeats the panics of failed Rust tests and the end of each failed step, because a hosted log may show only its last lines.
print_failures() {
    local name
    for name in "${started[@]}"; do
        [[ $(result_of "$name") == FAILED* ]] || continue
        {
            sed -n '/^---- .* stdout ----$/,/^failures:$/p' "$logs/$name.log" | grep -a -m 4 -A 5 'panicked at'
            tail -n 12 "$logs/$name.log"
        } | cut -c 1-300 | sed "s/^/$name: /"
    done
}

print_row() {
    printf '%-22s %4d:%02d %4d:%02d  %s\n' "$1" $(($2 / 60)) $(($2 % 60)) $(($3 / 60)) $(($3 % 60)) "$4"
}

# Usage: print_table OVERALL_RESULT
print_table() {
    local name wall_s cpu_s total_cpu_s=0
    printf '%-22s %7s %7s  %s\n' STEP WALL CPU RESULT
    for name in "${started[@]}"; do
        wall_s=0 cpu_s=0
        if [[ -e $logs/$name.time && $(<"$logs/$name.time") =~ ([0-9]+)\ ([0-9]+)\ ([0-9]+)$ ]]; then
            wall_s=${BASH_REMATCH[1]} cpu_s=$((BASH_REMATCH[2] + BASH_REMATCH[3]))
        fi
        total_cpu_s=$((total_cpu_s + cpu_s))
        print_row "$name" "$wall_s" "$cpu_s" "$(result_of "$name")"
    done
    print_row total "$SECONDS" "$total_cpu_s" "$1"
    echo "Some steps overlap. CPU times exclude detached daemons. The logs are in $logs."
}

end_run() {
    local status=$? name result=passed
    set +e
    trap '' HUP INT TERM PIPE
    [ "$status" = 0 ] || echo "==> stopping"
    stop_lanes
    # See apt_install.
    flock --wait 600 "$logs/dpkg.lock" true
    clean_host "$run_id"
    grep -qF " $TMPDIR/" /proc/self/mountinfo || rm -rf "$TMPDIR"
    for name in "${!selected[@]}"; do
        has_succeeded "$name" || status=$((status ? status : 1))
    done
    [ "$status" = 0 ] || result=FAILED
    print_failures
    print_table "$result"
    exit "$status"
}
