//! `/v1/usb` and `/v1/usb-devices`: the USB devices of the nodes, and their names.

use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{CreateUsbDevice, Deleted, List, ListQuery, ProjectListQuery, ReadQuery, UsbDevice, UsbEntry};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::reply::{Kind, Outcome};
use holm_node_base::app::Shared;
use holm_node_ops::{Failure, Project, Result, usb};
use holm_node_server::{Answer, Change, Keys, MatchHeader, ProjectHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list_plugged, Reader, Project, AllCells, Relayed),
        route!(create, Administrator, Project, AllCells, Relayed => "Create {usb_device}", AtOnce),
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed),
        route!(delete, Administrator, Project, AllCells, Relayed => "Delete {usb_device=device}", Recorded),
    ]
}

/// List the USB devices of all nodes.
///
/// The named devices that no node has come last. A token that is limited to a project gets only the devices of that project.
#[documented(get, path = "/v1/usb", tag = "usb", params(ListQuery, ProjectHeader),
    responses((status = 200, body = List<UsbEntry>)))]
async fn list_plugged(request: ListRequest<UsbEntry>) -> Result<Answer<List<UsbEntry>>> {
    request.answer().await
}

/// Name a USB device, and give it to the project.
#[documented(post, path = "/v1/usb-devices", tag = "usb", params(WriteHeaders),
    request_body = CreateUsbDevice,
    responses((status = 201, body = UsbDevice)))]
async fn create(State(app): State<Shared>, change: Change<CreateUsbDevice>) -> Result<Answer<UsbDevice>> {
    let Change { body, intent } = change;
    let owner = app.raft.state().state.usb_devices.get(&body.name).map(|it| it.project.clone());
    let accepted = usb::create(&app, &intent, &body).await?;
    let state = &accepted.published.state;
    let device =
        state.usb_devices.get(&body.name).ok_or_else(|| Failure::gone(Kind::UsbDevice, &accepted))?;
    let (name, project) = (&device.name, &device.project);
    let moved = owner.filter(|owner| owner != project);
    let moved =
        moved.map(|owner| format!("USB device `{name}` has moved from project `{owner}` to `{project}`"));
    let warnings = moved.into_iter().chain(usb::warnings(state, device)).collect();
    let shown = UsbDevice { warnings, ..usb::shown(state, device) };
    let answer = Answer::accepted(StatusCode::CREATED, &accepted, shown).etag(device.revision.0);
    Ok(answer.location(format!("/v1/usb-devices/{}", device.name)))
}

/// List the named USB devices.
#[documented(get, path = "/v1/usb-devices", tag = "usb", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<UsbDevice>)))]
async fn list(request: ListRequest<UsbDevice>) -> Result<Answer<List<UsbDevice>>> {
    request.answer().await
}

/// Show a named USB device.
#[documented(get, path = "/v1/usb-devices/{device}", tag = "usb",
    params(("device" = String, Path, description = "Name"), ReadQuery, ProjectHeader),
    responses((status = 200, body = UsbDevice)))]
async fn show(request: ShowRequest<UsbDevice>) -> Result<Answer<UsbDevice>> {
    request.answer().await
}

/// Delete the name of a USB device.
///
/// This is refused while a VM has the device.
#[documented(delete, path = "/v1/usb-devices/{device}", tag = "usb",
    params(("device" = String, Path, description = "Name"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = usb::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<UsbDevice>(&accepted)
}

impl Listed for UsbEntry {
    /// The position in the list.
    type Key = usize;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<usize>) -> Result<impl Items<'a, Self>> {
        view.project.known(view.state)?;
        Ok(usb::entries(view.state, view.project)
            .into_iter()
            .enumerate()
            .filter(move |(at, _)| keys.contains(at)))
    }
}

impl Listed for UsbDevice {
    type Key = String;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<String>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let devices = view.state.usb_devices.values();
        let wanted = devices
            .filter(move |it| (query.all_projects || it.project == project) && keys.contains(&it.name));
        Ok(wanted.map(|device| (device.name.clone(), usb::shown(view.state, device))))
    }
}

impl Record for UsbDevice {
    const KIND: Kind = Kind::UsbDevice;
    type Id = String;

    fn find(state: &Model, project: &Project, name: &str) -> Result<String> {
        usb::find(state, project, name).map(|device| device.name.clone())
    }

    fn show(view: &View<'_>, id: &String) -> Option<Self> {
        view.state.usb_devices.get(id).map(|device| usb::shown(view.state, device))
    }

    changed_by!(Outcome::UsbDevice);
    name_and_revision!();
}
