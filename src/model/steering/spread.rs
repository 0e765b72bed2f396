//! Chooses the addresses that stay in an answer that cannot have them all.

use std::{collections::BTreeSet, net::IpAddr};

/// Takes addresses from the groups in turn, until it has `limit` of them.
///
/// Every server makes the same choice, and an address that comes or goes displaces at most one other. The choice is
/// scattered over each group, because neighbouring addresses are often in one availability zone.
pub fn spread(mut groups: Vec<Vec<IpAddr>>, limit: usize) -> BTreeSet<IpAddr> {
    for group in &mut groups {
        group.sort_unstable_by_key(|address| scatter(*address));
    }
    let rounds = groups.iter().map(Vec::len).max().unwrap_or_default();
    let mut chosen = BTreeSet::new();
    for address in (0..rounds).flat_map(|round| groups.iter().filter_map(move |group| group.get(round))) {
        if chosen.len() == limit {
            break;
        }
        chosen.insert(*address);
    }
    chosen
}

/// Fibonacci hashing (Knuth, The Art of Computer Programming, section 6.4).
fn scatter(address: IpAddr) -> u128 {
    let bits = match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    };
    bits.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subnet(number: u8, count: u8) -> Vec<IpAddr> {
        (0..count).map(|host| [10, 0, number, host].into()).collect()
    }

    fn count_in(chosen: &BTreeSet<IpAddr>, number: u8) -> usize {
        subnet(number, 255).iter().filter(|address| chosen.contains(address)).count()
    }

    #[test]
    fn a_small_group_stays_whole_and_the_others_share_the_rest() {
        let chosen = spread(vec![subnet(1, 200), subnet(2, 100), subnet(3, 4)], 100);
        assert_eq!([1, 2, 3].map(|number| count_in(&chosen, number)), [48, 48, 4]);
    }

    #[test]
    fn the_choice_covers_the_subnets_of_a_group_and_survives_a_removal() {
        let mut group = [subnet(1, 200), subnet(2, 200)].concat();
        let chosen = spread(vec![group.clone()], 100);
        assert!((40..=60).contains(&count_in(&chosen, 1)));
        group.retain(|address| Some(address) != chosen.first());
        assert_eq!(spread(vec![group], 100).intersection(&chosen).count(), 99);
    }
}
