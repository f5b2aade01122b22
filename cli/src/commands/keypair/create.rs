//! `holm keypair create`

use holm_api::{CreateKeypair, Keypair};
use hyper::Method;

use crate::args::keypair::Create;
use crate::commands::{Context, ssh_keys};
use crate::error::Error;

pub async fn run(cx: &Context, typed: Create) -> Result<(), Error> {
    let public_key = match &typed.public_key {
        Some(file) => ssh_keys::read(file)?,
        None => ssh_keys::own().ok_or_else(|| {
            let hint = "create a key with `ssh-keygen`, or choose a file with --public-key FILE";
            Error::usage("there is no public SSH key in ~/.ssh", hint)
        })?,
    };
    let body = CreateKeypair { name: typed.name, public_key };
    let look = format!("holm keypair show {}", body.name);
    let keypair: Keypair = cx.client.write(Method::POST, "/v1/keypairs", &body, &look).await?;
    cx.output.done(&keypair, &format!("keypair {} created: {}", keypair.name, keypair.fingerprint))
}
