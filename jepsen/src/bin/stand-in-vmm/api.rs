//! The HTTP of the API socket.

use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;

use serde_json::{Value, json};

use crate::vmm::Vmm;

/// Answers calls until the client disconnects.
pub fn serve(mut connection: UnixStream, vmm: &'static Vmm) -> io::Result<()> {
    let mut reader = BufReader::new(connection.try_clone()?);
    while let Some((call, body)) = next_call(&mut reader)? {
        let (status, body) = match vmm.call(&call, body) {
            Ok(Value::Null) => (204, String::new()),
            Ok(body) => (200, body.to_string()),
            Err(error) => (500, json!([format!("{error:#}")]).to_string()),
        };
        let answer = format!("HTTP/1.1 {status} \r\nContent-Length: {}\r\n\r\n{body}", body.len());
        connection.write_all(answer.as_bytes())?;
    }
    Ok(())
}

/// Reads the name and the body of the next call; none if the client has disconnected.
fn next_call(reader: &mut impl BufRead) -> io::Result<Option<(String, Value)>> {
    let (mut call, mut length) = (None, 0);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Ok(None);
        }
        let line = line.trim_end().to_ascii_lowercase();
        if line.is_empty() {
            break;
        }
        match line.strip_prefix("content-length:") {
            Some(number) => length = number.trim().parse().map_err(io::Error::other)?,
            None if call.is_none() => {
                let path = line.split(' ').nth(1).unwrap_or_default();
                call = path.strip_prefix("/api/v1/").map(str::to_owned);
            }
            None => {}
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok(Some((call.unwrap_or_default(), serde_json::from_slice(&body).unwrap_or_default())))
}
