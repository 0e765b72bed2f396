//! The client subnet option (RFC 7871).

use std::net::{IpAddr, Ipv4Addr};

use super::BadOption;

/// Length of the fields before the address: family, source prefix length and scope prefix length.
const FIXED: usize = 4;
/// The longest option: an IPv6 address in full.
pub(super) const MAX_LENGTH: usize = FIXED + 16;

/// The option of a query, to be echoed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Subnet<'r> {
    data: &'r [u8],
}

impl<'r> Subnet<'r> {
    /// Reads the data of the option.
    ///
    /// RFC 7871 section 6: "A server receiving an ECS option that uses either too few or too many ADDRESS octets, or
    /// that has non-zero ADDRESS bits set beyond SOURCE PREFIX-LENGTH, SHOULD return FORMERR"; the SCOPE PREFIX-LENGTH
    /// "MUST be set to 0" in queries. Family 0, without an address, is sent by clients that opt out and have no address
    /// to hide. Unknown families get FORMERR. BIND treats both cases in the same way.
    #[inline]
    pub(crate) fn read(data: &'r [u8]) -> Result<Self, BadOption> {
        let [high, low, source, scope, address @ ..] = data else { return Err(BadOption) };
        let longest = match u16::from_be_bytes([*high, *low]) {
            0 => 0,
            1 => 32,
            2 => 128,
            _ => return Err(BadOption),
        };
        let bits = usize::from(*source);
        if bits > longest || *scope != 0 || address.len() != bits.div_ceil(8) {
            return Err(BadOption);
        }
        let beyond = match (address.last(), bits % 8) {
            (Some(last), used @ 1..) => last & (0xff >> used),
            _ => 0,
        };
        if beyond == 0 { Ok(Self { data }) } else { Err(BadOption) }
    }

    /// The client's address, padded with zeros; `None` if the client has opted out by a source prefix of 0.
    #[inline]
    pub(crate) fn address(self) -> Option<IpAddr> {
        match *self.data {
            [_, 1, _, _, a] => Some(Ipv4Addr::new(a, 0, 0, 0).into()),
            [_, 1, _, _, a, b] => Some(Ipv4Addr::new(a, b, 0, 0).into()),
            [_, 1, _, _, a, b, c] => Some(Ipv4Addr::new(a, b, c, 0).into()),
            [_, 1, _, _, a, b, c, d] => Some(Ipv4Addr::new(a, b, c, d).into()),
            [_, 2, 1..=u8::MAX, _, ref address @ ..] => {
                let mut octets = [0; 16];
                octets[..address.len()].copy_from_slice(address);
                Some(octets.into())
            }
            _ => None,
        }
    }

    /// The scope of an answer that depends on `used` bits of the address; 0 if the client has opted out.
    #[inline]
    pub(crate) fn scope(self, used: u8) -> u8 {
        if self.data.len() > FIXED { used } else { 0 }
    }

    /// Length of the option's data in the answer, in octets.
    pub(super) fn length(self) -> usize {
        self.data.len()
    }

    /// The option's data in the answer: "FAMILY, SOURCE PREFIX-LENGTH, and ADDRESS … MUST match" those of the query
    /// (section 7.2.1). `used` is as in [`Subnet::scope`].
    pub(super) fn echo(self, used: u8, room: &mut [u8; MAX_LENGTH]) -> &[u8] {
        let room = &mut room[..self.data.len()];
        room.copy_from_slice(self.data);
        room[FIXED - 1] = self.scope(used);
        room
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn family_0_is_valid_only_without_an_address() {
        let data = [0, 0, 0, 0];
        let subnet = Subnet::read(&data).expect("an option without an address");
        assert_eq!(subnet.echo(24, &mut [9; MAX_LENGTH]), data);
        assert_eq!(Subnet::read(&[0, 0, 1, 0, 0]), Err(BadOption));
    }
}
