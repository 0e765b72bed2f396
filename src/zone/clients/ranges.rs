//! A map from IP addresses to numbers, such as the index of a country, stored as sorted address ranges.

use std::net::IpAddr;

use ipnet::IpNet;

/// With more ranges than this, `Family::index` is keyed by the first 16 bits of an address instead of the first 8.
const LARGE: usize = 256;

/// Ranges of both families. Neighbouring ranges have different values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Ranges<V = u32> {
    v4: Family<u32, V>,
    v6: Family<u128, V>,
}

/// The type of the numbers. A smaller one saves memory.
pub(super) trait Value: Copy + Eq + Default {
    /// The value of addresses that are in no network.
    const NONE: Self;

    fn to_index(self) -> usize;
}

impl Value for u32 {
    const NONE: Self = Self::MAX;

    #[inline]
    fn to_index(self) -> usize {
        self as usize
    }
}

impl Value for u16 {
    const NONE: Self = Self::MAX;

    #[inline]
    fn to_index(self) -> usize {
        self.into()
    }
}

/// The first address and the value of each range. Addresses before the first one have no value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Family<T, V> {
    starts: Vec<T>,
    values: Vec<V>,
    /// For each value of an address's leading bits, how many ranges start below it; then the number of ranges.
    index: Vec<u32>,
    /// Reduces the first 16 bits to those that `index` uses.
    shift: u32,
}

/// An address as a number.
trait Bits: Copy + Ord + Default {
    fn first_16_bits(self) -> usize;
    fn next(self) -> Option<Self>;
    fn previous(self) -> Option<Self>;
    /// The length of the shortest prefix of `self` that excludes `other`.
    fn prefix_without(self, other: Self) -> u32;
}

macro_rules! bits {
    ($($number:ty),+) => {$(
        impl Bits for $number {
            #[inline]
            fn first_16_bits(self) -> usize {
                (self >> (Self::BITS - 16)) as usize
            }

            fn next(self) -> Option<Self> {
                self.checked_add(1)
            }

            #[inline]
            fn previous(self) -> Option<Self> {
                self.checked_sub(1)
            }

            #[inline]
            fn prefix_without(self, other: Self) -> u32 {
                (self ^ other).leading_zeros() + 1
            }
        }
    )+};
}
bits!(u32, u128);

impl<V: Value> Ranges<V> {
    /// Sets the value of a network. Networks must come in order of their first address, wider ones first.
    pub(super) fn push(&mut self, network: IpNet, value: V) {
        match network {
            IpNet::V4(network) => self.v4.push(network.network().into(), network.broadcast().into(), value),
            IpNet::V6(network) => self.v6.push(network.network().into(), network.broadcast().into(), value),
        }
    }

    /// Returns the value of an address, and the length of its shortest prefix in which all addresses have that value.
    /// The length is at least 1: as a client subnet scope, 0 would also cover the clients of the other family.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    pub(super) fn find(&self, address: IpAddr) -> (Option<usize>, u8) {
        let (value, prefix) = match address {
            IpAddr::V4(address) => self.v4.find(address.into()),
            IpAddr::V6(address) => self.find_v6(address.into()),
        };
        ((value != V::NONE).then_some(value.to_index()), u8::try_from(prefix).unwrap_or(u8::MAX))
    }

    /// Builds the index that lookups need. Call it after the last network has been added.
    pub(super) fn finish(&mut self) {
        self.v4.finish();
        self.v6.finish();
    }

    /// Whether no address has a value.
    pub(super) fn is_empty(&self) -> bool {
        self.v4.starts.is_empty() && self.v6.starts.is_empty()
    }

    /// Converts the values, and merges neighbouring ranges that then have the same value.
    pub(super) fn merged(&self, convert: impl Fn(V) -> V) -> Self {
        let mut merged = Self { v4: self.v4.merged(&convert), v6: self.v6.merged(&convert) };
        merged.finish();
        merged
    }

    /// Looks up an IPv6 address. It is not inlined, so that IPv4 lookups need not save the registers that it uses.
    #[inline(never)]
    fn find_v6(&self, address: u128) -> (V, u32) {
        self.v6.find(address)
    }
}

impl<T: Bits, V: Value> Family<T, V> {
    fn merged(&self, convert: impl Fn(V) -> V) -> Self {
        let mut merged = Self::default();
        for (start, value) in self.starts.iter().zip(&self.values) {
            let value = convert(*value);
            if merged.value_before(merged.values.len()) != value {
                merged.starts.push(*start);
                merged.values.push(value);
            }
        }
        merged
    }

    fn finish(&mut self) {
        self.starts.shrink_to_fit();
        self.values.shrink_to_fit();
        self.shift = if self.starts.len() > LARGE { 0 } else { 8 };
        let below = |bits: usize| self.starts.partition_point(|start| start.first_16_bits() >> self.shift < bits);
        self.index = (0..=1 << (16 - self.shift)).map(|bits| u32::try_from(below(bits)).unwrap_or(u32::MAX)).collect();
    }

    /// Sets the value of the addresses from `first` to `last`. Networks are added in order, so the only boundaries
    /// after `first` are the ends of enclosing networks, and few elements have to move.
    fn push(&mut self, first: T, last: T, value: V) {
        let from = self.starts.iter().rposition(|start| *start < first).map_or(0, |index| index + 1);
        let next = last.next();
        let to = from + self.starts[from..].iter().take_while(|start| next.is_none_or(|next| **start <= next)).count();
        let before = self.value_before(from);
        let after = self.value_before(to);
        let start = (before != value).then_some((first, value));
        let bounds = start.into_iter().chain(next.filter(|_| after != value).map(|next| (next, after)));
        self.starts.splice(from..to, bounds.clone().map(|(start, _)| start));
        self.values.splice(from..to, bounds.map(|(_, value)| value));
    }

    #[inline]
    fn value_before(&self, index: usize) -> V {
        self.values.get(index.wrapping_sub(1)).copied().unwrap_or(V::NONE)
    }

    #[inline(always)]
    #[expect(clippy::inline_always, reason = "a call would add a third to its cost")]
    fn find(&self, address: T) -> (V, u32) {
        let bits = address.first_16_bits() >> self.shift;
        let Some(&[from, to]) = self.index.get(bits..bits + 2) else { return (V::NONE, 1) };
        let index = from as usize + self.starts[from as usize..to as usize].partition_point(|start| *start <= address);
        let below = self.starts.get(index.wrapping_sub(1)).and_then(|start| start.previous());
        let prefix = |outside: Option<T>| outside.map_or(1, |outside| address.prefix_without(outside));
        (self.value_before(index), prefix(below).max(prefix(self.starts.get(index).copied())))
    }
}
