//! A guest's display, keyboard, tablet and CD drives. See README.md.

pub mod cd;
