//! Prints progress as plain lines, which suit both logs and terminals.

use std::{fmt, io::Write, time::Duration};

/// Prints a line to standard output. Write errors are ignored, so that a closed pipe does not stop a check.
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
    fn short_and_long_durations_are_formatted() {
        assert_eq!(time(Duration::from_millis(420)), "0.4 s");
        assert_eq!(time(Duration::from_secs(187)), "3 min 07 s");
    }
}
