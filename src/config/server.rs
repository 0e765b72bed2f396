//! The server-wide settings of `serve`: identity, cookies, rate limits, query logs and process options.

use std::{
    fs,
    num::NonZeroU32,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use mcdns_serve::{COOKIE_SECRET, CookieSecrets, DnstapOutput, LineFormat, QueryLog, RateLimit};

use super::{
    field::Field,
    keys::read_secret_file,
    layers::{Layers, Setting},
    parse::{self, ParseError},
    schema,
};

/// Maximum NSID length in octets. It must fit into a response of 512 octets.
const MAX_NSID_LENGTH: usize = 128;
/// A character-string (RFC 1035 section 3.3).
const MAX_TEXT_LENGTH: usize = 255;
/// The maximum of `serve.workers`. It is limited because each worker has its own sockets and buffers.
const MAX_WORKERS: usize = 1024;

/// `serve`, except listeners, keys, zones and transfers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerSettings {
    /// `serve.nsid`: the value of the NSID option (RFC 5001).
    pub nsid: Setting<Option<Box<[u8]>>>,
    /// `serve.version`: answer to `version.bind`, CH TXT.
    pub version: Setting<Option<String>>,
    /// `serve.identity`: answer to `id.server`, CH TXT (RFC 4892).
    pub identity: Setting<Option<String>>,
    /// `serve.cookies`: whether server cookies are made (RFC 7873); by default only with rate limiting or a secret.
    pub cookies: Setting<bool>,
    /// `serve.cookies.secret` or `serve.cookies.secretFile`; by default a random secret per process.
    pub cookie_secrets: Option<CookieSecrets>,
    /// `serve.rateLimit`; `None` means off.
    pub rate_limit: Option<RateLimit>,
    /// `serve.queryLog`; `None` means off.
    pub query_log: Setting<Option<QueryLog>>,
    /// `serve.dnstap`; `None` means off.
    pub dnstap: Setting<Option<DnstapSettings>>,
    /// `serve.user`: user that the process runs as once its sockets are open.
    pub user: Setting<Option<UserSettings>>,
    /// `serve.handover`: UNIX socket over which a new process takes the listeners of this one.
    pub handover: Setting<Option<PathBuf>>,
    /// `serve.workers`: UDP threads for each address; `None` means one for each core.
    pub workers: Setting<Option<usize>>,
    /// `serve.rotateAddresses`: whether generated addresses change their order from answer to answer.
    pub rotate_addresses: Setting<bool>,
}

/// `serve.dnstap`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnstapSettings {
    /// Where the messages are sent.
    pub output: DnstapOutput,
    /// Log queries too, not only answers (which repeat the question).
    pub queries: bool,
    /// One in this many queries is logged; 1: every query.
    pub sample: NonZeroU32,
}

/// `serve.user`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UserSettings {
    /// Name or number.
    pub user: String,
    /// Name or GID; by default the user's primary group.
    pub group: Option<String>,
}

/// Reads the server-wide settings of `serve`.
pub(super) fn read(layers: &mut Layers<'_>, section: &schema::Serve) -> ServerSettings {
    let nsid = layers.optional(&section.nsid, None);
    let version = layers.optional(&section.version, None);
    let identity = layers.optional(&section.identity, None);
    let rate_limit = read_rate_limit(layers, &section.rate_limit);
    let cookie_secrets = read_cookie_secrets(layers, &section.cookies);
    // A command that reads an installation's settings sees that they have a secret, but cannot read it.
    let names_secret = layers.has(&section.cookies.secret) || layers.has(&section.cookies.secret_file);
    // A forwarder such as kube-dns passes our cookie on to its client. c-ares then drops the forwarder's answers for
    // other zones, which have none. Cookies are therefore off unless they have a use.
    let needs_cookies = rate_limit.is_some() || cookie_secrets.is_some() || names_secret;
    ServerSettings {
        nsid,
        version,
        identity,
        cookies: layers.value(&section.cookies.enabled, needs_cookies),
        cookie_secrets,
        rate_limit,
        query_log: read_query_log(layers, &section.query_log),
        dnstap: read_dnstap(layers, &section.dnstap),
        user: layers.optional(&section.user, None),
        handover: layers.optional(&section.handover, None),
        workers: layers.optional(&section.workers, None),
        rotate_addresses: layers.value(&section.rotate_addresses, true),
    }
}

impl ServerSettings {
    /// The configured cookie secrets, or else a random secret per process. `None` if cookies are off.
    pub(super) fn cookie_secrets(&self) -> Option<CookieSecrets> {
        if !self.cookies.value {
            return None;
        }
        self.cookie_secrets.clone().or_else(|| Some(CookieSecrets { current: random_secret()?, other: None }))
    }
}

/// The default cookie secret. It is generated once per process, so that cookies stay valid across a reload.
fn random_secret() -> Option<[u8; COOKIE_SECRET]> {
    static SECRET: OnceLock<Option<[u8; COOKIE_SECRET]>> = OnceLock::new();
    *SECRET.get_or_init(|| {
        let mut secret = [0; COOKIE_SECRET];
        match getrandom::fill(&mut secret) {
            Ok(()) => Some(secret),
            Err(error) => {
                tracing::error!(%error, "cookies are off: no random secret for them");
                None
            }
        }
    })
}

fn read_cookie_secrets(layers: &mut Layers<'_>, section: &schema::Cookies) -> Option<CookieSecrets> {
    let current = layers.optional(&section.secret, None);
    let other = layers.optional(&section.other_secret, None);
    let file = layers.optional(&section.secret_file, None);
    if file.is_set() && (current.is_set() || other.is_set()) {
        layers.refuse_from(&section.secret_file, &file.origin, "cannot be combined with a secret", "keep one of them");
    }
    if other.is_set() && !current.is_set() {
        let help = "write the secret that makes new cookies as serve.cookies.secret";
        layers.refuse_from(&section.other_secret, &other.origin, "has no effect without a secret", help);
    }
    let written = current.value.map(|current| CookieSecrets { current, other: other.value });
    written.or(file.value.map(|(_, secrets)| secrets))
}

fn read_rate_limit(layers: &mut Layers<'_>, section: &schema::RateLimit) -> Option<RateLimit> {
    // The defaults are those of NSD and BIND. A /56 is the usual assignment to an end site (RFC 6177).
    let limit = RateLimit {
        responses_per_second: layers.value(&section.responses_per_second, 0).value,
        slip: layers.value(&section.slip, 2).value,
        ipv4_prefix: layers.value(&section.ipv4_prefix, 24).value,
        ipv6_prefix: layers.value(&section.ipv6_prefix, 56).value,
    };
    (limit.responses_per_second > 0).then_some(limit)
}

fn read_query_log(layers: &mut Layers<'_>, section: &schema::QueryLog) -> Setting<Option<QueryLog>> {
    let file = layers.optional(&section.file, None);
    let format = layers.value(&section.format, LineFormat::Text);
    let sample = layers.value(&section.sample, NonZeroU32::MIN);
    if !file.is_set() {
        refuse_without(layers, &section.format, &format, &section.file);
        refuse_without(layers, &section.sample, &sample, &section.file);
    }
    let target = |path: PathBuf| (path.as_os_str() != "log").then_some(path);
    file.map(|file| Some(QueryLog { file: target(file?), format: format.value, sample: sample.value }))
}

/// Parses `serve.queryLog.file`. The value `log` selects the program's own log; write `./log` for a file of that name.
pub(super) fn log_path(text: &str) -> Result<PathBuf, ParseError> {
    if text == "log" { Ok(text.into()) } else { path(text) }
}

fn read_dnstap(layers: &mut Layers<'_>, section: &schema::Dnstap) -> Setting<Option<DnstapSettings>> {
    let socket = layers.optional(&section.socket, None);
    let file = layers.optional(&section.file, None);
    let sample = layers.value(&section.sample, NonZeroU32::MIN);
    let queries = layers.value(&section.queries, false);
    if socket.is_set() && file.is_set() {
        layers.refuse_from(&section.file, &file.origin, "cannot be combined with a socket", "keep one of them");
    }
    if !socket.is_set() && !file.is_set() {
        refuse_without(layers, &section.sample, &sample, &section.socket);
        refuse_without(layers, &section.queries, &queries, &section.socket);
    }
    let output = if socket.value.is_some() {
        socket.map(|path| path.map(DnstapOutput::Socket))
    } else {
        file.map(|path| path.map(DnstapOutput::File))
    };
    output.map(|output| Some(DnstapSettings { output: output?, queries: queries.value, sample: sample.value }))
}

/// Rejects a setting that has no effect because `needs` is unset.
pub(super) fn refuse_without<T, U, V>(
    layers: &mut Layers<'_>,
    field: &Field<T>,
    setting: &Setting<V>,
    needs: &Field<U>,
) {
    if setting.is_set() {
        let message = format!("has no effect without {}", layers.path(needs));
        layers.refuse_from(field, &setting.origin, &message, "set both, or remove it");
    }
}

pub(super) fn rate(text: &str) -> Result<u32, ParseError> {
    let help = "write a whole number from 0 to 1000000";
    let number = text.parse::<u32>().ok().filter(|number| *number <= 1_000_000);
    number.ok_or_else(|| ParseError::new(format!("`{text}` is not a valid number of answers"), help))
}

/// A sampling rate: one in this many.
pub(super) fn sample(text: &str) -> Result<NonZeroU32, ParseError> {
    let number = parse::positive(text).and_then(parse::small)?;
    // `positive` has already rejected 0.
    Ok(NonZeroU32::new(number).unwrap_or(NonZeroU32::MIN))
}

/// Plain text, or hexadecimal digits after `0x`.
pub(super) fn nsid(text: &str) -> Result<Box<[u8]>, ParseError> {
    let help = "write text, or 0x and an even number of hexadecimal digits";
    let octets = match text.strip_prefix("0x") {
        Some(digits) => data_encoding::HEXLOWER_PERMISSIVE
            .decode(digits.as_bytes())
            .map_err(|_| ParseError::new(format!("`{text}` is not hexadecimal"), help))?,
        None => text.as_bytes().to_vec(),
    };
    match octets.len() {
        0 => Err(ParseError::new("is empty", "write a value, or remove the key")),
        1..=MAX_NSID_LENGTH => Ok(octets.into()),
        length => Err(ParseError::new(format!("has {length} octets"), format!("write {MAX_NSID_LENGTH} at most"))),
    }
}

pub(super) fn show_nsid(octets: &[u8]) -> String {
    match std::str::from_utf8(octets) {
        Ok(text) if !text.chars().any(char::is_control) => text.to_owned(),
        _ => format!("0x{}", data_encoding::HEXLOWER.encode(octets)),
    }
}

pub(super) fn character_string(text: &str) -> Result<String, ParseError> {
    let text = parse::not_empty(text)?;
    if text.len() <= MAX_TEXT_LENGTH {
        return Ok(text);
    }
    let help = format!("write {MAX_TEXT_LENGTH} at most (RFC 1035 section 3.3)");
    Err(ParseError::new(format!("has {} octets", text.len()), help))
}

/// 128 bits in hexadecimal. The error does not quote the text, which is secret.
pub(super) fn cookie_secret(text: &str) -> Result<[u8; COOKIE_SECRET], ParseError> {
    let decoded = data_encoding::HEXLOWER_PERMISSIVE.decode(text.trim().as_bytes()).ok();
    decoded.and_then(|secret| secret.try_into().ok()).ok_or_else(|| {
        let help = "write 32 hexadecimal digits, in quotes: `openssl rand -hex 16` makes them";
        ParseError::new("is not a secret of 128 bits (RFC 9018 section 4.4)", help)
    })
}

/// Reads one secret per line. The first creates cookies; the second only validates them.
pub(super) fn secret_file(path: &str) -> Result<CookieSecrets, ParseError> {
    let text = read_secret_file(path)?;
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let help = "write one or two lines of 32 hexadecimal digits: the first makes cookies, the second is accepted too";
    let error = |problem: &str| ParseError::new(format!("{path} {problem}"), help);
    let first = lines.next().ok_or_else(|| error("is empty"))?;
    let secret = |line: &str| cookie_secret(line).map_err(|_| error("has a line that is not a secret of 128 bits"));
    let secrets = CookieSecrets { current: secret(first)?, other: lines.next().map(secret).transpose()? };
    if lines.next().is_some() {
        return Err(error("has more than two secrets"));
    }
    Ok(secrets)
}

pub(super) fn prefix(text: &str, max: u8) -> Result<u8, ParseError> {
    let bits = text.parse::<u8>().ok().filter(|bits| (1..=max).contains(bits));
    bits.ok_or_else(|| ParseError::new(format!("`{text}` is not a valid prefix length"), format!("write 1 to {max}")))
}

pub(super) fn user(text: &str) -> Result<UserSettings, ParseError> {
    let (user, group) = text.split_once(':').map_or((text, None), |(user, group)| (user, Some(group)));
    let is_name =
        |name: &str| !name.is_empty() && !name.contains(|letter: char| letter.is_whitespace() || letter == ':');
    if is_name(user) && group.is_none_or(is_name) {
        return Ok(UserSettings { user: user.to_owned(), group: group.map(ToOwned::to_owned) });
    }
    Err(ParseError::new(
        format!("`{text}` is not a valid user"),
        "write a user, or a user and a group: mcdns, mcdns:dns",
    ))
}

pub(super) fn workers(text: &str) -> Result<usize, ParseError> {
    let count = text.parse::<usize>().ok().filter(|count| (1..=MAX_WORKERS).contains(count));
    count.ok_or_else(|| {
        let help = format!("write 1 to {MAX_WORKERS}, or remove it for one worker per core");
        ParseError::new(format!("`{text}` is not a valid number of workers"), help)
    })
}

pub(super) fn path(text: &str) -> Result<PathBuf, ParseError> {
    let path = PathBuf::from(parse::not_empty(text)?);
    let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if fs::metadata(directory).is_ok_and(|directory| directory.is_dir()) {
        return Ok(path);
    }
    let message = format!("{text} cannot be created, because there is no folder {}", directory.display());
    Err(ParseError::new(message, "create the folder, or name another one"))
}

/// Prints `user` or `user:group`.
pub(super) fn show_user(UserSettings { user, group }: &UserSettings) -> String {
    group.as_ref().map_or_else(|| user.clone(), |group| format!("{user}:{group}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identifier_is_a_text_or_hexadecimal() {
        assert_eq!(nsid("ns1.example").as_deref(), Ok(&b"ns1.example"[..]));
        assert_eq!(nsid("0x00fF").as_deref(), Ok(&[0, 255][..]));
        assert_eq!(show_nsid(&[0, 255]), "0x00ff");
        assert_eq!(show_nsid(b"ns1"), "ns1");
        for text in ["", "0x", "0x123", "0xzz", &"x".repeat(MAX_NSID_LENGTH + 1)] {
            assert!(nsid(text).is_err(), "{text}");
        }
    }

    #[test]
    fn errors_do_not_quote_a_cookie_secret() {
        let good = cookie_secret("e5e973e5a6b2a43f48e7dc849e37bfcf").expect("a secret (RFC 9018 appendix A)");
        assert_eq!((good[0], good[15]), (0xe5, 0xcf));
        for text in ["", "hush", "e5e973e5a6b2a43f48e7dc849e37bf", "g5e973e5a6b2a43f48e7dc849e37bfcf"] {
            let error = cookie_secret(text).expect_err("refused");
            assert!(text.is_empty() || !format!("{error:?}").contains(text), "{error:?}");
        }
    }

    #[test]
    fn the_group_of_a_user_is_optional() {
        let parsed = |text: &str| user(text).map(|user| (user.user, user.group));
        assert_eq!(parsed("mcdns"), Ok(("mcdns".to_owned(), None)));
        assert_eq!(parsed("65534:dns"), Ok(("65534".to_owned(), Some("dns".to_owned()))));
        for text in ["", ":", "a:", ":a", "a:b:c", "a b"] {
            assert!(parsed(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_random_secret_stays_the_same() {
        assert_eq!(random_secret(), random_secret());
        assert_ne!(random_secret(), Some([0; COOKIE_SECRET]));
    }
}
