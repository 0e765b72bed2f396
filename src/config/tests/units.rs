//! Properties of the durations and sizes that settings and providers share.

use std::time::Duration;

use mcdns_model::units::{ByteSize, TimeSpan};
use proptest::prelude::*;
use serde_json::{from_value, json};

proptest! {
    #![proptest_config(ProptestConfig {
        cases: scale::cases(256), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn printed_values_parse_back(number in any::<u64>(), right in 0..64, left in 0..40) {
        let number: u64 = number >> right << left;
        let (time, size) = (TimeSpan(Duration::from_millis(number)), ByteSize(number));
        prop_assert_eq!(time.to_string().parse(), Ok(time));
        prop_assert_eq!(size.to_string().parse(), Ok(size));
    }

    #[test]
    fn provider_spellings_keep_their_meaning(count in 0..=u64::from(u32::MAX), sign in "[+]?") {
        for (unit, seconds) in [("", 1), ("s", 1), ("m", 60), ("h", 3600), ("d", 86_400)] {
            let expected = TimeSpan(Duration::from_secs(count * seconds));
            prop_assert_eq!(from_value(json!(format!("{sign}{count}{unit}"))).ok(), Some(expected));
        }
        prop_assert_eq!(from_value(json!(count)).ok(), Some(TimeSpan(Duration::from_secs(count))));
        prop_assert_eq!(from_value(json!(count)).ok(), Some(ByteSize(count)));
    }

    #[test]
    fn malformed_text_is_an_error(valid in "([0-9]{1,21}(ms|s|d|GiB)){0,2}", junk in "[-.äx][0-9]?s?") {
        let text = valid + &junk;
        prop_assert!(text.parse::<TimeSpan>().is_err() && text.parse::<ByteSize>().is_err());
    }
}
