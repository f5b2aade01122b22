//! The connection to another node during a migration. This crate neither opens nor encrypts it.

use tokio::io::{AsyncRead, AsyncWrite};

/// A reliable stream of bytes in both directions. Writes can be buffered until they are flushed.
pub type Link = Box<dyn Duplex>;

/// Any stream that can serve as a [`Link`].
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}
