//! The metrics about Holm's own alerts.

use holm_model::State;

use super::text::Text;

pub fn render(text: &mut Text, state: &State) {
    text.gauge("holm_alerts_firing", "Firing alerts. 0 without an alert target.", state.alerts.firing.len());
    text.family("holm_alert_target_failing", "gauge", "1 if the latest delivery to a target had a problem.");
    for target in state.alerts.targets.values() {
        text.sample(
            "holm_alert_target_failing",
            &[("target", &target.name)],
            u8::from(target.problem.is_some()),
        );
    }
}
