//! Calls each address of the top, until one of them wants this machine.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use axum::body::Body;
use futures::{Stream, StreamExt, stream};
use holm_api::cell_adoption::TopContact;
use holm_model::secret::Digest;
use holm_node_base::peer::frames::Socket;
use holm_node_base::peer::uplink::{self, Security};
use holm_node_base::spare::lobby::{PATH, PERIOD_MAX, PROTOCOL};
use holm_node_ops::cells::top_link::with_port;
use holm_trust::NodeKey;
use holm_vmm::durable::{self, Sync};
use hyper::{Request, StatusCode};
use tokio::time::{Instant, sleep};

/// In the data directory. The installer writes it too.
const FILE: &str = "spare-top.json";
const PERIOD_MIN: Duration = Duration::from_secs(1);

pub fn store(data_dir: &Path, typed: &[String], fingerprint: Option<String>) -> Result<()> {
    let address = |text: &String| {
        with_port(text).with_context(|| format!("--top {text} must have the form HOST or HOST:PORT"))
    };
    let contact = TopContact { addresses: typed.iter().map(address).collect::<Result<_>>()?, fingerprint };
    let path = data_dir.join(FILE);
    durable::replace(&path, &serde_json::to_vec(&contact)?, 0o644, Sync::Yes)
        .with_context(|| format!("cannot write {}", path.display()))
}

pub struct Dialler {
    pub addresses: Vec<String>,
    fingerprint: Option<Digest>,
    key: NodeKey,
    /// The calls are frequent after a start and after a dry run, because a person is waiting then.
    pub active_at: Cell<Instant>,
    /// The failure of the latest call to each address.
    failures: RefCell<BTreeMap<String, Option<String>>>,
}

impl Dialler {
    pub fn read(data_dir: &Path) -> Result<Self> {
        let damaged = || {
            format!("cannot read {}. Run `holmd spare --start --top ADDRESS`", data_dir.join(FILE).display())
        };
        let contact: Option<TopContact> = durable::read_json(&data_dir.join(FILE)).with_context(damaged)?;
        let (addresses, fingerprint) = contact.map(|it| (it.addresses, it.fingerprint)).unwrap_or_default();
        Ok(Self {
            addresses,
            fingerprint: fingerprint.map(|it| it.parse().ok().with_context(damaged)).transpose()?,
            key: NodeKey::generate(),
            active_at: Cell::new(Instant::now()),
            failures: RefCell::default(),
        })
    }

    /// The connections that the top has kept.
    pub fn connections<'a>(
        &'a self,
        greeting: &'a dyn Fn() -> String,
    ) -> impl Stream<Item = Box<dyn Socket>> + 'a {
        stream::select_all(self.addresses.iter().map(|address| {
            Box::pin(stream::repeat(()).filter_map(move |()| async move {
                let began = Instant::now();
                while began.elapsed() < (self.active_at.get().elapsed() / 20).clamp(PERIOD_MIN, PERIOD_MAX) {
                    sleep(PERIOD_MIN).await;
                }
                let called = self.call(address, greeting()).await;
                self.failures
                    .borrow_mut()
                    .insert(address.clone(), called.as_ref().err().map(ToString::to_string));
                called.ok()?
            }))
        }))
    }

    async fn call(&self, address: &str, greeting: String) -> io::Result<Option<Box<dyn Socket>>> {
        let request =
            Request::get(PATH).header(PROTOCOL, greeting).body(Body::empty()).map_err(io::Error::other)?;
        let security = Security::Tls { fingerprint: self.fingerprint, key: &self.key };
        match uplink::upgrade(address, security, PROTOCOL, request)
            .await?
            .map_err(|response| response.status())
        {
            Ok((connection, _)) => Ok(Some(connection.socket)),
            Err(StatusCode::NO_CONTENT) => Ok(None),
            Err(status) => {
                Err(io::Error::other(format!("it responds with {status}. The top needs Holm 0.7.0 or later")))
            }
        }
    }

    /// The lines for the screen. The private addresses of a top usually fail, which matters only if all others do too.
    pub fn status(&self) -> Vec<String> {
        let failures = self.failures.borrow();
        let line = |(address, why): (&String, &Option<String>)| {
            Some(format!("Cannot reach the top at {address}: {}", why.as_ref()?))
        };
        let all: Option<Vec<String>> = failures.iter().map(line).collect();
        all.unwrap_or_else(|| vec!["Connected to the top. Give the code to your administrator.".to_owned()])
    }
}
