//! The numbers by which a query picks a pool. They are random, or with *affinity* a hash of the client's subnet, so
//! that a subnet always gets the same pool.
//!
//! Replicas of different releases and platforms must agree on the hashed choices, so these use only integers and the
//! exactly rounded operations of IEEE 754. A test pins their results.

use std::{f64::consts::LN_2, net::IpAddr};

/// 2⁶⁴ divided by the golden ratio. Its multiples are evenly spread, and so is every n-th of them.
pub(super) const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// The finaliser of `SplitMix64`.
#[inline]
pub(super) fn mix(value: u64) -> u64 {
    let value = (value ^ value >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ value >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ value >> 31
}

/// Scales a uniform number to one below `bound`.
#[inline]
pub(super) fn below(uniform: u64, bound: u64) -> u64 {
    ((u128::from(uniform) * u128::from(bound)) >> 64) as u64
}

/// Returns the hash of a client's /24 or /56, and that length.
#[inline]
pub(super) fn subnet_hash(address: IpAddr) -> (u64, u8) {
    let (subnet, prefix) = match address {
        IpAddr::V4(address) => (u64::from(address.to_bits() >> 8), 24),
        IpAddr::V6(address) => ((address.to_bits() >> 72) as u64 | 1 << 56, 56),
    };
    (mix(subnet.wrapping_add(GOLDEN)), prefix)
}

/// The score of a pool in weighted rendezvous hashing: `-ln(u) / weight` for a uniform `u`. The lowest score wins.
#[inline]
pub(super) fn score(subnet: u64, pool: u64, weight: u32) -> u64 {
    let hash = mix(subnet ^ pool) | 1;
    // `u` is `mantissa / 2^zeros`, with a mantissa from 1/2 to 1.
    let zeros = hash.leading_zeros();
    let mantissa = f64::from_bits(0.5_f64.to_bits() | (hash << zeros << 1) >> 12);
    // The series of `2 artanh(z)`, whose relative error here is below 2·10⁻⁴.
    let z = (1.0 - mantissa) / (1.0 + mantissa);
    let logarithm = f64::from(zeros) * LN_2 + z * (2.0 + z * z * (2.0 / 3.0 + z * z * 0.4));
    // Positive numbers are ordered like their bits.
    (logarithm / f64::from(weight)).to_bits()
}
