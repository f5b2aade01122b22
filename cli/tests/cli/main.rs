//! The real `holm` binary: its output, and its exit codes.

mod access;
mod backup_mounts;
mod bad_values;
mod console;
mod dev;
mod downloads;
mod failures;
mod images;
mod install;
mod keep_running;
mod killed;
mod manual;
mod output;
mod placement;
mod program;
mod proxied_streams;
mod proxy;
mod published_ports;
mod s3;
mod secrets;
mod ssh;
mod vm_backup;
mod vm_restore;
mod vm_restore_killed;
mod vms;
mod web_server;
