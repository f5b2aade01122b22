//! The trash keeps its items when space is short.
