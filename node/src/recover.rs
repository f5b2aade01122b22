//! `holmd recover`: goes on after a majority of the voters was lost for good. Without options it changes nothing, and says how
//! it stands and what to type. With them it writes a plan, which the running daemon restarts to carry out.

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, bail};
use holm_raft::generation::plan::Plan;
use holm_raft::generation::survey::{Member, Survey, SurveyResults, generation_at, survey};
use holm_raft::generation::verdict::Verdict;
use holm_raft::generation::{Superseded, plan};
use holm_raft::identity::{Generation, Identity};

use crate::cli::Recover;
use crate::config::Config;

/// Longest wait for the daemon to carry out a plan. A service manager may first have to start it again.
const PATIENCE: Duration = Duration::from_secs(60);
const SOCKET_WAIT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(200);
/// How often the daemon looks for a plan.
const LOOK: Duration = Duration::from_millis(500);

/// `holmd recover`
///
/// # Errors
/// When nothing is to be recovered here, or a needed statement is missing; the message says what to type.
pub fn run(args: &Recover) -> Result<()> {
    let data_dir = std::path::absolute(&args.data_dir)?;
    let config = Config::read(&data_dir)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(recover(args, &data_dir, &config.peer.advertised()))
}

/// Returns when a plan waits to be carried out by the next start of the daemon.
pub async fn until_planned(data_dir: &Path) {
    while !matches!(Plan::read(data_dir), Ok(Some(_))) {
        tokio::time::sleep(LOOK).await;
    }
}

async fn recover(args: &Recover, data_dir: &Path, addr: &str) -> Result<()> {
    let command = Command { data_dir };
    if let Some(plan) = Plan::read(data_dir)? {
        say("A recovery of this node is under way already.");
        return finish(data_dir, addr, plan.generation).await;
    }
    if let Some(member) = args.follow.as_deref().filter(|member| !member.is_empty()) {
        let own = Identity::load(data_dir)?.generation();
        return match generation_at(data_dir, addr, member).await? {
            Some(generation) if generation.group == own.group => bail!(
                "this node and the one at {member} are of the same generation: there is nothing to follow"
            ),
            Some(generation) => follow(data_dir, addr, generation).await,
            None => bail!(
                "no member of this node's cluster answers at {member}: name the peer service of one, port 7461 unless set"
            ),
        };
    }
    let Some(found) = survey(data_dir, addr).await? else {
        return match Superseded::remembered(data_dir)? {
            Some(superseded) if args.follow.is_some() => {
                follow(data_dir, addr, superseded.found.generation).await
            }
            Some(superseded) => bail!("{superseded}"),
            None => bail!(
                "the daemon of this node does not answer at {addr}: start it (`systemctl start holmd`), then run this again"
            ),
        };
    };
    let verdict = found.verdict();
    if let (Verdict::Follow { generation, .. }, true) = (&verdict, args.follow.is_some()) {
        return follow(data_dir, addr, *generation).await;
    }
    if args.follow.is_some() {
        bail!(
            "no other node that answers belongs to a later generation of the cluster: there is nothing to follow. If the cluster was \
             restored from a backup, name one of its members: `holmd recover --follow HOST:PORT`"
        );
    }
    if args.confirm_node_off.is_empty() {
        say(&picture(&found, SystemTime::now()));
        say(&advice(&found, &verdict, command));
        return Ok(());
    }
    let Verdict::Lost { missing, is_complete } = &verdict else {
        bail!("{}", advice(&found, &verdict, command))
    };
    check_statements(&found, missing, &args.confirm_node_off, command)?;
    // Others than voters may be stated off too.
    let is_off = |member: &&Member| is_stated(member, &args.confirm_node_off);
    let off = found.own.members.iter().filter(is_off).map(|member| member.node).collect();
    let plan = Plan::open(found.own.generation, *is_complete, off);
    plan.write(data_dir)?;
    say(&format!(
        "`{}` opens generation {} of the cluster. VMs keep running.",
        found.own.name, plan.generation.number
    ));
    finish(data_dir, addr, plan.generation).await?;
    say(&after(&found, missing));
    Ok(())
}

async fn follow(data_dir: &Path, addr: &str, generation: Generation) -> Result<()> {
    Plan::follow(generation).write(data_dir)?;
    say(&format!("This node follows the cluster to generation {}. VMs keep running.", generation.number));
    finish(data_dir, addr, generation).await
}

/// Waits until the daemon has carried out the plan.
async fn finish(data_dir: &Path, addr: &str, generation: Generation) -> Result<()> {
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE {
        let own = survey(data_dir, addr).await.ok().flatten().map(|found| found.own.generation);
        if own == Some(generation) {
            await_socket(data_dir).await?;
            say("Done.");
            return Ok(());
        }
        tokio::time::sleep(PAUSE).await;
    }
    match plan::Plan::read(data_dir)? {
        Some(_) => {
            bail!("the daemon does not run: the recovery goes on when it starts (`systemctl start holmd`)")
        }
        None => bail!("the daemon does not answer at {addr} yet; its log says why (`journalctl -u holmd`)"),
    }
}

/// Waits until `holm` can reach the restarted daemon, which opens its socket shortly after its peer service. A daemon that was
/// started with `--run-dir` has the socket elsewhere, so the wait is short.
async fn await_socket(data_dir: &Path) -> Result<()> {
    let (socket, begun) = (Config::read(data_dir)?.run_dir.join("api.sock"), Instant::now());
    while tokio::net::UnixStream::connect(&socket).await.is_err() && begun.elapsed() < SOCKET_WAIT {
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

/// Writes the commands that are to be typed.
#[derive(Clone, Copy)]
struct Command<'a> {
    data_dir: &'a Path,
}

impl Command<'_> {
    fn with(self, options: &str) -> String {
        let data_dir = if self.data_dir == Path::new("/var/lib/holm") {
            String::new()
        } else {
            format!(" --data-dir {}", self.data_dir.display())
        };
        format!("holmd recover{data_dir}{options}")
    }

    fn confirming(self, missing: &[Member]) -> String {
        self.with(
            &missing.iter().map(|node| format!(" --confirm-node-off {}", node.name)).collect::<String>(),
        )
    }
}

/// What each node has, as a table.
fn picture(found: &SurveyResults, now: SystemTime) -> String {
    let own = &found.own;
    let mut lines = vec![["NODE", "VOTES", "LAST ENTRY", "REVISION", "HEARD A LEADER"].map(str::to_owned)];
    let here = own.members.iter().find(|member| member.node == own.node);
    let here = here.map(|member| (member, Some(own)));
    let others = found.others.iter().map(|(member, survey)| (member, survey.as_ref()));
    for (member, survey) in here.into_iter().chain(others) {
        let votes = own.voters.iter().any(|voters| voters.contains(&member.node));
        let [entry, revision, heard] = match survey {
            Some(survey) => {
                let (term, index) = survey.last_log;
                [format!("{index} (term {term})"), survey.revision.to_string(), heard(survey)]
            }
            None => ["does not answer".to_owned(), String::new(), String::new()],
        };
        lines.push([
            member.name.clone(),
            if votes { "yes" } else { "no" }.to_owned(),
            entry,
            revision,
            heard,
        ]);
    }
    let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
    let widths: [usize; 5] = std::array::from_fn(width);
    let mut text = format!(
        "Cluster `{}`, generation {}, as `{}` sees it:\n\n",
        own.cluster_name, own.generation.number, own.name
    );
    for line in &lines {
        let cells = line.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        let _ = writeln!(text, "  {}", cells.collect::<Vec<_>>().join("  ").trim_end());
    }
    if let Some((at, what)) = &own.last_change {
        let at = SystemTime::UNIX_EPOCH + Duration::from_millis(at.0);
        let ago = now.duration_since(at).unwrap_or_default();
        let _ = write!(text, "\nThe last change that `{}` knows is {}: {what}.", own.name, words(ago));
    }
    text
}

fn heard(survey: &Survey) -> String {
    survey.heard_ms.map_or_else(|| "not since its start".to_owned(), |ms| words(Duration::from_millis(ms)))
}

/// A time in the past, to the second.
fn words(ago: Duration) -> String {
    format!("{} ago", humantime::format_duration(Duration::from_secs(ago.as_secs())))
}

/// What to do, and what it costs.
fn advice(found: &SurveyResults, verdict: &Verdict, command: Command<'_>) -> String {
    let own = &found.own;
    match verdict {
        Verdict::Whole => "A majority of the voters answers, so there is nothing to recover. If the cluster accepts no change all \
                           the same, `holm check` says why."
            .to_owned(),
        Verdict::Follow { generation, member } => format!(
            "`{}` belongs to generation {} of this cluster: it was recovered without this node. To bring this node back with its \
             node id and its VMs:\n\n  {}\n\nIt loses only what that generation does not know.",
            member.name,
            generation.number,
            command.with(" --follow")
        ),
        Verdict::Behind(member) => format!(
            "`{}` has all of the cluster's changes that `{}` has, or more, and only one of them may go on. Run `holmd recover` there.",
            member.name, own.name
        ),
        Verdict::Empty => format!(
            "`{}` has got nothing of generation {} of the cluster yet, and does not know its other nodes. Start them, or run \
             `holmd recover` on one of them.",
            own.name, own.generation.number
        ),
        Verdict::Lost { missing, is_complete } => {
            let names = names(missing);
            format!(
                "Too few voters answer, so the cluster accepts no change. If you can start {names}, do that: nothing is lost then, \
                 and nothing has to be typed.\n\n\
                 To go on without {names}: {}\n\n\
                 First switch off {names}, or pull the plug: a machine that still runs would run its VMs a second time. Then \
                 state that it is off by typing\n\n  {}",
                loss(own, *is_complete),
                command.confirming(missing)
            )
        }
    }
}

/// What going on costs, at most.
fn loss(own: &Survey, is_complete: bool) -> String {
    if is_complete {
        return "no change that the cluster has acknowledged is lost.".to_owned();
    }
    let since = match own.heard_ms {
        Some(ms) => format!("since `{}` last heard a leader, {}", own.name, words(Duration::from_millis(ms))),
        None => format!("after the last one that `{}` knows", own.name),
    };
    format!(
        "at most, changes are lost that the cluster acknowledged {since}. VMs that this leaves in doubt are stopped and deleted \
         nowhere: `holm node orphans` lists them."
    )
}

fn names(nodes: &[Member]) -> String {
    let names: Vec<_> = nodes.iter().map(|node| format!("`{}`", node.name)).collect();
    match names.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => names.concat(),
    }
}

/// Each missing voter must be stated off, and nothing that answers can be.
fn check_statements(
    found: &SurveyResults,
    missing: &[Member],
    stated: &[String],
    command: Command<'_>,
) -> Result<()> {
    for name in stated {
        let is_it = |member: &&Member| member.name == *name || member.node.to_string() == *name;
        let member = found.own.members.iter().find(is_it);
        let member = member.with_context(|| format!("there is no node `{name}` in the cluster"))?;
        let answers =
            |(other, survey): &(Member, Option<Survey>)| other.node == member.node && survey.is_some();
        if member.node == found.own.node || found.others.iter().any(answers) {
            bail!("`{}` answers, so it is not off. Nothing was changed", member.name);
        }
    }
    let open: Vec<_> = missing.iter().filter(|node| !is_stated(node, stated)).cloned().collect();
    if !open.is_empty() {
        bail!(
            "{} does not answer either, and must be off too. Nothing was changed. If it is off:\n\n  {}",
            names(&open),
            command.confirming(missing)
        );
    }
    Ok(())
}

fn is_stated(node: &Member, stated: &[String]) -> bool {
    stated.iter().any(|name| *name == node.name || *name == node.node.to_string())
}

/// Names the commands that follow after a new generation was opened.
fn after(found: &SurveyResults, missing: &[Member]) -> String {
    let mut text = String::new();
    for (member, _) in found.others.iter().filter(|(_, survey)| survey.is_some()) {
        let _ = writeln!(text, "Next, on `{}`: `holmd recover --follow`", member.name);
    }
    let lost = names(missing);
    let _ = writeln!(
        text,
        "The records of {lost} stay, with their VMs. On a machine that comes back, run `holmd recover --follow`. For each \
         that is permanently lost, run `holm node remove NAME --confirm-node-off`. Then `holm vm start VM` starts each of its VMs \
         on another node, with a new disk. `holm check` lists the remaining steps."
    );
    text.trim_end().to_owned()
}

fn say(text: &str) {
    // Standard output may be closed, which must not end a recovery.
    let _ = writeln!(std::io::stdout(), "{text}");
}
