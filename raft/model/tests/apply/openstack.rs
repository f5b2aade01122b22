//! Application credentials, revoked sessions, queued images and networks without a subnet, as apply decides them.

use std::collections::BTreeMap;

use holm_model::access::{AccessRole, Delegation};
use holm_model::command::*;
use holm_model::image::ImageKind;
use holm_model::network::NetworkKind;
use holm_model::secret::{Digest, Secret};
use holm_model::*;
use uuid::Uuid;

fn id(n: u128) -> Uuid {
    Uuid::from_u128(n)
}

fn tell_at(state: &mut State, at: u64, project: &str, command: Command) -> Result<(), Reason> {
    let actor = Actor { name: "test".into(), project: project.into() };
    let proposal = Proposal { key: None, seen: state.revision, actor, command };
    let reply = apply(state, &Entry::new(Timestamp(at), proposal)).reply;
    invariant::check(state).unwrap();
    match reply {
        Reply::Done(_) => Ok(()),
        Reply::Rejected(reason) => Err(reason),
        other => panic!("{other:?}"),
    }
}

fn tell(state: &mut State, command: Command) -> Result<(), Reason> {
    tell_at(state, 1, "default", command)
}

/// A cluster with one node and the projects `default` and `shop`.
fn cluster() -> State {
    let mut state = State::default();
    let first_node = AddNode { name: "n1".into(), peer_addr: "h:1".into(), api_addr: "h:2".into() };
    let init = InitCluster { cluster: ClusterId(id(1)), name: "c".into(), first_node };
    tell(&mut state, Command::InitCluster(init)).unwrap();
    let shop = CreateProject { id: ProjectId(id(2)), name: "shop".into(), description: String::new() };
    tell(&mut state, Command::CreateProject(shop)).unwrap();
    state
}

fn credential(name: &str, owner: &str, role: AccessRole, project: &str) -> Command {
    Command::CreateCredential(CreateCredential {
        name: name.into(),
        secret: Digest::of(name.as_bytes()),
        role,
        expires_at: None,
        delegation: Delegation {
            id: id(name.bytes().map(u128::from).sum()),
            owner: Digest::of(owner.as_bytes()),
            label: name.into(),
            description: String::new(),
            project: project.into(),
        },
    })
}

#[test]
fn credential_never_exceeds_or_outlives_its_owner() {
    let mut state = cluster();
    let anna = CreateAccessToken {
        name: "anna".into(),
        secret: Digest::of(b"anna"),
        role: AccessRole::Operator,
        project: Some("shop".into()),
        ttl_ms: Some(3_600_000),
        cells: Vec::new(),
        person: None,
        is_service: false,
    };
    tell(&mut state, Command::CreateAccessToken(anna)).unwrap();
    tell(&mut state, credential("ci", "anna", AccessRole::Operator, "shop")).unwrap();
    let tokens = &state.access.access_tokens;
    assert_eq!(tokens["ci"].expires_at, tokens["anna"].expires_at);
    assert_eq!(tokens["ci"].project.as_deref(), Some("shop"));

    for (at, owner, role, project) in [
        (1, "anna", AccessRole::Administrator, "shop"),
        (1, "anna", AccessRole::Reader, "default"),
        (1, "ci", AccessRole::Reader, "shop"),
        (1, "nobody", AccessRole::Reader, "shop"),
        (3_600_002, "anna", AccessRole::Reader, "shop"),
    ] {
        let refused = tell_at(&mut state.clone(), at, "default", credential("more", owner, role, project));
        assert!(refused.is_err(), "{owner} {role:?} {project}");
    }

    let delete = DeleteAccessToken { name: "anna".into(), expected: None };
    tell(&mut state, Command::DeleteAccessToken(delete)).unwrap();
    assert!(state.access.access_tokens.is_empty());
}

#[test]
fn revoked_sessions_are_forgotten_when_they_expire_and_enabling_again_keeps_the_key() {
    let mut state = cluster();
    let enable = |byte| Command::SetOpenStack(SetOpenStack { key: Some(Secret::new(vec![byte; 32])) });
    let revoke = |n, end| Command::RevokeSession(RevokeSession { id: id(n), expires_at: Timestamp(end) });
    tell(&mut state, enable(1)).unwrap();
    tell(&mut state, revoke(1, 10)).unwrap();
    tell(&mut state, revoke(2, 30)).unwrap();
    tell(&mut state, enable(2)).unwrap();
    tell_at(&mut state, 20, "default", revoke(3, 30)).unwrap();
    let api = state.openstack.as_ref().unwrap();
    assert_eq!(api.key.reveal(), &[1; 32]);
    assert_eq!(api.revoked.keys().copied().collect::<Vec<_>>(), [id(2), id(3)]);

    let (before, api) = (api.revision, state.openstack.as_mut().unwrap());
    api.revoked.extend((10..).take(openstack::REVOKED_MAX).map(|n| (id(n), Timestamp(30))));
    tell_at(&mut state, 20, "default", revoke(4, 30)).unwrap();
    let api = state.openstack.as_ref().unwrap();
    assert!(api.revision > before && api.revoked.is_empty(), "a full list ends all sessions");
}

fn file(n: u128, sha256: &str) -> CreateImage {
    CreateImage {
        disk: None,
        id: ImageId(id(n)),
        name: "debian".into(),
        kind: ImageKind::Kernel,
        size_bytes: 1,
        sha256: sha256.into(),
        holder: NodeId(1),
        properties: BTreeMap::new(),
    }
}

#[test]
fn queued_image_holds_its_name_and_is_filled_once_by_its_project() {
    let (mut state, image, sum) = (cluster(), ImageId(id(5)), "a".repeat(64));
    let properties = BTreeMap::from([("holm:protected".to_owned(), "true".to_owned())]);
    let queue = QueueImage { id: image, name: "debian".into(), properties: properties.clone() };
    tell(&mut state, Command::QueueImage(queue)).unwrap();
    assert!(matches!(tell(&mut state, Command::CreateImage(file(6, &sum))), Err(Reason::NameTaken { .. })));
    assert!(tell_at(&mut state, 1, "shop", Command::FillImage(file(5, &sum))).is_err());
    assert!(tell(&mut state, Command::FillImage(file(5, "no checksum"))).is_err());
    assert!(state.queued_images.contains_key(&image), "a refused file leaves the image queued");

    tell(&mut state, Command::FillImage(file(5, &sum))).unwrap();
    assert!(state.queued_images.is_empty());
    assert_eq!(state.images[&image].properties, properties);
    assert!(tell(&mut state, Command::FillImage(file(5, &"b".repeat(64)))).is_err());

    let delete = || Command::DeleteImage(DeleteImage { id: image, expected: None });
    let protect = |value: Option<&str>| {
        let properties = [("holm:protected".to_owned(), value.map(str::to_owned))].into();
        Command::UpdateImage(UpdateImage { id: image, name: None, properties, expected: None })
    };
    assert!(tell(&mut state, delete()).is_err());
    assert!(tell(&mut state, protect(Some("perhaps"))).is_err());
    tell(&mut state, protect(None)).unwrap();
    tell(&mut state, delete()).unwrap();
}

#[test]
fn network_keeps_its_id_and_name_while_its_subnet_comes_and_goes() {
    let mut state = cluster();
    let empty = |n, name: &str| {
        let (id, description) = (NetworkId(id(n)), "The tills".into());
        Command::PutEmptyNetwork(PutEmptyNetwork { id, name: name.into(), description, expected: None })
    };
    let subnet = |n| {
        Command::AddSubnet(CreateNetwork {
            id: NetworkId(id(n)),
            name: String::new(),
            kind: NetworkKind::Nat { subnet: "10.90.0.0/24".parse().unwrap() },
            settings: Default::default(),
        })
    };
    let (tills, cameras) = (NetworkId(id(7)), NetworkId(id(8)));
    tell(&mut state, empty(7, "tills")).unwrap();
    assert!(matches!(tell(&mut state, empty(8, "tills")), Err(Reason::NameTaken { .. })));
    tell(&mut state, empty(8, "cameras")).unwrap();
    assert!(tell_at(&mut state, 1, "shop", subnet(7)).is_err());
    tell(&mut state, subnet(7)).unwrap();
    assert_eq!(state.networks[&tills].name, "tills");
    assert!(tell(&mut state, subnet(8)).is_err(), "subnets cannot overlap");
    assert!(state.empty_networks.contains_key(&cameras));

    tell(&mut state, Command::RemoveSubnet(DeleteNetwork { id: tills, expected: None })).unwrap();
    assert_eq!(state.empty_networks[&tills].description, "The tills");
    tell(&mut state, subnet(8)).unwrap();
    tell(&mut state, Command::DeleteNetwork(DeleteNetwork { id: tills, expected: None })).unwrap();
    assert!(state.empty_networks.is_empty());
}
