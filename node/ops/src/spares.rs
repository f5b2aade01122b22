//! Lists spare machines, and adopts one in place of a dead node.
//!
//! An adoption changes the cluster only through an ordinary join. The dead node therefore stays until the spare has passed its
//! checks and has prepared its storage.

pub(crate) mod failures;
mod place;
pub(crate) mod release;
pub mod verdict;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use holm_api::spare::{AdoptSpare, Adoption, ONLY_NODE, Spare, SpareState};
use holm_api::{Code, CreateJoinToken};
use holm_model::access::AccessRole;
use holm_model::command::AdoptionChange;
use holm_model::node::Node;
use holm_model::version::Feature;
use holm_model::{Command, Outcome, Reason, State, codes, workflow};
use holm_node_agent::peer_addresses;
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_base::spare::fitness::{Fitness, Needs};
use holm_node_base::spare::{Connection, PORT, Request, discovery};
use holm_release::Installation;
use holm_trust::pairing::PairingCode;

use self::failures::{lost, refused};
use self::place::Place;
use self::release::{find_image, install, keep_release};
use crate::nodes::{self, setup};
use crate::{Basis, Failure, Intent, Result, join_tokens, perform};

/// The spares on this node's network, or at `address`.
pub async fn list(app: &App, address: Option<&str>) -> Result<Vec<Spare>> {
    let target = match address {
        Some(text) => text
            .parse()
            .or_else(|_| text.parse().map(|ip: IpAddr| SocketAddr::new(ip, PORT)))
            .map_err(|_| Failure::invalid("address", "must be an IP address, or IP:PORT"))?,
        None => SocketAddr::new(broadcast_address(app)?, PORT),
    };
    let found = discovery::search(target, address.is_some()).await;
    let found = found.map_err(|error| {
        Failure::new(Code::WrongState, format!("cannot look for spares at {target}: {error}"))
    })?;
    Ok(found.into_iter().map(|(address, it)| it.shown(address.to_string())).collect())
}

fn broadcast_address(app: &App) -> Result<IpAddr> {
    let published = app.raft.state();
    let own = published
        .state
        .nodes
        .get(&app.raft.node_id())
        .map(|node| node.peer_addr.as_str())
        .unwrap_or_default();
    peer_addresses::resolve(own).into_iter().find_map(discovery::broadcast_address).ok_or_else(|| {
        Failure::new(Code::WrongState, format!("this node cannot send a broadcast on the network of {own}"))
            .hint("name the spare with --address IP")
    })
}

pub async fn adopt(app: &Shared, intent: &Intent, body: &AdoptSpare) -> Result<Adoption> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    if body.dry_run {
        holm_node_base::audit::notes::dry_run();
    }
    let code: PairingCode = body.code.parse().map_err(|error| Failure::invalid("code", error))?;
    let published = intent.read(&app.raft).await?;
    let state = &published.state;
    if let Some(run) = state.switching_upgrade() {
        return Err(Reason::WrongState { message: codes::upgrade_running(&run.order.release) }.into());
    }
    let old = nodes::find(state, &body.replaces)?;
    if state.nodes.len() == 1 {
        return Err(refused(format!("`{}` is the cluster's only node", old.name)).hint(ONLY_NODE));
    }
    let (spare, mut connection) = connect(app, &code, body).await?;
    let place = Place::new(state, intent, old, &spare, body)?;
    let mut warnings = Vec::from_iter(place.address_warning());
    warnings.extend(place.lost_rules());
    let keys = Installation::any().keys().map_err(|error| refused(error.to_string()))?.keys;
    if body.replace_keys && keys.is_empty() {
        return Err(Failure::invalid("replace_keys", "needs a release key on this node, which has none"));
    }
    let release = match find_image(state, intent, body.image.as_deref())? {
        Some(image) => {
            install(app, &mut connection, image, &keys, body.replace_keys, body.spare_signature.clone())
                .await?
        }
        None => keep_release(&spare)?,
    };
    warnings.extend(release::difference(&release));
    let needs = place.needs();
    let fitness = check(&mut connection, &needs, old, body).await?;
    warnings.extend(key_warning(&fitness, &keys).filter(|_| !body.replace_keys));
    warnings.extend(fitness.warnings);
    let mut wait = None;
    if !body.dry_run {
        let (mut arguments, input) = admission(app, intent, state, old, body).await?;
        arguments.extend(
            place
                .arguments()
                .into_iter()
                .chain(fitness.storage_arguments)
                .chain(setup::as_arguments(&needs.settings)),
        );
        arguments.extend(keys.iter().filter(|_| body.replace_keys).map(|key| format!("--release-key={key}")));
        let join = Request::Join { arguments, input, keys };
        wait = Some(order(app, intent, state, &mut connection, &join, place.record(&spare)).await?);
    }
    Ok(Adoption {
        node: old.name.clone(),
        old_id: old.id.0,
        spare,
        dry_run: body.dry_run,
        release,
        storage: fitness.storage,
        settings: needs.settings,
        left_out: setup::left_out(old),
        copies: place.copies(),
        lost_vms: place.lost_vms(),
        warnings,
        wait,
    })
}

/// Sends the order to join, and returns the path of the wait. The record comes first, so that no spare joins without one.
async fn order(
    app: &App,
    intent: &Intent,
    state: &State,
    connection: &mut Connection,
    join: &Request,
    mut record: workflow::Adoption,
) -> Result<String> {
    let mut operation = None;
    if state.supports(Feature::Adoptions) {
        // The fingerprint of the request is derived from the code, and stays out of the log.
        let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
        let begin = |_: &State| Ok(Command::ChangeAdoption(AdoptionChange::Begin(Box::new(record.clone()))));
        let accepted = perform(&app.raft, &own, Basis::Local, begin).await?;
        let Outcome::Operation(id) = accepted.done.outcome else {
            return Err(Failure::unexpected(&accepted));
        };
        operation = Some((id, accepted.done.revision));
    }
    let reply = connection.call(join, tokio::io::empty()).await.map_err(|error| {
        let detail = format!("the connection to the spare has failed ({error}), but it may be joining");
        Failure::new(Code::OutcomeUnknown, detail)
            .hint("check it with `holm node spares` and `holm node list`")
    })?;
    reply.map_err(refused)?;
    let Some((id, began)) = operation else {
        record.is_confirmed = true;
        return Ok(format!("/v1/spares/adoption?wait={}", verdict::token(&record, app.raft.now())));
    };
    // Without this entry, the leader only notices a failure later.
    propose(&app.raft, Command::ChangeAdoption(AdoptionChange::Confirm(began))).await;
    Ok(format!("/v1/operations/{id}"))
}

fn key_warning(fitness: &Fitness, keys: &[String]) -> Option<String> {
    let own = fitness.keys.as_ref().filter(|own| !own.is_empty() && !keys.is_empty())?;
    (BTreeSet::from_iter(own) != BTreeSet::from_iter(keys)).then(|| {
        "the spare trusts other release keys than this node. Adopt it with --replace-keys, or correct its /etc/holm/release-keys before the next upgrade".to_owned()
    })
}

/// Several hosts can announce one id, but only the spare with the code completes the handshake.
async fn connect(app: &App, code: &PairingCode, body: &AdoptSpare) -> Result<(Spare, Connection)> {
    let (spares, mut cause) = (list(app, body.address.as_deref()).await?, None);
    let count = spares.len();
    for spare in spares.into_iter().filter(|spare| spare.id == code.id()) {
        let Ok(address) = spare.address.parse() else { continue };
        match Connection::open(address, code).await {
            Ok(connection) => return Ok((spare, connection)),
            // It accepts no connection meanwhile.
            Err(_) if spare.state == SpareState::Joining => {
                return Err(Failure::new(Code::WrongState, "the spare is already joining")
                    .hint("follow it with `holm node spares` or `holm operation list`"));
            }
            Err(error) => cause = Some(format!("cannot connect to the spare at {address}: {error}")),
        }
    }
    let (detail, hint) = match (cause, count) {
        (Some(cause), _) => (cause, format!("check that its firewall allows TCP port {PORT}")),
        (None, 0) => (
            "no spare has responded".to_owned(),
            format!(
                "check its power and its cable, and that UDP port {PORT} is open. For another network, add --address IP"
            ),
        ),
        (None, _) => (
            "no spare that has responded has this code".to_owned(),
            "read the code again from the label or the screen. `holm node spares` lists the spares"
                .to_owned(),
        ),
    };
    Err(Failure::new(Code::WrongState, format!("{detail}. Nothing was adopted")).hint(hint))
}

async fn check(connection: &mut Connection, needs: &Needs, old: &Node, body: &AdoptSpare) -> Result<Fitness> {
    let input = serde_json::to_string(needs).expect("the needs are plain data");
    let output = connection
        .call(&Request::Check { input }, tokio::io::empty())
        .await
        .map_err(lost)?
        .map_err(refused)?;
    let fitness: Fitness = serde_json::from_str(&output)
        .map_err(|error| refused(format!("its report cannot be read ({error})")))?;
    if fitness.keys.is_none() && (body.replace_keys || body.erase_disk.is_some()) {
        return Err(refused("its release can neither erase a disk nor replace its keys".to_owned())
            .hint("add --release FILE with the signed archive of Holm 0.6.0 or later"));
    }
    if fitness.obstacles.is_empty() {
        return Ok(fitness);
    }
    let detail = format!(
        "the spare cannot replace node `{}`, which stays in the cluster:\n  {}",
        old.name,
        fitness.obstacles.join("\n  ")
    );
    Err(Failure::new(Code::WrongState, detail))
}

/// The arguments and the input with which the cluster admits the new node.
async fn admission(
    app: &App,
    intent: &Intent,
    state: &State,
    old: &Node,
    body: &AdoptSpare,
) -> Result<(Vec<String>, String)> {
    if state.access.authority.is_none() {
        let seeds =
            state.nodes.values().filter(|node| node.up).flat_map(|node| ["--seed", node.peer_addr.as_str()]);
        let arguments = seeds
            .chain(["--insecure", "--replace", &old.name])
            .chain(body.confirm_node_off.then_some("--confirm-node-off"));
        return Ok((arguments.map(str::to_owned).collect(), String::new()));
    }
    let request = CreateJoinToken {
        ttl_s: Some(verdict::JOIN_MAX_S),
        uses: Some(1),
        replaces: Some(old.id.to_string()),
        confirm_node_off: body.confirm_node_off,
        for_cells: false,
    };
    // A repeated request needs a token of its own, because the text of the first one is not stored.
    let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
    let (_, token) = join_tokens::create(app, &own, &request).await?;
    let token =
        token.ok_or_else(|| refused("its join token was lost".to_owned()).hint("repeat the command"))?;
    Ok((["-", "--name", &old.name].map(str::to_owned).to_vec(), token))
}
