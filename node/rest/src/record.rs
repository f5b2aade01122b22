//! Renders lists, single records and the results of writes. Each resource describes its records with [`Listed`] and
//! [`Record`].

use std::fmt::Display;
use std::marker::PhantomData;
use std::str::FromStr;
use std::sync::Arc;

use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use holm_api::{Deleted, List, ListQuery, Paged, ReadQuery};
use holm_model::State;
use holm_model::reply::{Kind, Outcome};
use holm_node_base::app::{App, Shared};
use holm_node_base::peer::lines::Lines;
use holm_node_ops::{Accepted, Failure, Intent, Project, Result, Snapshot};
use holm_node_server::{Answer, Change, Keys, Named, NoBody, Page, Query};
use holm_raft::{Handle, Published};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The data that answers are made from.
pub struct View<'a> {
    pub state: &'a State,
    pub raft: &'a Handle,
    pub lines: &'a Lines,
    /// The project that the request is about.
    pub project: &'a Project,
}

/// A kind of record that REST lists, in the shape that it shows.
pub trait Listed: Serialize + Sized + Send + 'static {
    /// Orders the list; `marker` holds one.
    type Key: FromStr + Display + Ord + Clone + Send;
    type Query: DeserializeOwned + Paged + Clone + Send;

    /// Iterates over the records with `keys` that match the query, in the order of their keys. Each is made only when
    /// it is taken.
    ///
    /// # Errors
    /// When the project does not exist, or the query names something else that does not.
    fn list<'a>(
        view: &'a View<'a>,
        query: &'a Self::Query,
        keys: Keys<Self::Key>,
    ) -> Result<impl Items<'a, Self>>;
}

/// Records with their keys.
pub trait Items<'a, T: Listed>: Iterator<Item = (T::Key, T)> + 'a {}

impl<'a, T: Listed, I: Iterator<Item = (T::Key, T)> + 'a> Items<'a, T> for I {}

/// A kind of record that REST shows and changes by its name or id.
pub trait Record: Serialize + Sized + Send + 'static {
    const KIND: Kind;
    type Id: Clone + ToString + Send + Sync + 'static;

    /// Finds the record that a read names.
    ///
    /// # Errors
    /// When the record or the project does not exist.
    fn find(state: &State, project: &Project, name: &str) -> Result<Self::Id>;

    /// The record that a write changed, by the outcome of its command.
    fn changed(outcome: &Outcome) -> Option<Self::Id>;

    fn show(view: &View<'_>, id: &Self::Id) -> Option<Self>;

    /// Empty for a record that has none.
    fn name(&self) -> &str;

    fn revision(&self) -> u64;
}

/// [`Record::changed`] for a record whose id is in this variant of the outcome.
macro_rules! changed_by {
    ($variant:path) => {
        fn changed(outcome: &Outcome) -> Option<Self::Id> {
            if let $variant(id) = outcome { Some(id.to_owned()) } else { None }
        }
    };
}

/// The name and the revision of a [`Record`] that has fields for them.
macro_rules! name_and_revision {
    () => {
        fn name(&self) -> &str {
            &self.name
        }

        fn revision(&self) -> u64 {
            self.revision
        }
    };
}

/// A request for a list.
pub struct ListRequest<T: Listed> {
    app: Shared,
    project: Project,
    query: T::Query,
}

impl<T: Listed> FromRequestParts<Shared> for ListRequest<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, app: &Shared) -> Result<Self> {
        let project = Project::from_request_parts(parts, app).await?;
        let Query(query) = Query::from_request_parts(parts, app).await?;
        Ok(Self { app: app.clone(), project, query })
    }
}

impl<T: Listed> ListRequest<T> {
    /// A request whose query the handler has read itself.
    pub fn new(app: Shared, project: Project, query: T::Query) -> Self {
        Self { app, project, query }
    }

    pub async fn answer(self) -> Result<Answer<List<T>>> {
        let Self { app, project, query } = self;
        let ListQuery { limit, marker, consistency } = query.clone().page();
        let page = Page::<T::Key>::new(limit, marker.as_deref())?;
        let snapshot = Snapshot::take(&app.raft, consistency).await?;
        let view = View { state: snapshot.state(), raft: &app.raft, lines: &app.lines, project: &project };
        let list = page.cut(view.state.revision, T::list(&view, &query, page.keys())?);
        Ok(Answer::read(&snapshot, list))
    }
}

/// A request for one record.
pub struct ShowRequest<T> {
    app: Shared,
    project: Project,
    name: String,
    query: ReadQuery,
    record: PhantomData<fn() -> T>,
}

impl<T: Record> FromRequestParts<Shared> for ShowRequest<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, app: &Shared) -> Result<Self> {
        let project = Project::from_request_parts(parts, app).await?;
        let Named(name) = Named::from_request_parts(parts, app).await?;
        let Query(query) = Query::from_request_parts(parts, app).await?;
        Ok(Self { app: app.clone(), project, name, query, record: PhantomData })
    }
}

impl<T: Record> ShowRequest<T> {
    pub async fn answer(self) -> Result<Answer<T>> {
        let snapshot = Snapshot::take(&self.app.raft, self.query.consistency).await?;
        let view = View {
            state: snapshot.state(),
            raft: &self.app.raft,
            lines: &self.app.lines,
            project: &self.project,
        };
        let id = T::find(view.state, &self.project, &self.name)?;
        let record = T::show(&view, &id).ok_or_else(|| Failure::not_found(T::KIND, &self.name))?;
        let revision = record.revision();
        Ok(Answer::read(&snapshot, record).etag(revision))
    }
}

/// A request to delete one record.
pub struct DeleteRequest {
    pub app: Shared,
    pub name: Named,
    pub intent: Intent,
    /// The state in which the record still has its name.
    pub before: Arc<Published>,
}

impl FromRequest<Shared> for DeleteRequest {
    type Rejection = Failure;

    async fn from_request(request: Request, app: &Shared) -> Result<Self> {
        let (mut parts, body) = request.into_parts();
        let name = Named::from_request_parts(&mut parts, app).await?;
        let Change { intent, body: NoBody {} } =
            Change::from_request(Request::from_parts(parts, body), app).await?;
        Ok(Self { app: app.clone(), name, intent, before: app.raft.state() })
    }
}

impl DeleteRequest {
    /// Renders the deletion of a `T`.
    pub fn answer<T: Record>(&self, accepted: &Accepted) -> Result<Answer<Deleted>> {
        let id = T::changed(&accepted.done.outcome).ok_or_else(|| Failure::unexpected(accepted))?;
        let show = |published: &Published| {
            T::show(
                &View {
                    state: &published.state,
                    raft: &self.app.raft,
                    lines: &self.app.lines,
                    project: &self.intent.project,
                },
                &id,
            )
        };
        let known = show(&self.before).or_else(|| show(&accepted.published));
        let name = known.map(|record| record.name().to_owned()).filter(|name| !name.is_empty());
        Ok(Answer::deleted(accepted, id.to_string(), name))
    }
}

/// The answer to a write: the record as the write left it.
///
/// # Errors
/// When the record was deleted since.
pub fn changed<T: Record>(
    app: &App,
    intent: &Intent,
    status: StatusCode,
    accepted: &Accepted,
) -> Result<Answer<T>> {
    let id = T::changed(&accepted.done.outcome).ok_or_else(|| Failure::unexpected(accepted))?;
    let view = View {
        state: &accepted.published.state,
        raft: &app.raft,
        lines: &app.lines,
        project: &intent.project,
    };
    let record = T::show(&view, &id).ok_or_else(|| Failure::gone(T::KIND, accepted))?;
    let revision = record.revision();
    Ok(Answer::accepted(status, accepted, record).etag(revision))
}

/// The answer to a creation, with the path of the new record in `collection`.
///
/// # Errors
/// When the record was deleted since.
pub fn created<T: Record>(
    app: &App,
    intent: &Intent,
    collection: &str,
    accepted: &Accepted,
) -> Result<Answer<T>> {
    let id = T::changed(&accepted.done.outcome).ok_or_else(|| Failure::unexpected(accepted))?;
    Ok(changed(app, intent, StatusCode::CREATED, accepted)?
        .location(format!("{collection}/{}", id.to_string())))
}
