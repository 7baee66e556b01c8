use proptest::prelude::*;

use super::reader::add_text;
use super::*;

fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
    let mut frame = vec![kind, 0, 1];
    frame.extend_from_slice(&length(payload));
    frame.extend_from_slice(payload);
    frame.push(FRAME_END);
    frame
}

fn header(properties: &[u8]) -> Vec<u8> {
    frame(HEADER, &[&[0, 60, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7], properties].concat())
}

/// Returns properties with these headers alone.
fn with_headers(table: &[u8]) -> Vec<u8> {
    [&FLAG_HEADERS.to_be_bytes()[..], &length(table)[..], table].concat()
}

fn deliver(key: &[u8]) -> Vec<u8> {
    let before = [&[0, 60, 0, 60][..], b"\x03tag", &[0; 9], b"\x0boverdue.due"].concat();
    frame(
        METHOD,
        &[&before[..], &[u8::try_from(key.len()).unwrap()], key].concat(),
    )
}

/// Filters the bytes in pieces of this size.
fn filtered(bytes: &[u8], piece: usize) -> Vec<u8> {
    let (mut guard, mut out) = (FrameGuard::new(0), Vec::new());
    bytes.chunks(piece).for_each(|piece| guard.filter(piece, &mut out));
    out
}

fn nested(kind: u8, depth: u32) -> Vec<u8> {
    (0..depth).fold(b"V".to_vec(), |inner, _| {
        let name: &[u8] = if kind == b'F' { &[1, b'n'] } else { &[] };
        let content = [name, &inner].concat();
        [&[kind][..], &length(&content)[..], &content].concat()
    })
}

fn holds(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[test]
fn readable_frames_pass_byte_for_byte_in_pieces_of_any_size() {
    let all_flags = 0xfffc_u16.to_be_bytes();
    let texts = |count: usize| [3, b't', 0xc3, 0xbc].repeat(count);
    let table: &[u8] =
        b"\x01a\x53\x00\x00\x00\x02\xff\xfe\x01bt\x01\x01cI\x00\x00\x00\x01\x01dD\x02\x00\x00\x00\x05\x01eV";
    let properties = [
        &all_flags[..],
        &texts(2),
        &length(table),
        table,
        &[2, 9],
        &texts(4),
        &[0; 8],
        &texts(4),
    ]
    .concat();
    let body = frame(3, &[7; 5000]);
    let bytes = [
        deliver("30m.payment".as_bytes()),
        header(&properties),
        body,
        frame(8, &[]),
    ]
    .concat();
    for piece in [1, 2, 7, 8, 100, 100_000] {
        assert_eq!(filtered(&bytes, piece), bytes, "pieces of {piece}");
    }
}

#[test]
fn unreadable_properties_are_replaced_by_a_header_with_their_bytes() {
    let not_utf8 = [&0x0400_u16.to_be_bytes()[..], b"\x03\xff\xfe\x01"].concat();
    let name_not_utf8 = with_headers(b"\x02\xff\xfeV");
    let unknown_type = with_headers(b"\x01n\x3f");
    let too_short = with_headers(b"\x01nS\x00\x00\x00\x09x");
    let more_flags = vec![0, 1, 0, 0];
    let left_over = vec![0, 0, 7];
    for properties in [not_utf8, name_not_utf8, unknown_type, too_short, more_flags, left_over] {
        let through = filtered(&header(&properties), 5);
        assert!(
            holds(&through, UNREADABLE_HEADER.as_bytes()) && holds(&through, &properties),
            "{properties:?}"
        );
        assert_eq!(filtered(&through, 5), through, "the library can read it now");
    }
}

#[test]
fn headers_nested_too_deeply_are_replaced_by_a_header_with_their_bytes() {
    for kind in [b'F', b'A'] {
        let table = |depth| with_headers(&[b"\x01n".as_slice(), &nested(kind, depth)].concat());
        let fine = header(&table(DEPTH_MAX));
        assert_eq!(filtered(&fine, 1000), fine);
        for depth in [DEPTH_MAX + 1, 2_500, 12_000] {
            let through = filtered(&header(&table(depth)), 1000);
            assert!(holds(&through, UNREADABLE_HEADER.as_bytes()), "{depth} deep");
            assert!(through.len() <= FRAME_BYTES_MAX);
        }
    }
}

#[test]
fn a_routing_key_that_is_not_utf8_is_escaped_and_kept_in_a_header() {
    let bytes = [deliver(b"30m.\xff\xfe"), header(&[0, 0]), frame(3, b"842317")].concat();
    let through = filtered(&bytes, 3);
    assert!(holds(&through, br"30m.\xff\xfe") && holds(&through, UNREADABLE_KEY_HEADER.as_bytes()));
    assert!(
        holds(&through, b"S\x00\x00\x00\x0630m.\xff\xfe"),
        "the original bytes are lost"
    );
    assert_eq!(filtered(&through, 3), through);
    // The next message of the channel is not affected.
    let next = [deliver(b"30m.payment"), header(&[0, 0])].concat();
    assert!(filtered(&[bytes, next.clone()].concat(), 11).ends_with(&next));
    assert!(escaped(&[0xff; 255]).len() <= 255);
}

#[test]
fn the_replacement_of_properties_fits_into_the_brokers_frame_size() {
    let tune = frame(
        METHOD,
        &[&[0, 10, 0, 30, 7, 255][..], &8192_u32.to_be_bytes(), &[0, 60]].concat(),
    );
    let large = with_headers(&[&b"\x01nF"[..], &length(&[0; 8000]), &[0xff; 8000]].concat());
    let through = filtered(&[tune.clone(), header(&large)].concat(), 999);
    assert!(through.len() - tune.len() <= 8192, "{}", through.len());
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
        let through = filtered(&header(&properties), 50);
        prop_assert_eq!(filtered(&through, 50), through);
    }
}

/// Returns a message's properties with a header of this size, a small one, a correlation ID and a priority.
fn with_large_header(bytes: usize) -> Vec<u8> {
    let mut table = Vec::new();
    add_text(&mut table, "large", &"x".repeat(bytes));
    add_text(&mut table, "tenant", "shop-7");
    let flags: u16 = 1 << 15 | FLAG_HEADERS | 1 << 11 | 1 << 10;
    header(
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
fn headers_that_fit_no_frame_are_left_out_from_the_largest() {
    assert_eq!(
        filtered(&with_large_header(40_000), 7),
        with_large_header(40_000),
        "they fit"
    );
    // Headers that nearly filled the publisher's frame grow, because the broker adds some.
    let through = filtered(&with_large_header(131_072), 50_000);
    assert!(
        !holds(&through, b"xxx") && holds(&through, b"shop-7") && holds(&through, b"7b"),
        "the rest is there"
    );
    assert!(holds(&through, crate::message::headers::LEFT_OUT_HEADER.as_bytes()));
    assert_eq!(filtered(&through, 7), through, "the library can read it");
    let by_the_broker = frame(
        METHOD,
        &[&[0, 10, 0, 30, 0, 0][..], &32_768_u32.to_be_bytes(), &[0, 0]].concat(),
    );
    let through = filtered(&[by_the_broker, with_large_header(40_000)].concat(), 7);
    assert!(
        through.len() < 1_000 && holds(&through, b"shop-7"),
        "{} bytes",
        through.len()
    );
}
