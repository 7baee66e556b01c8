//! Addresses to which webhooks may be sent: public ones only, unless the endpoint's settings allow private ones.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// DNS resolver that returns only allowed addresses. The client connects to exactly the addresses that were checked,
/// because the name is not resolved a second time.
pub(crate) struct CheckedResolver {
    pub(crate) allows_private: bool,
}

impl Resolve for CheckedResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let allows_private = self.allows_private;
        Box::pin(async move {
            let found: Vec<SocketAddr> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            check_resolved(name.as_str(), &found, allows_private)?;
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

/// Fails if a name resolves to an address to which nothing may be sent. A single one is enough, because the client may
/// connect to any of them.
fn check_resolved(name: &str, found: &[SocketAddr], allows_private: bool) -> io::Result<()> {
    match found.iter().find_map(|address| refusal(address.ip(), allows_private)) {
        Some(why) => Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            format!("{name} resolves to {why}"),
        )),
        None => Ok(()),
    }
}

/// End of the error message for a private address that the settings do not allow. It follows the address.
pub(crate) const PRIVATE: &str = "which is not a public address: Overdue does not send requests there, unless the endpoint has the setting allow_private = true";

/// Returns the reason why Overdue does not connect to an address, or `None` if it does. Link-local addresses are always
/// refused, because clouds serve the credentials of their machines there.
pub(crate) fn refusal(address: IpAddr, allows_private: bool) -> Option<String> {
    let why = if is_link_local(address) {
        "which is link-local: Overdue never sends requests there"
    } else if !allows_private && !is_public(address) {
        PRIVATE
    } else {
        return None;
    };
    Some(format!("{address}, {why}"))
}

fn is_link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        // `AWS_METADATA` is not link-local, but counts as such, because AWS serves credentials there.
        IpAddr::V6(address) => {
            embedded(address).is_some_and(|address| address.is_link_local())
                || address.is_unicast_link_local()
                || address == AWS_METADATA
        }
    }
}

/// Metadata service of AWS: <https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-retrieval.html>
const AWS_METADATA: Ipv6Addr = Ipv6Addr::new(0xfd00, 0x0ec2, 0, 0, 0, 0, 0, 0x0254);

/// Returns true if an address belongs to the public Internet according to the registries of special-purpose addresses
/// (<https://www.iana.org/assignments/iana-ipv4-special-registry>,
/// <https://www.iana.org/assignments/iana-ipv6-special-registry>).
#[must_use]
pub fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_v4(address),
        IpAddr::V6(address) => is_public_v6(address),
    }
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    let [a, b, c, _] = address.octets();
    // Private, loopback, shared, link-local, documentation, benchmark, multicast and reserved ranges.
    let special = a == 0
        || a == 10
        || a == 127
        || (a == 100 && (64..128).contains(&b))
        || (a == 169 && b == 254)
        || (a == 172 && (16..32).contains(&b))
        || (a == 192 && b == 0 && (c == 0 || c == 2))
        || (a == 192 && b == 88 && c == 99)
        || (a == 192 && b == 168)
        || (a == 198 && (b == 18 || b == 19))
        || (a == 198 && b == 51 && c == 100)
        || (a == 203 && b == 0 && c == 113)
        || a >= 224;
    !special
}

/// Returns the IPv4 address within an IPv6 address: mapped, compatible, translated or 6to4.
fn embedded(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let (high, low) = match address.segments() {
        [0, 0, 0, 0, 0, 0xffff, high, low] | [0, 0, 0, 0, 0, 0, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
            (high, low)
        }
        [0x2002, high, low, ..] => (high, low),
        _ => return None,
    };
    let [[a, b], [c, d]] = [high.to_be_bytes(), low.to_be_bytes()];
    Some(Ipv4Addr::new(a, b, c, d))
}

fn is_public_v6(address: Ipv6Addr) -> bool {
    if let Some(address) = embedded(address) {
        return is_public_v4(address);
    }
    let segments = address.segments();
    // Only global unicast addresses are public, except those for documentation, benchmarks and tunnels.
    let is_global = segments[0] & 0xe000 == 0x2000;
    let is_special = segments[0] == 0x2001 && (segments[1] < 0x0200 || segments[1] == 0x0db8)
        || segments[0] == 0x3fff && segments[1] < 0x1000;
    is_global && !is_special
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_on_the_link_is_refused_always_and_what_is_private_unless_it_is_meant() {
        let refused = |text: &str, allows_private| refusal(text.parse().unwrap(), allows_private).is_some();
        for text in [
            "169.254.169.254",
            "fe80::1",
            "::ffff:169.254.169.254",
            "64:ff9b::a9fe:a9fe",
            "2002:a9fe:a9fe::1",
            "fd00:ec2::254",
        ] {
            assert!(refused(text, true) && refused(text, false), "{text}");
        }
        for text in ["127.0.0.1", "10.1.2.3", "::1", "fd12::1"] {
            assert!(refused(text, false) && !refused(text, true), "{text}");
        }
        assert!(!refused("8.8.8.8", false));
    }

    #[test]
    fn a_name_is_refused_for_any_of_its_addresses() {
        let check = |found: [&str; 2], allows_private| {
            let found = found.map(|address| SocketAddr::new(address.parse().unwrap(), 0));
            check_resolved("shop.example", &found, allows_private).map_err(|error| error.to_string())
        };
        assert_eq!(check(["8.8.8.8", "93.184.216.34"], false), Ok(()));
        assert_eq!(check(["8.8.8.8", "10.1.2.3"], true), Ok(()));
        for (found, allows_private) in [(["8.8.8.8", "10.1.2.3"], false), (["8.8.8.8", "169.254.169.254"], true)] {
            let why = check(found, allows_private).unwrap_err();
            assert!(
                why.starts_with(&format!("shop.example resolves to {}, which is ", found[1])),
                "{why}"
            );
        }
    }

    #[test]
    fn only_addresses_of_the_public_internet_are_public() {
        for text in [
            "93.184.216.34",
            "8.8.8.8",
            "2606:2800:220:1::1",
            "::ffff:8.8.8.8",
            "64:ff9b::808:808",
            "172.32.0.1",
        ] {
            assert!(is_public(text.parse().unwrap()), "{text}");
        }
        for text in [
            "0.0.0.0",
            "10.1.2.3",
            "100.64.0.1",
            "127.0.0.1",
            "127.255.255.254",
            "169.254.169.254",
            "172.16.0.1",
            "172.31.255.255",
            "192.0.0.8",
            "192.0.2.1",
            "192.88.99.1",
            "192.168.1.1",
            "198.18.0.1",
            "198.51.100.7",
            "203.0.113.9",
            "224.0.0.1",
            "240.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::ffff:127.0.0.1",
            "::127.0.0.1",
            "::ffff:169.254.169.254",
            "64:ff9b::7f00:1",
            "64:ff9b:1::1",
            "2002:7f00:1::",
            "fe80::1",
            "fc00::1",
            "fd12::1",
            "ff02::1",
            "2001:db8::1",
            "2001::1",
            "3fff::1",
            "100::1",
        ] {
            assert!(!is_public(text.parse().unwrap()), "{text}");
        }
    }

    #[test]
    fn an_address_that_differs_from_a_special_range_in_one_number_is_public() {
        for (special, neighbours) in [
            ("100.64.0.1", &["101.64.0.1", "100.63.0.1", "100.128.0.1"][..]),
            ("169.254.0.1", &["168.254.0.1", "169.253.0.1"]),
            ("172.16.0.1", &["173.16.0.1", "172.15.0.1"]),
            ("192.0.2.1", &["193.0.2.1", "192.1.2.1", "192.0.3.1"]),
            ("192.88.99.1", &["193.88.99.1", "192.89.99.1", "192.88.98.1"]),
            ("192.168.0.1", &["193.168.0.1", "192.169.0.1"]),
            ("198.19.0.1", &["199.19.0.1", "198.20.0.1"]),
            ("198.51.100.1", &["199.51.100.1", "198.52.100.1", "198.51.101.1"]),
            ("203.0.113.1", &["202.0.113.1", "203.1.113.1", "203.0.114.1"]),
            ("2001:1ff::1", &["2003:1ff::1", "2001:200::1"]),
            ("3fff:fff::1", &["3ffd:fff::1", "3fff:1000::1"]),
        ] {
            assert!(!is_public(special.parse().unwrap()), "{special}");
            for neighbour in neighbours {
                assert!(is_public(neighbour.parse().unwrap()), "{neighbour}");
            }
        }
    }
}
