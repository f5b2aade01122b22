//! `holm vm …`

mod accept_loss;
mod attach;
pub mod backup;
mod cd;
mod console;
mod copies;
pub(super) mod copy;
mod create;
mod delete;
mod download;
mod evacuate;
mod explain;
mod export;
mod guest;
mod history;
mod interface;
mod iso;
mod list;
mod log;
mod migrate;
mod move_to_cell;
mod networks;
mod password;
pub mod pending;
mod port_forward;
pub mod power;
mod rename;
mod replay;
mod rescue;
mod resize;
pub mod restore;
mod screen;
mod screen_advice;
mod screenshot;
mod set;
mod show;
mod ssh;
mod top;
mod tunnel;
mod user_data;
pub mod wait;

pub use self::power::seconds;
use futures::FutureExt;

use super::Context;
use crate::args::vm::Verb;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => create::run(cx, *typed).boxed_local().await,
        Verb::List(typed) => list::run(cx, &typed).boxed_local().await,
        Verb::Show(typed) => show::run(cx, &typed).boxed_local().await,
        Verb::Start(typed) => power::start(cx, &typed).boxed_local().await,
        Verb::Stop(typed) => power::stop(cx, &typed).boxed_local().await,
        Verb::Reboot(typed) => power::reboot(cx, &typed).boxed_local().await,
        Verb::Pause(typed) => power::pause(cx, &typed).boxed_local().await,
        Verb::Resume(typed) => power::resume(cx, &typed).boxed_local().await,
        Verb::Rename(typed) => rename::run(cx, &typed).boxed_local().await,
        Verb::Clone(typed) => copy::clone(cx, &typed).boxed_local().await,
        Verb::Rebuild(typed) => copy::rebuild(cx, &typed).boxed_local().await,
        Verb::Rescue(typed) => rescue::rescue(cx, &typed).boxed_local().await,
        Verb::Insert(typed) => cd::insert(cx, &typed).boxed_local().await,
        Verb::Eject(typed) => cd::eject(cx, &typed).boxed_local().await,
        Verb::Guest { vm } => guest::run(cx, &vm).boxed_local().await,
        Verb::Unrescue(typed) => rescue::unrescue(cx, &typed).boxed_local().await,
        Verb::Delete(typed) => delete::run(cx, &typed).boxed_local().await,
        Verb::Top(typed) => top::run(cx, &typed).boxed_local().await,
        Verb::Usage(typed) => {
            super::usage::print_history(cx, "vms", &typed.vm, &typed.period).boxed_local().await
        }
        Verb::Attach(typed) => attach::attach(cx, &typed).boxed_local().await,
        Verb::Detach(typed) => attach::detach(cx, &typed).boxed_local().await,
        Verb::Interface(verb) => interface::run(cx, verb).boxed_local().await,
        Verb::Log(typed) => log::run(cx, &typed).boxed_local().await,
        Verb::Console(typed) => console::run(cx, &typed).boxed_local().await,
        Verb::Screen(typed) => screen::run(cx, &typed).boxed_local().await,
        Verb::Screenshot(typed) => screenshot::run(cx, &typed).boxed_local().await,
        Verb::Ssh(typed) => ssh::run(cx, &typed).boxed_local().await,
        Verb::PortForward(typed) => port_forward::run(cx, &typed).boxed_local().await,
        Verb::Tunnel(typed) => tunnel::run(cx, &typed).boxed_local().await,
        Verb::History(typed) => history::run(cx, &typed).boxed_local().await,
        Verb::Explain(typed) => explain::run(cx, &typed).boxed_local().await,
        Verb::Replay(typed) => replay::run(cx, &typed).boxed_local().await,
        Verb::Set(typed) => set::run(cx, &typed).boxed_local().await,
        Verb::Copies(verb) => copies::run(cx, &verb).boxed_local().await,
        Verb::Resize(typed) => resize::run(cx, &typed).boxed_local().await,
        Verb::Evacuate(typed) => evacuate::run(cx, &typed).boxed_local().await,
        Verb::Migrate(typed) => migrate::run(cx, &typed).boxed_local().await,
        Verb::Move(typed) => move_to_cell::run(cx, &typed).boxed_local().await,
        Verb::Backup(typed) => backup::run(cx, &typed).boxed_local().await,
        Verb::Restore(typed) => restore::run(cx, &typed).boxed_local().await,
        Verb::Export(typed) => export::run(cx, &typed).boxed_local().await,
        Verb::AcceptLoss(typed) => accept_loss::run(cx, &typed).boxed_local().await,
        Verb::ResetState(typed) => evacuate::reset_state(cx, &typed).boxed_local().await,
    }
}
