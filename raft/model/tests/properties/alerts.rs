//! Generated commands about alerts. With a target, the failures and failovers of a history raise alerts too.

use holm_model::alert::{Channel, Webhook, WebhookFormat};
use holm_model::command::*;
use holm_model::secret::Secret;
use holm_model::*;
use proptest::prelude::*;

use crate::steps::vm_id;

pub fn command() -> impl Strategy<Value = Command> {
    (0..9u8, 0..8u8, any::<bool>()).prop_map(|(kind, n, flag)| {
        let name = format!("t{}", n % 2);
        match kind {
            0..3 => {
                let url = Secret::new(b"http://127.0.0.1:9/".to_vec());
                let channel =
                    Box::new(Channel::Webhook(Webhook { url, format: WebhookFormat::Json, token: None }));
                Command::CreateAlertTarget(CreateAlertTarget { name, channel, replace: flag })
            }
            3 => Command::DeleteAlertTarget(DeleteAlertTarget { name, expected: None }),
            4 => Command::SetAlertPolicy(SetAlertPolicy { disk_percent: Some(n * 20), ..Default::default() }),
            5 => Command::ReportQuorumLoss(ReportQuorumLoss { node: NodeId(n.into()), since: Timestamp(1) }),
            _ => Command::RecordBackup(RecordBackup { vm: vm_id(n) }),
        }
    })
}
