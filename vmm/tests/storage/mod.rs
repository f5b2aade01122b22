//! The storage on real file systems, with the simulated driver.

mod behaviour;
mod copies;
mod host;
mod interruptions;
mod stepper;
mod transfer;
