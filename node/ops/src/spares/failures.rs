//! The failures of an adoption that has changed nothing.

use std::io;

use holm_api::Code;

use crate::Failure;

pub fn refused(why: String) -> Failure {
    Failure::new(Code::WrongState, format!("the spare was not adopted: {why}"))
}

pub fn lost(error: io::Error) -> Failure {
    refused(format!("the connection to it has failed ({error})"))
        .hint("check its power and its cable, and repeat the command")
}
