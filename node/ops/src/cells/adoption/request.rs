//! Validates the request for an adoption, and makes the machine's order.

use holm_api::Code;
use holm_api::backups::PASSPHRASE_MIN;
use holm_api::cell_adoption::{AdoptCellSpare, TopContact};
use holm_model::cell::{Cell, Top};
use holm_model::secret::Secret;
use holm_model::workflow::Purpose;
use holm_model::{ClusterId, State};
use holm_node_base::spare::order::Order;
use holm_store::S3;
use holm_trust::pairing::PairingCode;
use holm_trust::token::new_secret;

use super::backups::known_records;
use crate::{Failure, Result, cells};

pub fn read(
    state: &State,
    body: &AdoptCellSpare,
    code: &PairingCode,
    contact: TopContact,
) -> Result<(Purpose, Order)> {
    refuse_unused(body)?;
    let mut request = AdoptCellSpare { code: String::new(), ..body.clone() };
    let find = |name| cells::find(state, name).map(|id| &state.cells.cells[&id]);
    let (cell, purpose) = match (&body.name, &body.add_to, &body.replaces) {
        (Some(name), None, None) => (name, Purpose::NewCell { labels: body.labels.clone(), cell: None }),
        (None, Some(name), None) => {
            let cell = find(name)?;
            if !cell.up {
                return Err(Failure::new(
                    Code::WrongState,
                    format!("cell `{name}` is away, so it cannot admit a node"),
                )
                .hint("wait for it. If all its machines are lost, use --replace"));
            }
            (&cell.name, Purpose::FurtherNode(cell.id))
        }
        (None, None, Some(name)) => {
            let cell = state.cells.find(name);
            if body.location.is_none() {
                find(name).map_err(|it| {
                    it.hint(
                        "`holm cell list` shows the names. For a cell that was removed, add --from LOCATION",
                    )
                })?;
            }
            complete_replacement(&mut request, cell)?;
            let (name, cell) = cell.map_or((name, ClusterId::default()), |it| (&it.name, it.id));
            (name, Purpose::Replacement { cell, is_stolen: body.stolen })
        }
        _ => return Err(Failure::invalid("name", "or else one of `add_to` and `replaces` is required")),
    };
    let (id, name) = state.cluster.as_ref().map(|it| (it.id, it.name.clone())).unwrap_or_default();
    let top = Top {
        id,
        name,
        cell: cell.clone(),
        addresses: contact.addresses,
        fingerprint: contact.fingerprint.map(|it| it.parse().expect("this node has written it")),
        secret: Secret::new(new_secret().into_bytes()),
        common: Default::default(),
    };
    let cell = purpose.cell().filter(|id| state.cells.cells.contains_key(id));
    let lost = cell.filter(|_| body.replaces.is_some() && !(body.stolen && body.backup.is_some()));
    let (vms, volumes) = lost.map(|id| known_records(state, &state.cells.cells[&id])).unwrap_or_default();
    // The label of the machine has this id, and no earlier node of the cell has the name.
    let order = Order {
        request,
        top,
        cell,
        node: format!("node-{}", code.id()),
        join_token: None,
        warnings: Vec::new(),
        vms,
        volumes,
    };
    Ok((purpose, order))
}

fn refuse_unused(body: &AdoptCellSpare) -> Result<()> {
    let replacement = (body.replaces.is_some(), "a replacement");
    let fields = [
        ("labels", !body.labels.is_empty(), (body.name.is_some(), "a new cell")),
        ("witness", body.witness, (body.add_to.is_some(), "a further node")),
        ("erase_disk", body.erase_disk.is_some(), (!body.witness, "a node that runs VMs")),
        ("new_location", body.new_location.is_some(), (body.stolen, "a stolen site")),
        ("new_passphrase", body.new_passphrase.is_some(), (body.stolen, "a stolen site")),
        ("expected_digest", body.expected_digest.is_some(), (body.stolen, "a stolen site")),
        ("stolen", body.stolen, replacement),
        ("confirm_node_off", body.confirm_node_off, replacement),
        ("location", body.location.is_some(), replacement),
        ("passphrase", body.passphrase.is_some(), replacement),
        ("s3", body.s3.is_some(), replacement),
        ("backup", body.backup.is_some(), replacement),
        ("devices", !body.devices.is_empty(), replacement),
    ];
    match fields.into_iter().find(|(_, is_set, (applies, _))| *is_set && !applies) {
        Some((field, _, (_, case))) => Err(Failure::invalid(field, format!("applies only to {case}"))),
        None => Ok(()),
    }
}

fn complete_replacement(request: &mut AdoptCellSpare, cell: Option<&Cell>) -> Result<()> {
    let require =
        |field, is_given: bool, why: &str| is_given.then_some(()).ok_or_else(|| Failure::missing(field, why));
    if request.stolen {
        require(
            "new_location",
            request.new_location.is_some(),
            "is required after a theft, because the thief has the key of the repository",
        )?;
        require(
            "location",
            request.location.is_some(),
            "is required after a theft, because the thief may have sent the cell's last report. It is on the recovery sheet",
        )?;
        let new = request.new_passphrase.as_deref().map(holm_restic::normalised);
        let new =
            new.filter(|it| Some(it) != request.passphrase.as_deref().map(holm_restic::normalised).as_ref());
        require(
            "new_passphrase",
            new.is_some(),
            "is required after a theft, and must differ from the old passphrase, which the thief may know",
        )?;
        if new.is_some_and(|it| it.chars().count() < PASSPHRASE_MIN) {
            let why = format!("must have at least {PASSPHRASE_MIN} characters");
            return Err(Failure::invalid("new_passphrase", why));
        }
    }
    if request.backup.as_ref().is_some_and(String::is_empty) {
        return Err(Failure::invalid("backup", "must not be empty"));
    }
    request.location = request.location.take().or_else(|| cell?.summary.as_ref()?.repository.clone());
    require(
        "location",
        request.location.is_some(),
        "is required, because the cell has reported no repository. It is on the recovery sheet",
    )?;
    require("passphrase", request.passphrase.is_some(), "is required. It is on the recovery sheet")?;
    match request.location.iter().chain(&request.new_location).find(|it| it.starts_with(S3)) {
        Some(place) => {
            require("s3", request.s3.is_some(), &format!("is required for {place}")).map_err(|failure| {
                failure.hint("set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
            })?
        }
        None => request.s3 = None,
    }
    require(
        "confirm_node_off",
        request.confirm_node_off || request.stolen || request.dry_run,
        "is required. It confirms that all machines of the cell are off and will stay off",
    )
}
