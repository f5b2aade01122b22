//! The simulations and searches, in one program so that their shared code is compiled and linked once.

mod cells;
mod cluster;
mod copies;
mod interleavings;
mod migration;
mod rollouts;
mod rules;
