# Stand-in steps for the tests of the runner.

step_good() { :; }
step_dependent() { :; }
step_skipping() { echo 'SKIPPED: a: needs root'; }

step_bad() {
    false
    echo 'continued after an error'
}

step_hanging() {
    setsid sleep 300 &
    echo $! >"${logs:?}/daemon"
    sleep 300
}

step_failed_test() {
    printf '%s\n' '---- a::b stdout ----' "thread 'a::b' panicked at a.rs:1:1:" 'the cause' 'failures:'
    seq 100
    false
}
