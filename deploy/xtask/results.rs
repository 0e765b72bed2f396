//! Reads counts, times and panic messages from the output of test binaries.

use std::{fmt, ops::AddAssign};

use anyhow::ensure;

const PANIC_LINES: usize = 12;
/// How many of the slowest tests are shown.
const SLOWEST: usize = 10;

/// The results of one or more test binaries.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Results {
    passed: usize,
    failed: usize,
    ignored: usize,
    /// The seconds that each test took, and its name.
    times: Vec<(f64, String)>,
}

impl Results {
    /// Returns an error if a test was ignored, or if no test passed.
    pub(crate) fn checked(self) -> anyhow::Result<Self> {
        ensure!(self.ignored == 0, "{} tests are ignored; fix or remove them", self.ignored);
        ensure!(self.passed > 0, "no test ran");
        Ok(self)
    }

    /// Reads a line such as `test NAME ... ok <0.5s>` or `test result: ok. 3 passed; 0 failed; …`, and ignores others.
    pub(crate) fn add(&mut self, line: &str) {
        self.times.extend(test_time(line));
        let Some(rest) = line.strip_prefix("test result: ").and_then(|rest| rest.split_once(". ")) else { return };
        for part in rest.1.split(';') {
            let Some((number, what)) = part.trim().split_once(' ') else { continue };
            let Ok(number) = number.parse::<usize>() else { continue };
            match what {
                "passed" => self.passed += number,
                "failed" => self.failed += number,
                "ignored" => self.ignored += number,
                _ => {}
            }
        }
    }
}

fn test_time(line: &str) -> Option<(f64, String)> {
    let (name, seconds) = line.strip_prefix("test ")?.strip_suffix("s>")?.split_once(" ... ok <")?;
    Some((seconds.parse().ok()?, name.to_owned()))
}

impl AddAssign for Results {
    fn add_assign(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.ignored += other.ignored;
        self.times.extend(other.times);
    }
}

impl fmt::Display for Results {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut times: Vec<_> = self.times.iter().collect();
        times.sort_by(|one, other| other.0.total_cmp(&one.0));
        if !times.is_empty() {
            writeln!(f, "Slowest tests:")?;
        }
        for (seconds, name) in times.into_iter().take(SLOWEST) {
            writeln!(f, "{seconds:>7.1} s  {name}")?;
        }
        write!(f, "{} passed, {} failed", self.passed, self.failed)
    }
}

/// Extracts the first lines of each panic message from a test binary's output. xtask repeats them in its final error,
/// because the originals can be thousands of lines above the end of the log.
pub(crate) fn panics(stdout: &str) -> String {
    let messages = stdout.split("\nthread '").skip(1).filter(|message| message.contains(" panicked at "));
    let start = |message: &str| {
        let lines = message.lines().take_while(|line| !line.is_empty() && *line != "stack backtrace:");
        let lines: Vec<String> = lines.take(PANIC_LINES).map(|line| format!("{line:.500}")).collect();
        format!("\n  '{}", lines.join("\n    "))
    };
    messages.map(start).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_tests_are_listed_first() {
        let mut results = Results::default();
        (1..=20).for_each(|index| results.add(&format!("test a::t{index} ... ok <{index}.500s>")));
        let shown = results.to_string();
        assert!(shown.starts_with("Slowest tests:\n   20.5 s  a::t20\n   19.5 s  a::t19\n"), "{shown}");
        assert!(shown.ends_with("a::t11\n0 passed, 0 failed"), "{shown}");
    }

    #[test]
    fn closing_lines_of_several_test_programs_are_added_up() {
        let mut counts = Results::default();
        counts.add("test result: ok. 41 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.12s");
        counts.add("test a_result ... ok");
        counts.add("test result: FAILED. 2 passed; 1 failed; 3 ignored; 0 measured; 0 filtered out; finished in 0.1s");
        assert_eq!(counts, Results { passed: 43, failed: 1, ignored: 3, times: Vec::new() });
    }

    #[test]
    fn each_panic_is_repeated_without_its_backtrace() {
        let stdout = "test a ... FAILED\ntest b ... FAILED\n\nfailures:\n\n---- a stdout ----\n\n\
            thread 'a' (7) panicked at a.rs:1:5:\nno token\nstack backtrace:\n   0: unwind\n\n---- b stdout ----\n\n\
            thread 'b' (8) panicked at b.rs:2:5:\nleft: 1\nright: 2\n\nfailures:\n    a\n    b\n";
        let expected = "\n  'a' (7) panicked at a.rs:1:5:\n    no token\
            \n  'b' (8) panicked at b.rs:2:5:\n    left: 1\n    right: 2";
        assert_eq!(panics(stdout), expected);
        assert_eq!(panics("test a ... ok\n"), "");
    }
}
