//! A DNS server that resolves every name to 127.0.0.1, in place of Compose's resolver for service names.
//!
//! The message format is in RFC 1035, section 4.1: a header, the question (name, type, class), and the answers.

use std::net::Ipv4Addr;

use tokio::net::UdpSocket;

pub(crate) const ADDRESS: &str = "127.0.0.77";

const HEADER_BYTES: usize = 12;
/// A response without an error, with recursion desired and available.
const RESPONSE_FLAGS: u16 = 0x8180;
/// A compressed name that points to the name in the question.
const QUESTION_NAME: u16 = 0xc00c;
const TYPE_A: u16 = 1;
const CLASS_INTERNET: u16 = 1;
const TTL_S: u32 = 60;
const IPV4_BYTES: u16 = 4;

pub(crate) async fn start_loopback_server() {
    let socket = UdpSocket::bind((ADDRESS, 53))
        .await
        .expect("port 53, which requires root");

    tokio::spawn(async move {
        let mut query = [0; 512];
        while let Ok((length, client)) = socket.recv_from(&mut query).await {
            let _ = socket.send_to(&response_to(&query[..length]), client).await;
        }
    });
}

/// Returns one record for an IPv4 query, and none for other types.
fn response_to(query: &[u8]) -> Vec<u8> {
    let (header, body) = query.split_at(HEADER_BYTES);
    let query_id = &header[..2];
    let name_end = body.iter().position(|byte| *byte == 0).expect("a terminated name") + 1;
    let name = &body[..name_end];
    let type_and_class = &body[name_end..name_end + 4];
    let is_ipv4 = type_and_class.starts_with(&TYPE_A.to_be_bytes());

    let question_count: u16 = 1;
    let answer_count: u16 = if is_ipv4 { 1 } else { 0 };
    let mut response = query_id.to_vec();
    response.extend(RESPONSE_FLAGS.to_be_bytes());
    response.extend(question_count.to_be_bytes());
    response.extend(answer_count.to_be_bytes());
    response.resize(HEADER_BYTES, 0); // No authority or additional records.

    response.extend(name);
    response.extend(type_and_class);

    if is_ipv4 {
        response.extend(QUESTION_NAME.to_be_bytes());
        response.extend(TYPE_A.to_be_bytes());
        response.extend(CLASS_INTERNET.to_be_bytes());
        response.extend(TTL_S.to_be_bytes());
        response.extend(IPV4_BYTES.to_be_bytes());
        response.extend(Ipv4Addr::LOCALHOST.octets());
    }

    response
}
