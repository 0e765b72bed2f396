//! Borrowed names.

use std::{cmp::Ordering, fmt};

use super::{Labels, OwnerName};

/// A name like [`OwnerName`], in the same normal form, with borrowed octets.
///
/// [`Ord`] is the canonical order of RFC 4034 section 6.1.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct NameRef<'a>(&'a [u8]);

impl<'a> NameRef<'a> {
    /// A name from octets of an [`OwnerName`].
    pub fn from_normal_wire(wire: &'a [u8]) -> Self {
        Self(wire)
    }

    /// The octets on the wire, root label included: 1 to 255 of them.
    pub fn as_wire(self) -> &'a [u8] {
        self.0
    }

    /// The labels from the left, without the root's empty one.
    pub fn labels(self) -> Labels<'a> {
        Labels::of(self.0)
    }

    /// True for `.` alone.
    pub fn is_root(self) -> bool {
        self.0.len() == 1
    }

    /// The name without its first label; none above the root.
    pub fn parent(self) -> Option<Self> {
        let skip = 1 + usize::from(self.0[0]);
        (!self.is_root()).then(|| Self(&self.0[skip..]))
    }

    /// True if the name equals `ancestor` or lies below it.
    pub fn is_at_or_below(self, ancestor: NameRef<'_>) -> bool {
        self.strip_suffix(ancestor).is_some()
    }

    /// True if the name lies strictly below `ancestor`.
    pub fn is_below(self, ancestor: NameRef<'_>) -> bool {
        self.0.len() > ancestor.0.len() && self.is_at_or_below(ancestor)
    }

    /// The wire labels in front of `ancestor` (no root label), if the name is at or below it.
    pub fn strip_suffix(self, ancestor: NameRef<'_>) -> Option<&'a [u8]> {
        let cut = self.0.len().checked_sub(ancestor.0.len())?;
        let (front, back) = self.0.split_at(cut);
        if back != ancestor.0 {
            return None;
        }
        let mut at = 0;
        while at < cut {
            at += 1 + usize::from(self.0[at]);
        }
        (at == cut).then_some(front)
    }
}

impl Ord for NameRef<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        // Labels count from the right, and most names that are compared are of one zone. So what they end with is skipped
        // as octets, and only the labels in front of it are compared.
        let shared = shared_end(self.0, other.0);
        let (mut mine, mut theirs) = (self.labels(), other.labels());
        let (mut my_label, mut their_label) = (None, None);
        while mine.rest().len() > shared {
            my_label = mine.next();
        }
        while theirs.rest().len() > shared {
            their_label = theirs.next();
        }
        // A character can have the value of a length, so the same octets need not be the same labels.
        while mine.rest().len() != theirs.rest().len() {
            if mine.rest().len() > theirs.rest().len() {
                my_label = mine.next();
            } else {
                their_label = theirs.next();
            }
        }
        my_label.cmp(&their_label)
    }
}

/// How many octets are the same at the end of two names: at least the root's.
fn shared_end(mine: &[u8], theirs: &[u8]) -> usize {
    let words = mine.as_rchunks::<8>().1.iter().rev().zip(theirs.as_rchunks::<8>().1.iter().rev());
    let mut shared = 0;
    for (mine, theirs) in words {
        let difference = u64::from_le_bytes(*mine) ^ u64::from_le_bytes(*theirs);
        if difference != 0 {
            return shared + difference.leading_zeros() as usize / 8;
        }
        shared += 8;
    }
    let rest = mine[..mine.len() - shared].iter().rev().zip(theirs[..theirs.len() - shared].iter().rev());
    shared + rest.take_while(|(mine, theirs)| mine == theirs).count()
}

impl PartialOrd for NameRef<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq<OwnerName> for NameRef<'_> {
    fn eq(&self, other: &OwnerName) -> bool {
        self.0 == other.as_wire()
    }
}

impl From<NameRef<'_>> for OwnerName {
    fn from(name: NameRef<'_>) -> Self {
        Self::from_normal_wire(name.0)
    }
}

impl fmt::Display for NameRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use fmt::Write as _;
        if self.is_root() {
            return f.write_str(".");
        }
        for (index, label) in self.labels().enumerate() {
            if index > 0 {
                f.write_char('.')?;
            }
            for &octet in label {
                match octet {
                    b'.' | b'\\' | b'"' | b';' | b'(' | b')' | b'@' | b'$' => write!(f, "\\{}", char::from(octet))?,
                    0x21..=0x7e => f.write_char(char::from(octet))?,
                    _ => write!(f, "\\{octet:03}")?,
                }
            }
        }
        Ok(())
    }
}

impl fmt::Debug for NameRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}{}", if self.is_root() { "" } else { "." })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Short labels of few octets, some of which look like lengths, so that many names end alike and not at a label.
    fn names() -> impl Strategy<Value = OwnerName> {
        let label = prop::collection::vec(prop::sample::select(vec![0, 1, 2, b'a']), 1..4);
        prop::collection::vec(label, 0..8).prop_map(|labels| {
            let mut wire: Vec<u8> = Vec::new();
            for label in labels {
                wire.push(u8::try_from(label.len()).expect("a short label"));
                wire.extend(label);
            }
            wire.push(0);
            OwnerName::from_wire(&wire).expect("a name")
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(4096)))]

        #[test]
        fn names_compare_as_their_labels_do_from_the_right(one in names(), other in names(), below in names()) {
            let labels = |name: &OwnerName| {
                let mut labels: Vec<Vec<u8>> = name.labels().map(<[u8]>::to_vec).collect();
                labels.reverse();
                labels
            };
            let joined = one.prepend_wire(below.as_wire().strip_suffix(&[0]).expect("a root")).expect("a short name");
            for (one, other) in [(&one, &other), (&one, &joined), (&joined, &one), (&joined, &other)] {
                prop_assert_eq!(one.cmp(other), labels(one).cmp(&labels(other)), "{} and {}", one, other);
            }
        }
    }
}
