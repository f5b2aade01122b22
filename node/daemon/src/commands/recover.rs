//! `holmd recover`: goes on after a majority of the voters was lost for good. Without options it changes nothing, and says how
//! it stands and what to type. With them it writes a plan, which the running daemon restarts to carry out.

mod advice;
mod decision;
mod rivals;

use std::time::SystemTime;

use anyhow::{Context, Result, bail};
use holm_node_base::config::Config;
use holm_raft::generation::Superseded;
use holm_raft::generation::plan::Plan;
use holm_raft::generation::survey::{Member, Survey, SurveyResults, survey, survey_at};
use holm_raft::generation::verdict::Verdict;
use holm_raft::identity::{Generation, Identity};

pub(super) use self::advice::{ACCESS_RETURNS, CommandLine, copies_in_doubt};
use self::advice::{advice, names, next_steps, node_table};
pub(super) use self::decision::{Decision, Unfinished};
use super::output::print;
use crate::cli::Recover;

const NO_DAEMON: &str = "the daemon of this node does not respond. Start it with `systemctl start holmd`, and then run this command again";

/// `holmd recover`
///
/// # Errors
/// When nothing is to be recovered here, or a needed statement is missing; the message says what to type.
pub fn run(args: &Recover) -> Result<()> {
    let data_dir = std::path::absolute(&args.data_dir)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let decision = runtime.block_on(decide(args, CommandLine { data_dir: &data_dir, remote: None }))?;
    runtime.block_on(decision.carry_out(&data_dir, &mut print))
}

pub(super) async fn decide(args: &Recover, command: CommandLine<'_>) -> Result<Decision> {
    let data_dir = command.data_dir;
    let addr = &Config::read(data_dir)?.peer.advertised();
    if let plan @ Some(_) = Plan::read(data_dir)? {
        let before = "A recovery of this node is already in progress.".to_owned();
        return Ok(Decision { plan, is_written: true, before, ..Decision::default() });
    }
    if let Some(member) = args.follow.as_deref().filter(|member| !member.is_empty()) {
        let own = Identity::load(data_dir)?.generation();
        return match survey_at(data_dir, addr, member).await? {
            Some(other) if other.generation.group == own.group => bail!(
                "--follow is not needed, because this node and the node at {member} belong to the same generation of the \
                 cluster"
            ),
            Some(other) if other.generation.is_rival_of(own) => {
                let found = survey(data_dir, addr).await?.context(NO_DAEMON)?;
                rivals::follow(&found.own, &other, member)
            }
            Some(other) => Ok(follow(other.generation)),
            None => bail!(
                "no node of this cluster responds at {member}. Give --follow the peer address of a running node, which has \
                 port 7461 by default"
            ),
        };
    }
    let Some(found) = survey(data_dir, addr).await? else {
        return match Superseded::remembered(data_dir)? {
            Some(superseded) if args.follow.is_some() => Ok(follow(superseded.found.generation)),
            Some(superseded) => bail!("{superseded}"),
            None => bail!(
                "the daemon of this node does not respond at {addr}. Start it with `systemctl start holmd`, and then run this \
                 command again"
            ),
        };
    };
    let verdict = found.verdict();
    if let (Verdict::Follow { generation, .. }, true) = (&verdict, args.follow.is_some()) {
        return Ok(follow(*generation));
    }
    let rivalry = rivals::find(data_dir, &found)?;
    match (&rivalry, &verdict) {
        (Some(rivalry), _) if args.follow.is_some() => {
            return rivals::follow_known(rivalry, &found, data_dir).await;
        }
        (Some(rivalry), Verdict::Whole) if args.keep => return rivals::keep(rivalry, &found),
        (Some(rivalry), Verdict::Whole) if args.confirm_node_off.is_empty() => {
            return Ok(Decision { before: rivals::advice(rivalry, &found, command), ..Decision::default() });
        }
        (None, _) if args.keep => {
            bail!("--keep is not needed, because this node has not met another recovery of its cluster")
        }
        _ if args.keep => bail!("{}", advice(&found, &verdict, command)),
        _ => {}
    }
    if args.follow.is_some() {
        bail!(
            "--follow found no reachable node with a later generation of the cluster. If the cluster was restored from a \
             backup, name one of its nodes with `holmd recover --follow HOST:PORT`"
        );
    }
    if args.confirm_node_off.is_empty() {
        let table = node_table(&found, SystemTime::now());
        return Ok(Decision {
            before: format!("{table}\n{}", advice(&found, &verdict, command)),
            ..Decision::default()
        });
    }
    let Verdict::Lost { missing, is_complete } = &verdict else {
        bail!("{}", advice(&found, &verdict, command))
    };
    check_confirmations(&found, missing, &args.confirm_node_off, command)?;
    // Others than voters may be stated off too.
    let is_off = |member: &&Member| is_confirmed(member, &args.confirm_node_off);
    let off = found.own.members.iter().filter(is_off).map(|member| member.node).collect();
    // The entries of a rival are lost too.
    let is_complete = *is_complete && rivalry.is_none();
    let plan = Plan::open(found.own.generation, is_complete, off);
    let before = format!(
        "Node `{}` is starting generation {} of the cluster. {} keep running.",
        found.own.name,
        plan.generation.number,
        if found.own.replicated_vms.is_empty() { "VMs" } else { "Pinned VMs" }
    );
    let after = Some(next_steps(&found, missing, is_complete, command));
    Ok(Decision {
        ends: Some(found.own.generation),
        plan: Some(plan),
        is_written: false,
        settles: rivalry,
        before,
        after,
    })
}

fn follow(generation: Generation) -> Decision {
    let before =
        format!("This node is rejoining the cluster in generation {}. VMs keep running.", generation.number);
    Decision { plan: Some(Plan::follow(generation)), before, ..Decision::default() }
}

/// Each missing voter must be stated off, and nothing that answers can be.
fn check_confirmations(
    found: &SurveyResults,
    missing: &[Member],
    stated: &[String],
    command: CommandLine<'_>,
) -> Result<()> {
    for name in stated {
        let is_it = |member: &&Member| member.name == *name || member.node.to_string() == *name;
        let member = found.own.members.iter().find(is_it);
        let member = member.with_context(|| format!("--confirm-node-off {name}: there is no node `{name}` in the cluster. Run `{}` without options to \
         list the nodes", command.on(&found.own.name)))?;
        let answers =
            |(other, survey): &(Member, Option<Survey>)| other.node == member.node && survey.is_some();
        if member.node == found.own.node || found.others.iter().any(answers) {
            bail!(
                "node `{}` responds, so it is not off. No data was changed. Do not name it in --confirm-node-off",
                member.name
            );
        }
    }
    let open: Vec<_> = missing.iter().filter(|node| !is_confirmed(node, stated)).cloned().collect();
    if !open.is_empty() {
        bail!(
            "every unreachable voter must be confirmed as off, and the confirmation is missing for {}. No data was \
             changed. After you have powered off all of them, run:\n\n  {}",
            names(&open),
            command.confirming(missing)
        );
    }
    Ok(())
}

fn is_confirmed(node: &Member, stated: &[String]) -> bool {
    stated.iter().any(|name| *name == node.name || *name == node.node.to_string())
}
