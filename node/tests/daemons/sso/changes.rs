//! Changes at the provider after the first sign-in.

use serde_json::json;

use super::site::{Site, assert_refused};

#[tokio::test]
async fn refusal_for_a_lost_group_ends_earlier_sign_ins() {
    let site = Site::new().await;
    let logins = [site.login().await, site.login().await];
    site.provider.script().user_info["groups"] = json!(["staff"]);
    assert_refused(&site.login().await, 403, "none of your groups");
    for login in &logins {
        site.whoami(login).await.expect(401);
    }
}
