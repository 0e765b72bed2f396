//! What is said to a person, line by line, so that a log reads as well as a terminal.

use std::{fmt, io::Write, time::Duration};

/// One line on standard output. A reader that went away is no reason to stop a check.
pub fn say(line: fmt::Arguments<'_>) {
    let _ = writeln!(std::io::stdout().lock(), "{line}");
}

/// A duration as `0.4 s` or `3 min 07 s`.
pub fn time(duration: Duration) -> String {
    let seconds = duration.as_secs();
    if seconds < 60 {
        format!("{:.1} s", duration.as_secs_f64())
    } else {
        format!("{} min {:02} s", seconds / 60, seconds % 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_read_well_at_both_ends() {
        assert_eq!(time(Duration::from_millis(420)), "0.4 s");
        assert_eq!(time(Duration::from_secs(187)), "3 min 07 s");
    }
}
