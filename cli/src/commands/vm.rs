//! `holm vm …`

mod attach;
mod backup;
mod console;
mod copies;
mod copy;
mod create;
mod delete;
mod evacuate;
mod explain;
mod interface;
mod list;
mod log;
mod migrate;
mod move_to_cell;
mod networks;
pub mod pending;
mod port_forward;
mod power;
mod rename;
mod replay;
mod rescue;
mod resize;
mod restore;
mod set;
mod show;
mod ssh;
mod top;
mod tunnel;
mod user_data;
pub mod wait;

pub use self::power::seconds;
use super::Context;
use crate::args::vm::Verb;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => Box::pin(create::run(cx, *typed)).await,
        Verb::List(typed) => Box::pin(list::run(cx, &typed)).await,
        Verb::Show(typed) => show::run(cx, &typed).await,
        Verb::Start(typed) => Box::pin(power::start(cx, &typed)).await,
        Verb::Stop(typed) => Box::pin(power::stop(cx, &typed)).await,
        Verb::Reboot(typed) => Box::pin(power::reboot(cx, &typed)).await,
        Verb::Pause(typed) => Box::pin(power::pause(cx, &typed)).await,
        Verb::Resume(typed) => Box::pin(power::resume(cx, &typed)).await,
        Verb::Rename(typed) => rename::run(cx, &typed).await,
        Verb::Clone(typed) => Box::pin(copy::clone(cx, &typed)).await,
        Verb::Rebuild(typed) => Box::pin(copy::rebuild(cx, &typed)).await,
        Verb::Rescue(typed) => Box::pin(rescue::rescue(cx, &typed)).await,
        Verb::Unrescue(typed) => Box::pin(rescue::unrescue(cx, &typed)).await,
        Verb::Delete(typed) => Box::pin(delete::run(cx, &typed)).await,
        Verb::Top(typed) => Box::pin(top::run(cx, &typed)).await,
        Verb::Usage(typed) => super::usage::print_history(cx, "vms", &typed.vm, &typed.period).await,
        Verb::Attach(typed) => Box::pin(attach::attach(cx, &typed)).await,
        Verb::Detach(typed) => Box::pin(attach::detach(cx, &typed)).await,
        Verb::Interface(verb) => Box::pin(interface::run(cx, verb)).await,
        Verb::Log(typed) => log::run(cx, &typed).await,
        Verb::Console(typed) => Box::pin(console::run(cx, &typed)).await,
        Verb::Ssh(typed) => Box::pin(ssh::run(cx, &typed)).await,
        Verb::PortForward(typed) => Box::pin(port_forward::run(cx, &typed)).await,
        Verb::Tunnel(typed) => Box::pin(tunnel::run(cx, &typed)).await,
        Verb::Explain(typed) => explain::run(cx, &typed).await,
        Verb::Replay(typed) => replay::run(cx, &typed).await,
        Verb::Set(typed) => Box::pin(set::run(cx, &typed)).await,
        Verb::Copies(verb) => Box::pin(copies::run(cx, &verb)).await,
        Verb::Resize(typed) => Box::pin(resize::run(cx, &typed)).await,
        Verb::Evacuate(typed) => Box::pin(evacuate::run(cx, &typed)).await,
        Verb::Migrate(typed) => Box::pin(migrate::run(cx, &typed)).await,
        Verb::Move(typed) => Box::pin(move_to_cell::run(cx, &typed)).await,
        Verb::Backup(typed) => Box::pin(backup::run(cx, &typed)).await,
        Verb::Restore(typed) => Box::pin(restore::run(cx, &typed)).await,
        Verb::ResetState(typed) => evacuate::reset_state(cx, &typed).await,
    }
}
