use proptest::prelude::*;

use super::reader::add_text;
use super::*;

/// Types of the frames that the guard passes on unread.
const BODY: u8 = 3;
const HEARTBEAT: u8 = 8;

const FLAG_CONTENT_TYPE: u16 = 1 << 15;
const FLAG_PRIORITY: u16 = 1 << 11;
const FLAG_CORRELATION_ID: u16 = 1 << 10;

/// Returns a frame on channel 1.
fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
    let mut frame = vec![kind, 0, 1];
    frame.extend_from_slice(&length(payload));
    frame.extend_from_slice(payload);
    frame.push(FRAME_END);
    frame
}

fn header_frame(properties: &[u8]) -> Vec<u8> {
    let class_and_weight = [0, 60, 0, 0];
    let body_size = 7_u64.to_be_bytes();
    frame(HEADER, &[&class_and_weight[..], &body_size, properties].concat())
}

fn method_frame((class, method): (u16, u16), arguments: &[&[u8]]) -> Vec<u8> {
    frame(
        METHOD,
        &[&class.to_be_bytes()[..], &method.to_be_bytes(), &arguments.concat()].concat(),
    )
}

/// Returns the frame in which the broker announces its maximum frame size.
fn tune_frame(frame_bytes_max: u32) -> Vec<u8> {
    let channels_max = 2047_u16.to_be_bytes();
    let heartbeat_s = 60_u16.to_be_bytes();
    method_frame(
        CONNECTION_TUNE,
        &[&channels_max, &frame_bytes_max.to_be_bytes(), &heartbeat_s],
    )
}

/// Returns properties with these headers alone.
fn with_headers(table: &[u8]) -> Vec<u8> {
    [&FLAG_HEADERS.to_be_bytes()[..], &length(table)[..], table].concat()
}

fn deliver_frame(key: &[u8]) -> Vec<u8> {
    let consumer_tag = b"\x03tag";
    let exchange = b"\x0boverdue.due";
    let key_length = [u8::try_from(key.len()).unwrap()];

    method_frame(
        BASIC_DELIVER,
        &[consumer_tag, &[0; TAG_AND_FLAG_BYTES], exchange, &key_length, key],
    )
}

/// Filters the bytes in pieces of this size.
fn filtered(bytes: &[u8], piece: usize) -> Vec<u8> {
    let mut guard = FrameGuard::new(0);
    let mut out = Vec::new();
    for chunk in bytes.chunks(piece) {
        guard.filter(chunk, &mut out);
    }

    out
}

/// Returns a value of `depth` nested tables (`F`) or arrays (`A`).
fn nested(kind: u8, depth: u32) -> Vec<u8> {
    (0..depth).fold(b"V".to_vec(), |inner, _| {
        let name: &[u8] = if kind == b'F' { &[1, b'n'] } else { &[] };
        let content = [name, &inner].concat();
        [&[kind][..], &length(&content)[..], &content].concat()
    })
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[test]
fn readable_frames_pass_byte_for_byte_in_pieces_of_any_size() {
    let all_flags = 0xfffc_u16.to_be_bytes();
    let texts = |count: usize| "\x03tü".as_bytes().repeat(count);
    // Each entry is a name with its length, a letter for the type, and the value.
    let table: &[u8] = b"\x01aS\x00\x00\x00\x02\xff\xfe\
                         \x01bt\x01\
                         \x01cI\x00\x00\x00\x01\
                         \x01dD\x02\x00\x00\x00\x05\
                         \x01eV";
    let properties = [
        &all_flags[..],
        &texts(2), // content type and encoding
        &length(table),
        table,
        &[2, 9],   // delivery mode, priority
        &texts(4), // correlation ID, reply-to, expiration, message ID
        &[0; 8],   // timestamp
        &texts(4), // type, user ID, app ID, cluster ID
    ]
    .concat();

    let body = frame(BODY, &[7; 5000]);
    let bytes = [
        deliver_frame("30m.payment".as_bytes()),
        header_frame(&properties),
        body,
        frame(HEARTBEAT, &[]),
    ]
    .concat();

    for piece in [1, 2, 7, 8, 100, 100_000] {
        assert_eq!(filtered(&bytes, piece), bytes, "pieces of {piece}");
    }
}

#[test]
fn unreadable_properties_are_replaced_by_a_header_with_their_bytes() {
    let not_utf8 = [&FLAG_CORRELATION_ID.to_be_bytes()[..], b"\x03\xff\xfe\x01"].concat();
    let name_not_utf8 = with_headers(b"\x02\xff\xfeV");
    let unknown_type = with_headers(b"\x01n\x3f");
    let too_short = with_headers(b"\x01nS\x00\x00\x00\x09x");
    let more_flags = vec![0, 1, 0, 0];
    let left_over = vec![0, 0, 7];

    for properties in [not_utf8, name_not_utf8, unknown_type, too_short, more_flags, left_over] {
        let output = filtered(&header_frame(&properties), 5);
        assert!(contains(&output, UNREADABLE_HEADER.as_bytes()), "{properties:?}");
        assert!(contains(&output, &properties), "{properties:?}");
        assert_eq!(filtered(&output, 5), output, "the library can read it now");
    }
}

#[test]
fn headers_nested_too_deeply_are_replaced_by_a_header_with_their_bytes() {
    for kind in *b"FA" {
        let table = |depth| with_headers(&[b"\x01n".as_slice(), &nested(kind, depth)].concat());
        let fine = header_frame(&table(DEPTH_MAX));
        assert_eq!(filtered(&fine, 1000), fine);

        for depth in [DEPTH_MAX + 1, 2_500, 12_000] {
            let output = filtered(&header_frame(&table(depth)), 1000);
            assert!(contains(&output, UNREADABLE_HEADER.as_bytes()), "{depth} deep");
            assert!(output.len() <= FRAME_BYTES_MAX);
        }
    }
}

#[test]
fn a_routing_key_that_is_not_utf8_is_escaped_and_kept_in_a_header() {
    let bytes = [
        deliver_frame(b"30m.\xff\xfe"),
        header_frame(&[0, 0]),
        frame(BODY, b"842317"),
    ]
    .concat();

    let output = filtered(&bytes, 3);
    assert!(contains(&output, br"30m.\xff\xfe"));
    assert!(contains(&output, UNREADABLE_KEY_HEADER.as_bytes()));
    assert!(
        contains(&output, b"S\x00\x00\x00\x0630m.\xff\xfe"),
        "the original bytes are lost"
    );
    assert_eq!(filtered(&output, 3), output);

    // The next message of the channel is not affected.
    let next = [deliver_frame(b"30m.payment"), header_frame(&[0, 0])].concat();
    assert!(filtered(&[bytes, next.clone()].concat(), 11).ends_with(&next));
}

#[test]
fn escaped_routing_key_stays_within_the_length_limit() {
    assert!(escaped(&[0xff; 255]).len() <= 255);
}

#[test]
fn the_replacement_of_properties_fits_into_the_brokers_frame_size() {
    let tune = tune_frame(8192);
    let large = with_headers(&[&b"\x01nF"[..], &length(&[0; 8000]), &[0xff; 8000]].concat());

    let output = filtered(&[tune.clone(), header_frame(&large)].concat(), 999);
    assert!(output.len() - tune.len() <= 8192, "{}", output.len());
}

proptest! {
    #[test]
    fn no_bytes_cause_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..400), piece in 1_usize..50) {
        let _ = filtered(&bytes, piece);
    }

    #[test]
    fn no_properties_cause_a_panic_and_the_output_is_readable(
        properties in prop::collection::vec(any::<u8>(), 0..200),
    ) {
        let output = filtered(&header_frame(&properties), 50);
        prop_assert_eq!(filtered(&output, 50), output);
    }
}

/// Returns a message's properties with a header of this size, a small one, a correlation ID and a priority.
fn with_large_header(bytes: usize) -> Vec<u8> {
    let mut table = Vec::new();
    add_text(&mut table, "large", &"x".repeat(bytes));
    add_text(&mut table, "tenant", "shop-7");

    let flags = FLAG_CONTENT_TYPE | FLAG_HEADERS | FLAG_PRIORITY | FLAG_CORRELATION_ID;
    header_frame(
        &[
            &flags.to_be_bytes()[..],
            b"\x04text",
            &length(&table),
            &table,
            &[9],
            b"\x027b",
        ]
        .concat(),
    )
}

#[test]
fn large_headers_that_fit_into_a_frame_are_kept() {
    assert_eq!(filtered(&with_large_header(40_000), 7), with_large_header(40_000));
}

#[test]
fn largest_header_is_removed_if_the_frame_is_too_large() {
    // Headers that nearly filled the publisher's frame grow, because the broker adds some.
    let output = filtered(&with_large_header(131_072), 50_000);

    assert!(!contains(&output, b"xxx"));
    assert!(contains(&output, b"shop-7"), "the small header is kept");
    assert!(contains(&output, b"7b"), "the correlation ID is kept");
    assert!(contains(&output, crate::message::headers::LEFT_OUT_HEADER.as_bytes()));
    assert_eq!(filtered(&output, 7), output, "the library can read it");
}

#[test]
fn largest_header_is_removed_if_the_broker_has_lowered_the_frame_size() {
    let output = filtered(&[tune_frame(32_768), with_large_header(40_000)].concat(), 7);

    assert!(output.len() < 1_000, "{} bytes", output.len());
    assert!(contains(&output, b"shop-7"), "{} bytes", output.len());
}
