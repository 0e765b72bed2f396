//! Sets up logging to standard error, and the export of traces.

mod traces;

use std::{io, sync::OnceLock};

use tracing_subscriber::{EnvFilter, Registry, fmt, prelude::*, reload};

use mcdns_model::check::escape_invisible;
use mcdns_serve::LineFormat;

pub use traces::Traces;

/// Changes the log level while the program runs.
static LEVEL: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// Escapes invisible characters, whichever field of a log line has them. The formatter writes each line in one call.
struct Escaped(io::Stderr);

impl io::Write for Escaped {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.write_all(escape_invisible(&String::from_utf8_lossy(line)).as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Builds the log filter. It turns off the logs of `kube` (every failed request), the AWS SDK (every search for
/// credentials), the TLS verifier (every certificate) and `notify` (every watched folder that is gone), because their
/// callers report each failure once, with more context.
fn filter(level: &str) -> Result<EnvFilter, String> {
    EnvFilter::try_new(format!("kube_client=off,aws_config=off,rustls_platform_verifier=off,notify=off,{level}"))
        .map_err(|error| format!("`{level}` is not a valid log level: {error}"))
}

/// Starts logging. `level` is a level or a filter in the syntax of `tracing-subscriber` (`info,mcdns_serve=debug`);
/// `colours` are for the text format only. The level does not affect `traces`.
///
/// # Errors
///
/// The filter is invalid.
pub fn start(format: LineFormat, level: &str, colours: bool, traces: Option<&Traces>) -> Result<(), String> {
    let filter = filter(level)?;
    let (filter, handle) = reload::Layer::new(filter);
    let lines = match format {
        LineFormat::Json => fmt::layer().json().with_writer(|| Escaped(io::stderr())).boxed(),
        LineFormat::Text => {
            fmt::layer().with_target(false).with_ansi(colours).with_writer(|| Escaped(io::stderr())).boxed()
        }
    };
    let result =
        tracing_subscriber::registry().with(lines.with_filter(filter)).with(traces.map(Traces::layer)).try_init();
    result.map_err(|error| format!("logging cannot start: {error}"))?;
    // This cannot fail, because `try_init` rejects a second call.
    let _ = LEVEL.set(handle);
    Ok(())
}

/// Changes the log level. Logging must have been started.
///
/// # Errors
///
/// The filter is invalid; the level is then unchanged.
pub(crate) fn set_level(level: &str) -> Result<(), String> {
    let filter = filter(level)?;
    match LEVEL.get() {
        Some(handle) => handle.reload(filter).map_err(|error| error.to_string()),
        None => Err("logging was not started".to_owned()),
    }
}
