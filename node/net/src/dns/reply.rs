//! Decides how the gateway treats one DNS message. Pure.

use std::sync::Arc;

use hickory_proto::op::{
    DEFAULT_MAX_PAYLOAD_LEN, Edns, Header, Message, MessageType, Metadata, OpCode, Query, ResponseCode,
};
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::BinDecodable;

use super::forward::Transport;
use super::zone::{Entry, Zone, look_up};

/// Time for which guests may cache a record or its absence. It is short because VMs are created and renamed at any time.
const TTL_S: u32 = 5;

/// The treatment of a message.
#[derive(Debug, PartialEq, Eq)]
pub enum Reply {
    /// The message is not a query.
    Ignore,
    Send(Vec<u8>),
    /// Other servers are responsible. The guest gets `failure` if none of them responds.
    Forward {
        failure: Vec<u8>,
    },
}

/// The treatment of a message from the guest that has `zones`.
pub fn reply(zones: &[Arc<Zone>], message: &[u8], transport: Transport) -> Reply {
    let header = Header::from_bytes(message).ok();
    let Some(header) = header.filter(|header| header.metadata.message_type == MessageType::Query) else {
        return Reply::Ignore;
    };
    let mut response = Message::response(header.metadata.id, header.metadata.op_code);
    response.metadata = Metadata::response_from_request(&header.metadata);
    response.metadata.recursion_available = true;
    let request = match parse(&header, message) {
        Ok(request) => request,
        Err(code) => return encode(response, code, u16::MAX).map_or(Reply::Ignore, Reply::Send),
    };
    response.queries.clone_from(&request.queries);
    response.edns = request.edns.as_ref().map(|theirs| {
        let mut ours = Edns::new();
        ours.set_max_payload(DEFAULT_MAX_PAYLOAD_LEN).set_dnssec_ok(theirs.flags().dnssec_ok);
        ours
    });
    let code = match request.queries.first() {
        None => Some(ResponseCode::FormErr),
        Some(_) if request.version() > 0 => Some(ResponseCode::BADVERS),
        Some(query) => resolve(zones, query, &mut response),
    };
    let max_bytes = if transport == Transport::Udp { request.max_payload() } else { u16::MAX };
    let encoded = encode(response, code.unwrap_or(ResponseCode::ServFail), max_bytes);
    encoded.map_or(Reply::Ignore, |bytes| match code {
        Some(_) => Reply::Send(bytes),
        None => Reply::Forward { failure: bytes },
    })
}

/// Checks the numbers of records first, because a message with many compressed names is expensive to parse.
fn parse(header: &Header, message: &[u8]) -> Result<Message, ResponseCode> {
    if header.metadata.op_code != OpCode::Query {
        return Err(ResponseCode::NotImp);
    }
    let counts = header.counts;
    // A query can have the SOA record of a zone transfer, EDNS options and a signature.
    if counts.queries != 1 || counts.answers > 0 || counts.authorities > 1 || counts.additionals > 2 {
        return Err(ResponseCode::FormErr);
    }
    Message::from_vec(message).map_err(|_| ResponseCode::FormErr)
}

/// Adds the records for `query` to `response`. Returns `None` if the query must be forwarded.
fn resolve(zones: &[Arc<Zone>], query: &Query, response: &mut Message) -> Option<ResponseCode> {
    let kind = query.query_type;
    if matches!(kind, RecordType::AXFR | RecordType::IXFR) {
        return Some(ResponseCode::Refused);
    }
    let Entry { apex, records } = look_up(zones, &query.name, kind)?;
    if !matches!(query.query_class, DNSClass::IN | DNSClass::ANY) {
        return Some(ResponseCode::Refused);
    }
    let code = if records.is_some() { ResponseCode::NoError } else { ResponseCode::NXDomain };
    let at_apex = (apex == query.name).then(|| start_of_authority(&apex));
    let records = records.into_iter().flatten().chain(at_apex);
    let matching = records.filter(|data| kind == RecordType::ANY || kind == data.record_type());
    response.metadata.authoritative = true;
    response.answers = matching.map(|data| Record::from_rdata(query.name.clone(), TTL_S, data)).collect();
    if response.answers.is_empty() {
        // Resolvers take the lifetime of a negative response from this record (RFC 2308).
        response.authorities.push(Record::from_rdata(apex.clone(), TTL_S, start_of_authority(&apex)));
    }
    Some(code)
}

/// The values that RFC 6303 recommends for zones without secondary servers.
fn start_of_authority(apex: &Name) -> RData {
    let contact = Name::from_ascii("nobody.invalid.").expect("the name is valid");
    RData::SOA(SOA::new(apex.clone(), contact, 1, 3600, 1200, 604_800, TTL_S))
}

fn encode(mut response: Message, code: ResponseCode, max_bytes: u16) -> Option<Vec<u8>> {
    response.metadata.response_code = code;
    let bytes = response.to_vec().ok()?;
    if bytes.len() <= usize::from(max_bytes) { Some(bytes) } else { response.truncate().to_vec().ok() }
}
