//! Addresses to which webhooks and the calls to a shop's hook may be sent.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use url::{Host, Url};

/// Addresses to which a client may connect. No rule allows link-local ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressRule {
    /// Only public addresses.
    Public,
    /// Public addresses, and those of this machine and of private networks.
    PublicOrPrivate,
    /// Addresses of this machine and of private networks, for a hook without TLS.
    Private,
}

impl AddressRule {
    /// Returns the rule for an endpoint's setting `allow_private`.
    pub(crate) fn of_endpoint(allows_private: bool) -> Self {
        if allows_private {
            Self::PublicOrPrivate
        } else {
            Self::Public
        }
    }
}

/// Checks the parts of a URL other than its scheme. The client's resolver checks the addresses of a host name.
pub fn check_target(url: &Url, rule: AddressRule) -> Result<(), String> {
    if !url.username().is_empty() || url.password().is_some() {
        return Err("it contains a user name or password; receivers verify the signature instead".to_owned());
    }
    if url.fragment().is_some() {
        return Err("it contains a fragment (#…), which is never sent".to_owned());
    }

    match ip_address(url).and_then(|address| rejection_reason(address, rule)) {
        Some(reason) => Err(format!("it points to {reason}")),
        None => Ok(()),
    }
}

/// Returns the host of a URL, unless it is a name.
pub(crate) fn ip_address(url: &Url) -> Option<IpAddr> {
    match url.host()? {
        Host::Domain(_) => None,
        Host::Ipv4(address) => Some(address.into()),
        Host::Ipv6(address) => Some(address.into()),
    }
}

/// DNS resolver that returns only allowed addresses. The client connects to exactly the addresses that were checked,
/// because the name is not resolved a second time.
pub(crate) struct CheckedResolver(pub(crate) AddressRule);

impl Resolve for CheckedResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let rule = self.0;
        Box::pin(async move {
            let addresses: Vec<SocketAddr> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            check_resolved(name.as_str(), &addresses, rule)?;
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}

/// Fails if a name resolves to an address to which nothing may be sent. A single one is enough, because the client may
/// connect to any of them.
fn check_resolved(name: &str, addresses: &[SocketAddr], rule: AddressRule) -> io::Result<()> {
    for address in addresses {
        if let Some(reason) = rejection_reason(address.ip(), rule) {
            let message = format!("{name} resolves to {reason}");
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, message));
        }
    }

    Ok(())
}

/// End of the error message for a private address that the settings do not allow. It follows the address.
pub(crate) const PRIVATE: &str = "which is not a public address: Overdue does not send requests there, unless the \
    endpoint has the setting allow_private = true";

/// Returns the reason why Overdue does not connect to an address, or `None` if it does. Link-local addresses are always
/// rejected, because clouds serve the credentials of their machines there.
fn rejection_reason(address: IpAddr, rule: AddressRule) -> Option<String> {
    let reason = match rule {
        _ if is_link_local(address) => "which is link-local: Overdue never sends requests there",
        AddressRule::Public if !is_public(address) => PRIVATE,
        AddressRule::Private if !is_private(address) => "which is not a private address: use https",
        _ => return None,
    };

    Some(format!("{address}, {reason}"))
}

/// Returns true for this machine and private networks. Some addresses are neither private nor public, such as those of
/// tunnels through the Internet.
fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        address if address.is_loopback() || address.is_unspecified() => true,
        // VPNs and Kubernetes clusters use the range of carrier-grade NAT.
        IpAddr::V4(address) => address.is_private() || matches!(address.octets(), [100, 64..=127, ..]),
        IpAddr::V6(address) => address.is_unique_local(),
    }
}

fn is_link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        // `AWS_METADATA` is not link-local, but counts as such, because AWS serves credentials there.
        IpAddr::V6(address) => {
            embedded_ipv4(address).is_some_and(|address| address.is_link_local())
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
    match address.octets() {
        [0 | 127, ..] => false,                                         // this network, loopback
        [10, ..] | [172, 16..=31, ..] | [192, 168, ..] => false,        // private
        [100, 64..=127, ..] => false,                                   // carrier-grade NAT
        [169, 254, ..] => false,                                        // link-local
        [192, 0, 0, _] | [192, 88, 99, _] => false,                     // protocol assignments, 6to4 relays
        [192, 0, 2, _] | [198, 51, 100, _] | [203, 0, 113, _] => false, // documentation
        [198, 18 | 19, ..] => false,                                    // benchmarks
        [224..=255, ..] => false,                                       // multicast, reserved
        _ => true,
    }
}

/// Returns the IPv4 address within an IPv6 address: mapped, compatible, translated or 6to4.
fn embedded_ipv4(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let (high, low) = match address.segments() {
        [0, 0, 0, 0, 0, 0xffff, high, low] | [0, 0, 0, 0, 0, 0, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
            (high, low)
        }
        [0x2002, high, low, ..] => (high, low),
        _ => return None,
    };

    let [a, b] = high.to_be_bytes();
    let [c, d] = low.to_be_bytes();
    Some(Ipv4Addr::new(a, b, c, d))
}

fn is_public_v6(address: Ipv6Addr) -> bool {
    if let Some(address) = embedded_ipv4(address) {
        return is_public_v4(address);
    }

    match address.segments() {
        [0x2001, 0..=0x01ff, ..] => false,                        // tunnels, benchmarks
        [0x2001, 0x0db8, ..] | [0x3fff, 0..=0x0fff, ..] => false, // documentation
        [0x2000..=0x3fff, ..] => true,                            // global unicast
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_local_addresses_are_always_rejected_and_private_ones_unless_allowed() {
        let is_rejected = |text: &str, allows_private| {
            rejection_reason(text.parse().unwrap(), AddressRule::of_endpoint(allows_private)).is_some()
        };

        for text in [
            "169.254.169.254",
            "fe80::1",
            "::ffff:169.254.169.254",
            "64:ff9b::a9fe:a9fe",
            "2002:a9fe:a9fe::1",
            "fd00:ec2::254",
        ] {
            assert!(is_rejected(text, true) && is_rejected(text, false), "{text}");
        }

        for text in ["127.0.0.1", "10.1.2.3", "::1", "fd12::1"] {
            assert!(is_rejected(text, false) && !is_rejected(text, true), "{text}");
        }

        assert!(!is_rejected("8.8.8.8", false));
    }

    #[test]
    fn name_is_rejected_if_any_of_its_addresses_is() {
        let check = |addresses: [&str; 2], rule| {
            let addresses = addresses.map(|address| SocketAddr::new(address.parse().unwrap(), 0));
            check_resolved("shop.example", &addresses, rule).map_err(|error| error.to_string())
        };

        assert_eq!(check(["8.8.8.8", "93.184.216.34"], AddressRule::Public), Ok(()));
        assert_eq!(check(["8.8.8.8", "10.1.2.3"], AddressRule::PublicOrPrivate), Ok(()));
        assert_eq!(check(["::1", "10.1.2.3"], AddressRule::Private), Ok(()));

        for (addresses, rule) in [
            (["8.8.8.8", "10.1.2.3"], AddressRule::Public),
            (["8.8.8.8", "169.254.169.254"], AddressRule::PublicOrPrivate),
            (["10.1.2.3", "8.8.8.8"], AddressRule::Private),
        ] {
            let reason = check(addresses, rule).unwrap_err();
            assert!(
                reason.starts_with(&format!("shop.example resolves to {}, which is ", addresses[1])),
                "{reason}"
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
    fn neighbours_of_special_ranges_are_public() {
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
