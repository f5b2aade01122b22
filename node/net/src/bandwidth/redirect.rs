//! The filter that sends all frames of a guest through an `ifb` interface, because Linux can queue only frames that
//! leave an interface. The `ifb` interface returns each frame to the tap, so bridges and rules see no difference.

use netlink_packet_route::tc::{
    TcAction, TcActionAttribute, TcActionGeneric, TcActionMirror, TcActionMirrorOption, TcActionOption,
    TcActionType, TcAttribute, TcFilterU32, TcFilterU32Option, TcHandle, TcMessage, TcMirror,
    TcMirrorActionType, TcOption, TcU32Key, TcU32Selector, TcU32SelectorFlags,
};
use nix::libc;

/// The handle of the hook for arriving frames.
pub const HOOK: TcHandle = TcHandle::new(u16::MAX, 0);

/// The parent of the filters for arriving frames, in both kinds of hook (`ingress` and `clsact`).
pub const PARENT: TcHandle = TcHandle::new(u16::MAX, 0xfff2);

/// The priority that marks a filter as Holm's, and all protocols, as the header of a filter encodes them.
pub const PRIORITY_AND_PROTOCOL: u32 = 0x484d << 16 | (libc::ETH_P_ALL as u16).to_be() as u32;

/// The attributes of a filter that redirects every frame to the interface with number `to`.
pub fn attributes(to: u32) -> Vec<TcAttribute> {
    let mut generic = TcActionGeneric::default();
    generic.action = TcActionType::Stolen;
    let mirror = TcMirror::new(generic, TcMirrorActionType::EgressRedir, to);
    let mut action = TcAction::default();
    action.attributes = vec![
        TcActionAttribute::Kind(TcActionMirror::KIND.to_owned()),
        TcActionAttribute::Options(vec![TcActionOption::Mirror(TcActionMirrorOption::Params(mirror))]),
    ];
    // A key without a mask matches every frame. More kernels have `u32` than `matchall`.
    let mut selector = TcU32Selector::default();
    selector.flags = TcU32SelectorFlags::Terminal;
    selector.keys = vec![TcU32Key::default()];
    let options = [TcFilterU32Option::Selector(selector), TcFilterU32Option::Action(vec![action])];
    vec![
        TcAttribute::Kind(TcFilterU32::KIND.to_owned()),
        TcAttribute::Options(options.map(TcOption::U32).into()),
    ]
}

/// The number of the interface to which `filter` redirects. It is 0 once that interface is deleted.
pub fn target(filter: &TcMessage) -> Option<u32> {
    let options = filter.attributes.iter().find_map(|attribute| match attribute {
        TcAttribute::Options(options) => Some(options),
        _ => None,
    })?;
    let action = options.iter().find_map(|option| match option {
        TcOption::U32(TcFilterU32Option::Action(actions)) => actions.first(),
        _ => None,
    })?;
    let options = action.attributes.iter().find_map(|attribute| match attribute {
        TcActionAttribute::Options(options) => Some(options),
        _ => None,
    })?;
    options.iter().find_map(|option| match option {
        TcActionOption::Mirror(TcActionMirrorOption::Params(mirror)) => Some(mirror.ifindex),
        _ => None,
    })
}
