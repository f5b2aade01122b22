//! Codes about site files and rollouts.

codes! {
    site_too_large(max);
    too_many_sites(max);
    too_many_project_sites(project, max);
    site_not_applying(name);
    site_applying(name);
    site_in_rollout(name);
    rollout_running(number);
    rollout_in_state(number, state);
    rollout_overtaken(number, later);
    too_many_rollouts(max);
    rollout_cell(cell, cause);
    rollout_of_hosts_not_undone(number);
}
