//! `holm cluster status`: the cluster's own record, or, without a leader, what one node knows.

use holm_api::Cluster;

use crate::args::Format;
use crate::commands::Context;
use crate::error::Error;
use crate::output::note;

pub async fn run(cx: &Context) -> Result<(), Error> {
    let cluster: Cluster = match cx.client.get("/v1/cluster").await {
        Ok(cluster) => cluster,
        Err(error @ Error::Unreachable { .. }) => {
            // Without a quorum a node still knows the state that it has applied; the output must not present that as
            // current.
            let Ok(mut known) = cx.client.get::<Cluster>("/v1/cluster?consistency=stale").await else {
                return Err(error);
            };
            if cx.output.format == Format::Table {
                // The leader that this node heard last no longer leads.
                known.leader = None;
            }
            cx.output.one(&known)?;
            note(&format!(
                "this output may be out of date. It shows the last state that {} applied",
                known.node.name
            ));
            return Err(error);
        }
        Err(error) => return Err(error),
    };
    cx.output.one(&cluster)
}
