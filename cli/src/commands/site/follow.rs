//! Follows work that the cluster does by itself. Ctrl-C ends only the waiting.

use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;

use crate::commands::Context;
use crate::error::Error;
use crate::progress::Progress;

const PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Reads the record at `target` for as long as `pending` describes a step. `look` is the advice for checking later.
pub async fn follow<T: DeserializeOwned>(
    cx: &Context,
    target: &str,
    first: T,
    look: &str,
    pending: impl Fn(&T) -> Option<String>,
) -> Result<T, Error> {
    let unknown = |detail: String| Error::OutcomeUnknown {
        detail,
        hint: Some(format!("the cluster continues by itself. To check, {look}")),
    };
    let watch = async {
        let (progress, begin, mut record, mut shown) =
            (Progress::new(), Instant::now(), first, String::new());
        while let Some(step) = pending(&record) {
            match progress.is_shown() {
                true => progress.step(&step),
                false if step != shown && !step.is_empty() => cx.output.tell(&step),
                false => {}
            }
            shown = step;
            tokio::time::sleep((begin.elapsed() / 10).clamp(PAUSE, PAUSE_MAX)).await;
            record = cx
                .client
                .get(target)
                .await
                .map_err(|error| unknown(format!("the progress cannot be read: {error}")))?;
        }
        Ok(record)
    };
    tokio::select! {
        ended = watch => ended,
        _ = tokio::signal::ctrl_c() => Err(unknown("you interrupted the wait".to_owned())),
    }
}
