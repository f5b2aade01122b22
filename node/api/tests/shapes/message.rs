//! Coded messages as JSON.

use holm_api::message::*;
use holm_model::codes;

#[test]
fn nested_messages_keep_their_codes() {
    let message = codes::no_node_fits(&vec![codes::refused_by(&2, &"Capacity")]);
    let nested =
        serde_json::json!({"message_code": "refused_by", "message_args": {"count": 2, "filter": "Capacity"}});
    assert_eq!(code(&message).as_deref(), Some("no_node_fits"));
    assert_eq!(arguments(&message), Some(serde_json::json!({ "filters": [nested] })));
    assert_eq!((code(&"text".into()), arguments(&"text".into())), (None, None));
}
