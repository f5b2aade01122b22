//! Queries every given endpoint, the cluster through any of them, and every node by itself.

use std::time::{Duration, Instant};

use futures::future::join_all;
use holm_api::backups::BackupRepository;
use holm_api::check::Finding;
use holm_api::{
    AccessMode, AccessStatus, Checkpoint, Cluster, Code, ListQuery, Node, ReadQuery, SchedulerPolicy, Vm,
    VmListQuery,
};
use holm_check::{NodeResponse, Observations};
use tokio::time::sleep;

use crate::client::credentials::Credentials;
use crate::client::endpoint::DEFAULT_PORT;
use crate::client::{Client, Endpoint, health, path};
use crate::commands::cell_limit;
use crate::error::Error;
use crate::login::Fingerprint;
use crate::output::record::name_among_all;
use crate::output::text::Now;

/// Time limit for a node's answer.
const LIMIT: Duration = Duration::from_secs(3);
/// How often states are compared until all are at the same log index.
const COMPARISONS: usize = 20;
const COMPARISON_PAUSE: Duration = Duration::from_millis(100);

/// Queries everything. None if the caller is limited to cells, and so cannot see the nodes.
///
/// # Errors
/// When no endpoint answers at all.
pub async fn all(client: &Client) -> Result<Option<Observations>, Error> {
    let endpoints = join_all(client.endpoints().iter().map(|endpoint| async move {
        (endpoint.to_string(), health::of(endpoint, LIMIT).await.map(|report| report.health))
    }));
    let endpoints = endpoints.await;
    if endpoints.iter().all(|(_, answer)| answer.is_err()) {
        // The client's own error message for this is the best one.
        let once = Client::new(client.endpoints().to_vec()).with_retry_limit(LIMIT);
        once.get::<Cluster>("/v1/cluster?consistency=stale").await?;
    }
    if cell_limit::applies(client).await.unwrap_or(false) {
        return Ok(None);
    }
    let contacted = endpoints.iter().filter_map(|(_, answer)| answer.as_ref().ok().cloned()).collect();
    let stale = ListQuery { consistency: holm_api::Consistency::Stale, ..ListQuery::default() };
    let mut unread = Unread::default();
    let repositories: Vec<BackupRepository> =
        unread.take("backups", client.list("/v1/backup-repositories", &stale).await).unwrap_or_default();
    let mut observed = Observations {
        observer: "this command".into(),
        observer_version: holm_release::launch::own_version(),
        endpoints: endpoints.into_iter().map(|(endpoint, answer)| (endpoint, answer.map(drop))).collect(),
        contacted,
        quorum: Ok(()),
        cluster: None,
        nodes: Vec::new(),
        responses: Vec::new(),
        checkpoints: Vec::new(),
        vms: Vec::new(),
        policy: None,
        now: Now::read(),
        warnings: Vec::new(),
        access: unread.take("access", client.get("/v1/access?consistency=stale").await),
        cells: unread.take("cells", client.list("/v1/cells", &stale).await).unwrap_or_default(),
        time_zone_problems: repositories.iter().flat_map(|it| it.time_zone_problems.clone()).collect(),
        backup_warnings: repositories.iter().flat_map(|it| it.warnings.clone()).collect(),
        problems: None,
        served: None,
        unread: Vec::new(),
    };
    // A node takes that long to report that it has no leader; repeating the question would not help.
    let once = Client::new(client.endpoints().to_vec()).with_retry_limit(LIMIT);
    match once.get::<Cluster>("/v1/cluster").await {
        Ok(cluster) => observed.cluster = Some(cluster),
        Err(error) => {
            observed.quorum = Err(error.to_string());
            observed.cluster = client.get("/v1/cluster?consistency=stale").await.ok();
        }
    }
    let query = match observed.quorum {
        Ok(()) => ListQuery::default(),
        Err(_) => stale,
    };
    observed.nodes = match client.list("/v1/nodes", &query).await {
        // A token of one project does not see the nodes, so nothing could be judged.
        Err(Error::Problem(problem)) if problem.code == Code::Forbidden => {
            return Err(Error::Problem(problem));
        }
        nodes => nodes.unwrap_or_default(),
    };
    let every = VmListQuery { consistency: query.consistency, all_projects: true, ..VmListQuery::default() };
    observed.vms = unread.take("vms", client.list("/v1/vms", &every).await).unwrap_or_default();
    observed.problems = unread.take("problems", client.get("/v1/problems").await);
    if observed.contacted.iter().any(|health| health.version != holm_release::launch::own_version()) {
        observed.served =
            unread.take("problems", client.get::<Served>("/v1/check").await).map(|it| it.findings);
    }
    observed.vms.iter_mut().for_each(|vm: &mut Vm| vm.name = name_among_all(&vm.project, &vm.name));
    let read = ReadQuery { consistency: query.consistency };
    observed.policy = unread.take("failover", client.get(&path::with_query("/v1/policy", &read, &[])).await);
    if observed.quorum.is_ok() {
        let policy = client.get::<SchedulerPolicy>("/v1/scheduler").await;
        observed.warnings =
            unread.take("scheduler", policy).map(|policy| policy.warnings).unwrap_or_default();
    }
    observed.responses = responses(client, &observed.nodes, observed.access.as_ref()).await;
    let template = template(client, observed.access.as_ref());
    let reachable: Vec<_> = observed
        .nodes
        .iter()
        .zip(&observed.responses)
        .filter(|(_, (_, answer))| answer.is_ok())
        .filter_map(|(node, _)| template.sibling(&node.api_addr).ok())
        .collect();
    observed.checkpoints = checkpoints(reachable).await;
    Ok(Some(Observations { unread: unread.0, ..observed }))
}

/// The part of `GET /v1/check` that is the same in all releases.
#[derive(serde::Deserialize)]
struct Served {
    findings: Vec<Finding>,
}

/// The checks whose requests have failed, with the causes.
#[derive(Default)]
struct Unread(Vec<(&'static str, String)>);

impl Unread {
    fn take<T>(&mut self, check: &'static str, response: Result<T, Error>) -> Option<T> {
        match &response {
            // An earlier release lacks the feature.
            Err(Error::Problem(it)) if it.status == 404 => {}
            Err(error) => self.0.push((check, error.to_string())),
            Ok(_) => {}
        }
        response.ok()
    }
}

/// Every node's own answer, by name.
pub async fn responses(
    client: &Client,
    nodes: &[Node],
    access: Option<&AccessStatus>,
) -> Vec<(String, Result<NodeResponse, String>)> {
    let template = template(client, access);
    join_all(nodes.iter().map(|node| async { (node.name.clone(), query_node(node, &template).await) })).await
}

/// The endpoint that endpoints of the nodes are derived from. On a Unix socket, root has no token for the other nodes of a
/// closed cluster; their health needs none.
fn template(client: &Client, access: Option<&AccessStatus>) -> Endpoint {
    let first = &client.endpoints()[0];
    let fingerprint = access
        .filter(|access| access.mode == AccessMode::Closed && matches!(first, Endpoint::Unix(_)))
        .and_then(|access| Fingerprint::try_from(access.fingerprint.clone()?).ok());
    match fingerprint {
        Some(fingerprint) => Endpoint::Tls {
            host: "localhost".into(),
            port: DEFAULT_PORT,
            credentials: Credentials::new(fingerprint, None),
        },
        None => first.clone(),
    }
}

/// Asks `node` for its health, with the encryption and credentials of `template`.
async fn query_node(node: &Node, template: &Endpoint) -> Result<NodeResponse, String> {
    let endpoint = template.sibling(&node.api_addr).map_err(|error| error.to_string())?;
    let (started, clock) = (Instant::now(), Now::read());
    let report = health::of(&endpoint, LIMIT).await?;
    Ok(NodeResponse::new(report.health, report.date.as_deref(), clock, started.elapsed()))
}

/// Compares states of nodes at one log index, if enough of them can be found at the same.
async fn checkpoints(endpoints: Vec<Endpoint>) -> Vec<Checkpoint> {
    let clients: Vec<_> =
        endpoints.into_iter().map(|endpoint| Client::new(vec![endpoint]).with_retry_limit(LIMIT)).collect();
    let mut latest = Vec::new();
    for _ in 0..COMPARISONS {
        let requests = clients.iter().map(|client| client.get::<Checkpoint>("/v1/cluster/checkpoint"));
        latest = join_all(requests).await.into_iter().flatten().collect();
        let first = latest.first().map(|checkpoint| checkpoint.log_index);
        if latest.iter().all(|checkpoint| Some(checkpoint.log_index) == first) {
            break;
        }
        sleep(COMPARISON_PAUSE).await;
    }
    latest
}
