//! IDs in Java's serialisation, which Spring uses by default for objects that are not strings.

use super::decode_error::DecodeError;

/// First bytes of each stream of Java's serialisation
/// (<https://docs.oracle.com/en/java/javase/17/docs/specs/serialization/protocol.html>).
const JAVA_STREAM: &[u8] = b"\xac\xed\x00\x05";

/// The fixed class descriptions that Java writes before a `Long`, an `Integer` and a `UUID`.
const LONG_CLASS: &[u8] = b"sr\x00\x0ejava.lang.Long;\x8b\xe4\x90\xcc\x8f#\xdf\x02\x00\x01J\x00\x05value\
    xr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp";
const INTEGER_CLASS: &[u8] = b"sr\x00\x11java.lang.Integer\x12\xe2\xa0\xa4\xf7\x81\x878\x02\x00\x01I\x00\x05value\
    xr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp";
const UUID_CLASS: &[u8] =
    b"sr\x00\x0ejava.util.UUID\xbc\x99\x03\xf7\x98m\x85/\x02\x00\x02J\x00\x0cleastSigBitsJ\x00\x0bmostSigBitsxp";

/// Maximum length of a class name in an error message.
const CLASS_CHARACTERS_MAX: usize = 100;

/// Returns the ID in a string, an integer or a UUID that Java has serialised. Returns `None` if the body is not
/// Java's serialisation.
pub(crate) fn java_id(body: &[u8]) -> Option<Result<String, DecodeError>> {
    let object = body.strip_prefix(JAVA_STREAM)?;
    let id = java_value(object).ok_or_else(|| {
        let class = java_class(object).unwrap_or_else(|| "an object".to_owned());
        DecodeError::JavaSerialized(class)
    });

    Some(id)
}

/// Returns a serialised `Long`, `Integer`, `UUID` or `String` as a string, or `None` for any other object.
fn java_value(object: &[u8]) -> Option<String> {
    if let Some(value) = object.strip_prefix(LONG_CLASS) {
        return Some(i64::from_be_bytes(value.try_into().ok()?).to_string());
    }

    if let Some(value) = object.strip_prefix(INTEGER_CLASS) {
        return Some(i32::from_be_bytes(value.try_into().ok()?).to_string());
    }

    if let Some(value) = object.strip_prefix(UUID_CLASS) {
        // Java writes the less significant half of a UUID first.
        let (least, most) = value.split_at_checked(8)?;
        let uuid = uuid::Uuid::from_slice(&[most, least].concat()).ok()?;
        return Some(uuid.to_string());
    }

    // A string is the tag `t`, a length of two bytes, and the text.
    let (&[tag, high, low], text) = object.split_first_chunk::<3>()?;
    let length = usize::from(u16::from_be_bytes([high, low]));
    if tag == b't' && text.len() == length {
        modified_utf8(text)
    } else {
        None
    }
}

/// Decodes Java's own form of UTF-8, in which a character above U+FFFF has two halves of three bytes each.
fn modified_utf8(bytes: &[u8]) -> Option<String> {
    let mut units = Vec::with_capacity(bytes.len());
    let mut rest = bytes.iter().map(|byte| u16::from(*byte));

    while let Some(first) = rest.next() {
        // The first byte gives the length of a sequence. Each continuation byte (`10xxxxxx`) adds six bits.
        let mut next = || rest.next().filter(|byte| byte & 0xc0 == 0x80).map(|byte| byte & 0x3f);
        units.push(match first {
            0x01..=0x7f => first,
            0xc0..=0xdf => (first & 0x1f) << 6 | next()?,
            0xe0..=0xef => (first & 0x0f) << 12 | next()? << 6 | next()?,
            _ => return None,
        });
    }

    String::from_utf16(&units).ok()
}

/// Returns the class of a serialised object, for the error message.
fn java_class(object: &[u8]) -> Option<String> {
    // An object starts with the tags `s` and `r`, a length of two bytes, and the name of its class.
    let (length, rest) = object.strip_prefix(b"sr")?.split_first_chunk::<2>()?;
    let name = rest.get(..usize::from(u16::from_be_bytes(*length)))?;

    Some(
        String::from_utf8_lossy(name)
            .chars()
            .take(CLASS_CHARACTERS_MAX)
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use data_encoding::HEXLOWER;

    use super::*;

    /// Reads the output of `ObjectOutputStream` of JDK 17.
    fn java(hex: &str) -> Result<String, String> {
        let body = HEXLOWER.decode(hex.as_bytes()).unwrap();
        java_id(&body).unwrap().map_err(|error| error.to_string())
    }

    const LONG: &str = "aced00057372000e6a6176612e6c616e672e4c6f6e673b8be490cc8f23df0200014a000576616c7565787200\
        106a6176612e6c616e672e4e756d62657286ac951d0b94e08b020000787000000000000cda4d";

    #[test]
    fn strings_numbers_and_uuids_are_decoded() {
        assert_eq!(java(LONG).unwrap(), "842317");
        for (hex, id) in [
            (
                "aced00057372000e6a6176612e6c616e672e4c6f6e673b8be490cc8f23df0200014a000576616c7565787200106a617\
                 6612e6c616e672e4e756d62657286ac951d0b94e08b02000078708000000000000000",
                "-9223372036854775808",
            ),
            (
                "aced0005737200116a6176612e6c616e672e496e746567657212e2a0a4f781873802000149000576616c75657872001\
                 06a6176612e6c616e672e4e756d62657286ac951d0b94e08b0200007870000cda4d",
                "842317",
            ),
            ("aced0005740006383432333137", "842317"),
            ("aced000574000fe8aea2e58d952deda0bdedbb92c3a9", "订单-🛒é"),
            (
                "aced00057372000e6a6176612e7574696c2e55554944bc9903f7986d852f0200024a000c6c656173745369674269747\
                 34a000b6d6f73745369674269747378708d573f0a8f6f2c119f1c2b6e9a534f0e",
                "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11",
            ),
        ] {
            assert_eq!(java(hex).unwrap(), id);
        }
    }

    #[test]
    fn error_names_the_class_of_an_unsupported_object() {
        for (hex, class) in [
            (
                "aced0005737200116a6176612e7574696c2e486173684d61700507dac1c31660d103000246000a6c6f6164466163746\
                 f724900097468726573686f6c6478703f40000000000001770800000002000000017400076f7264657249647372000e\
                 6a6176612e6c616e672e4c6f6e673b8be490cc8f23df0200014a000576616c7565787200106a6176612e6c616e672e4\
                 e756d62657286ac951d0b94e08b0200007870000000000000000178",
                "java.util.HashMap",
            ),
            (
                "aced00057372000753244f7264657200000000000000000200014a0002696478700000000000000001",
                "S$Order",
            ),
        ] {
            assert!(java(hex).unwrap_err().contains(class));
        }
    }

    #[test]
    fn truncated_objects_are_rejected() {
        let whole = HEXLOWER.decode(LONG.as_bytes()).unwrap();
        for length in JAVA_STREAM.len()..whole.len() {
            assert!(java_id(&whole[..length]).unwrap().is_err(), "{length} bytes");
        }

        assert!(java_id(&[&whole, &b"x"[..]].concat()).unwrap().is_err());
        assert!(java_id(b"842317").is_none());
    }
}
