//! Freezes the guest's file systems for a client, and thaws them when that client disconnects or its time is over. The shim makes all
//! calls to the agent, because the agent serves one connection at a time, and a stopped daemon could otherwise block the thaw.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::agent_call::{AgentCall, CallError};
use super::poll::{PollSet, Token};
use crate::guest_agent::{FREEZE_PATIENCE, ReplyError, parse};

const PATIENCE: Duration = Duration::from_secs(5);
const THAW_RETRY: Duration = Duration::from_secs(1);
/// A guest that never confirms a thaw must not prevent its migration for longer than this.
const THAW_AWAITED: Duration = Duration::from_secs(60);
const UNREACHED: &str = "the guest agent is not running, or does not listen on vsock";

#[derive(Clone, Copy, Debug)]
pub enum AgentRequest {
    Freeze { limit: Duration },
    Interfaces,
}

/// A response to a client: the agent's reply, or the reason for a failure or for the end of a freeze.
#[derive(Debug, PartialEq, Eq)]
pub struct Response {
    pub client: u64,
    pub result: Result<String, String>,
}

pub struct Agent {
    socket: PathBuf,
    /// A thaw has no client.
    call: Option<(AgentCall, Option<(u64, AgentRequest)>)>,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Thawed,
    Frozen {
        client: u64,
        until: Instant,
    },
    /// The guest may be frozen. The thaw is repeated until the agent confirms it.
    Thawing {
        since: Instant,
        retry_at: Instant,
    },
}

impl Agent {
    pub fn new(socket: PathBuf) -> Self {
        Self { socket, call: None, state: State::Thawed }
    }

    pub fn register<'a>(&'a self, set: &mut PollSet<'a>) {
        if let Some((call, _)) = &self.call {
            set.add(Token::Agent, call.descriptor(), true, false);
        }
    }

    pub fn deadline(&self) -> Option<Instant> {
        match (&self.call, self.state) {
            (Some((call, _)), _) => Some(call.deadline),
            (None, State::Frozen { until: at, .. } | State::Thawing { retry_at: at, .. }) => Some(at),
            (None, State::Thawed) => None,
        }
    }

    /// Whether the guest may be frozen, so that it must stay with this shim.
    pub fn awaits_thaw(&self, now: Instant) -> bool {
        match self.state {
            State::Thawed => matches!(self.call, Some((_, Some((_, AgentRequest::Freeze { .. }))))),
            State::Frozen { .. } => true,
            State::Thawing { since, .. } => now < since + THAW_AWAITED,
        }
    }

    pub fn is_busy(&self) -> bool {
        self.call.is_some() || self.state != State::Thawed
    }

    /// Begins a call while the agent is not busy. The error is the reason for a failure.
    pub fn begin(&mut self, client: u64, request: AgentRequest, now: Instant) -> Result<(), &'static str> {
        let (command, patience) = match request {
            AgentRequest::Freeze { .. } => ("guest-fsfreeze-freeze", FREEZE_PATIENCE),
            AgentRequest::Interfaces => ("guest-network-get-interfaces", PATIENCE),
        };
        let call = AgentCall::begin(&self.socket, command, patience, now).map_err(|_| UNREACHED)?;
        self.call = Some((call, Some((client, request))));
        Ok(())
    }

    /// Continues the call, and ends a freeze that `is_wanted` no longer allows for its client.
    pub fn advance(&mut self, now: Instant, is_wanted: impl Fn(u64) -> bool) -> Vec<Response> {
        let mut responses = Vec::new();
        if let Some(outcome) = self.call.as_mut().and_then(|(call, _)| call.advance(now)) {
            match self.call.take().and_then(|(_, purpose)| purpose) {
                Some((client, request)) => {
                    responses.push(Response { client, result: self.finish(client, request, outcome, now) });
                }
                None if outcome.is_ok_and(|reply| parse::<u64>(&reply).is_ok()) => self.state = State::Thawed,
                None => {}
            }
        }
        if let State::Frozen { client, until } = self.state
            && (now >= until || !is_wanted(client))
        {
            self.state = State::Thawing { since: now, retry_at: now };
            responses.push(Response { client, result: Err("the guest is being thawed".to_owned()) });
        }
        if let State::Thawing { retry_at, .. } = &mut self.state
            && self.call.is_none()
            && now >= *retry_at
        {
            *retry_at = now + THAW_RETRY;
            let call = AgentCall::begin(&self.socket, "guest-fsfreeze-thaw", FREEZE_PATIENCE, now);
            self.call = call.ok().map(|call| (call, None));
        }
        responses
    }

    /// A guest that has reset itself is not frozen. Returns the client that must learn of that.
    pub fn reset(&mut self) -> Option<Response> {
        let caller = self.call.take().and_then(|(_, purpose)| purpose).map(|(client, _)| client);
        let holder = match std::mem::replace(&mut self.state, State::Thawed) {
            State::Frozen { client, .. } => Some(client),
            State::Thawed | State::Thawing { .. } => None,
        };
        caller.or(holder).map(|client| Response { client, result: Err("the guest has rebooted".to_owned()) })
    }

    fn finish(
        &mut self,
        client: u64,
        request: AgentRequest,
        outcome: Result<String, CallError>,
        now: Instant,
    ) -> Result<String, String> {
        let reply = match outcome {
            Err(CallError::Unreached) => return Err(UNREACHED.to_owned()),
            Err(CallError::NoReply) => Err("the guest agent did not reply in time".to_owned()),
            Ok(reply) => Ok(reply),
        };
        let AgentRequest::Freeze { limit } = request else { return reply };
        self.state = State::Thawing { since: now, retry_at: now };
        let reply = reply?;
        match parse::<u64>(&reply) {
            Ok(0) => Err("the guest has no file system that can be frozen".to_owned()),
            Ok(_) => {
                self.state = State::Frozen { client, until: now + limit };
                Ok(reply)
            }
            // The agent undoes a freeze that has failed.
            Err(error @ ReplyError::Refused(_)) => {
                self.state = State::Thawed;
                Err(error.to_string())
            }
            Err(error) => Err(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::os::unix::net::{UnixListener, UnixStream};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);
    const FREEZE: &str = "{\"execute\":\"guest-fsfreeze-freeze\"}\n";
    const THAW: &str = "{\"execute\":\"guest-fsfreeze-thaw\"}\n";

    /// The test plays the guest, and decides the time.
    struct Rig {
        agent: Agent,
        listener: UnixListener,
        now: Instant,
        _dir: tempfile::TempDir,
    }

    impl Rig {
        fn freezing() -> Self {
            let dir = tempfile::tempdir_in(holm_testing::short_temp_dir()).unwrap();
            let (socket, now) = (dir.path().join("vsock"), Instant::now());
            let (listener, mut agent) = (UnixListener::bind(&socket).unwrap(), Agent::new(socket));
            listener.set_nonblocking(true).unwrap();
            agent.begin(1, AgentRequest::Freeze { limit: LIMIT }, now).unwrap();
            Self { agent, listener, now, _dir: dir }
        }

        fn advance(&mut self, by: Duration) -> Vec<Response> {
            self.now += by;
            self.agent.advance(self.now, |_| true)
        }

        fn receive(&mut self, expected: &str) -> UnixStream {
            let (mut stream, _) = self.listener.accept().unwrap();
            let (mut reader, mut lines) = (BufReader::new(stream.try_clone().unwrap()), String::new());
            stream.write_all(b"OK 1\n").unwrap();
            assert_eq!(self.advance(Duration::ZERO), []);
            reader.read_line(&mut lines).unwrap();
            reader.read_line(&mut lines).unwrap();
            assert_eq!(lines, format!("CONNECT 1234\n{expected}"));
            stream
        }

        fn serve(&mut self, expected: &str, reply: &str) -> Vec<Response> {
            writeln!(self.receive(expected), "{reply}").unwrap();
            self.advance(Duration::ZERO)
        }
    }

    #[test]
    fn guest_is_thawed_at_the_deadline_or_without_its_client() {
        for (wait, is_wanted) in [(LIMIT, true), (Duration::ZERO, false)] {
            let mut rig = Rig::freezing();
            assert!(rig.serve(FREEZE, r#"{"return": 2}"#)[0].result.is_ok());
            assert_eq!(rig.agent.deadline(), Some(rig.now + LIMIT));
            rig.now += wait;
            assert!(rig.agent.advance(rig.now, |_| is_wanted)[0].result.is_err());
            assert!(rig.agent.awaits_thaw(rig.now));
            rig.serve(THAW, r#"{"return": 2}"#);
            assert_eq!((rig.agent.awaits_thaw(rig.now), rig.agent.deadline()), (false, None));
        }
    }

    #[test]
    fn freeze_without_a_reply_is_thawed_until_the_agent_confirms() {
        let mut rig = Rig::freezing();
        let _silent = rig.receive(FREEZE);
        assert_eq!(
            rig.advance(FREEZE_PATIENCE)[0].result,
            Err("the guest agent did not reply in time".into())
        );
        rig.serve(THAW, "rubbish");
        assert!(rig.agent.is_busy());
        rig.advance(THAW_AWAITED);
        assert!(!rig.agent.awaits_thaw(rig.now), "the guest may migrate again");
        rig.serve(THAW, r#"{"return": 0}"#);
        assert_eq!(rig.agent.deadline(), None);
    }

    #[test]
    fn guest_without_an_agent_needs_no_thaw() {
        let mut rig = Rig::freezing();
        drop(rig.listener.accept().unwrap());
        assert_eq!(rig.advance(Duration::ZERO)[0].result, Err(UNREACHED.into()));
        assert_eq!(rig.agent.deadline(), None);
    }

    #[test]
    fn endless_reply_is_cut_off() {
        let mut rig = Rig::freezing();
        let mut stream = rig.receive(FREEZE);
        let responses = (0..100).find_map(|_| {
            stream.write_all(&[b'x'; 4096]).unwrap();
            Some(rig.advance(Duration::ZERO)).filter(|responses| !responses.is_empty())
        });
        assert!(responses.unwrap()[0].result.is_err());
    }
}
