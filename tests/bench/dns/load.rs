//! Runs dnsperf and parses its statistics.

use std::{net::SocketAddr, path::Path, process::Command};

use anyhow::{Context, bail};

/// The CPU core for the load generator. The server runs on the other core.
pub(crate) const CORE_OF_LOAD: u32 = 1;

/// The query file, duration, rate and transport of a dnsperf run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Questions<'a> {
    pub(crate) file: &'a Path,
    pub(crate) seconds: u32,
    /// Queries per second. `None` means unlimited.
    pub(crate) rate: Option<u32>,
    pub(crate) over: Over,
}

/// The transport that dnsperf uses. TCP and TLS use persistent connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Over {
    Udp,
    Tcp,
    Tls,
}

/// The statistics of one run.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Load {
    pub(crate) completed: f64,
    pub(crate) lost: f64,
    pub(crate) rate: f64,
    /// Mean sizes in bytes, rounded down. Only dnsperf reports them.
    pub(crate) request_size: f64,
    pub(crate) response_size: f64,
}

/// Runs dnsperf. A lost packet makes dnsperf wait, so few queries are kept in flight, which makes losses rare.
pub(crate) fn dnsperf(server: SocketAddr, questions: Questions<'_>) -> anyhow::Result<Load> {
    dnsperf_with(server, questions, &[])
}

/// Runs dnsperf with additional options.
pub(crate) fn dnsperf_with(server: SocketAddr, questions: Questions<'_>, options: &[&str]) -> anyhow::Result<Load> {
    let mut command = Command::new("taskset");
    let seconds = questions.seconds.to_string();
    let core = CORE_OF_LOAD.to_string();
    command
        .args(["--cpu-list", &core, "dnsperf", "-c", "8", "-q", "200", "-l", &seconds])
        .args(questions.over.options())
        .args(options);
    if let Some(rate) = questions.rate {
        command.args(["-Q", &rate.to_string()]);
    }
    command.args(["-s", &server.ip().to_string(), "-p", &server.port().to_string(), "-d"]).arg(questions.file);
    let output = command.output().context("`taskset` cannot be started")?;
    let text = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        bail!("dnsperf failed ({}): {}", output.status, String::from_utf8_lossy(&output.stderr).trim());
    }
    Load::parse(&text).with_context(|| format!("dnsperf says something unknown: {text}"))
}

impl Over {
    fn options(self) -> &'static [&'static str] {
        match self {
            Self::Udp => &["-m", "udp"],
            Self::Tcp => &["-m", "tcp"],
            Self::Tls => &["-m", "dot"],
        }
    }
}

impl Load {
    fn parse(text: &str) -> Option<Self> {
        let number = |name: &str| crate::machine::field(text, name)?.split_whitespace().next()?.parse::<f64>().ok();
        let sizes = crate::machine::field(text, "Average packet size")?;
        let (request, response) = sizes.strip_prefix("request ")?.split_once(", response ")?;
        Some(Self {
            request_size: request.parse().ok()?,
            response_size: response.parse().ok()?,
            completed: number("Queries completed")?,
            lost: number("Queries lost")?,
            rate: number("Queries per second")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_figures_of_dnsperf_are_read() {
        let text = "Statistics:\n\n  Queries sent:         500\n  Queries completed:    499 (99.80%)\n  \
                    Queries lost:         1 (0.20%)\n\n  Average packet size:  request 40, response 163\n  \
                    Queries per second:   49741.300917\n";
        let load = Load { completed: 499.0, lost: 1.0, rate: 49_741.300_917, request_size: 40.0, response_size: 163.0 };
        assert_eq!(Load::parse(text), Some(load));
        assert_eq!(Load::parse("Usage: dnsperf"), None);
    }
}
