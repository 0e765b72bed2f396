//! `serve.keys`: TSIG keys (RFC 8945), which transfers and notifications are signed with.
//!
//! A secret is either inline or, preferably, in a separate file with stricter permissions. That file contains plain
//! base64, or a tsig-keygen(8) `key` statement, which also gives the name and algorithm. Secrets never appear in
//! messages or in the output of `mcdns settings`.

use std::{collections::BTreeSet, fs};

use data_encoding::BASE64;
use mcdns_dns::OwnerName;
use mcdns_model::{
    bounded,
    check::{Finding, FindingCode},
};
use mcdns_serve::{Algorithm, Key};

use super::{
    field::Field,
    layers::Layers,
    parse::{self, ParseError},
    schema,
};

/// Names of algorithms (RFC 8945 section 6), and the octets of their hashes before truncation.
const ALGORITHMS: [(&str, Algorithm, usize); 8] = [
    ("hmac-sha1", Algorithm::HmacSha1, 20),
    ("hmac-sha224", Algorithm::HmacSha224, 28),
    ("hmac-sha256", Algorithm::HmacSha256, 32),
    ("hmac-sha256-128", Algorithm::HmacSha256_128, 32),
    ("hmac-sha384", Algorithm::HmacSha384, 48),
    ("hmac-sha384-192", Algorithm::HmacSha384_192, 48),
    ("hmac-sha512", Algorithm::HmacSha512, 64),
    ("hmac-sha512-256", Algorithm::HmacSha512_256, 64),
];

/// The default of tsig-keygen, nsupdate and dig.
const DEFAULT: &str = "hmac-sha256";

const SECRET_HELP: &str = "write base64, as `tsig-keygen` prints it";
const EXAMPLE: &str = "write {name: transfer-key, algorithm: hmac-sha256, secretFile: FILE}";

/// The parsed `serve.keys`.
#[derive(Default)]
pub(super) struct Keys {
    /// The keys without errors.
    pub(super) valid: Vec<Key>,
    /// The names of all keys, including invalid keys.
    pub(super) names: BTreeSet<OwnerName>,
    /// Warnings about weak secrets.
    pub(super) warnings: Vec<Finding>,
}

/// Contents of a secret file.
#[derive(Debug, Default, PartialEq, Eq)]
struct Statement {
    name: Option<String>,
    algorithm: Option<String>,
    secret: String,
}

/// Reads all keys.
pub(super) fn read(layers: &mut Layers<'_>, entries: &[Field<schema::TsigKey>]) -> Keys {
    let mut found = Keys::default();
    for entry in entries {
        if layers.is_mapping(entry)
            && let Some(key) = read_key(layers, entry, &mut found)
        {
            found.valid.push(key);
        }
    }
    found
}

fn read_key(layers: &mut Layers<'_>, entry: &schema::TsigKey, found: &mut Keys) -> Option<Key> {
    let file = &entry.secret_file;
    let mut name = layers.parse(&entry.name);
    let configured = layers.parse(&entry.algorithm);
    let statement = read_secret(layers, entry, name.as_ref());
    if let Some(name) = &name {
        layers.row(&entry.name, name.to_string());
    } else if !layers.has(&entry.name) {
        if let Some(text) = statement.as_ref().and_then(|statement| statement.name.as_deref()) {
            name =
                layers.check(file, key_name(text)).inspect(|name| layers.row_at(&entry.name, file, name.to_string()));
        } else if statement.is_some() || !layers.has(file) {
            layers.refuse(&entry.name, "is missing", EXAMPLE);
        }
    }
    if let Some(name) = &name
        && !found.names.insert(name.clone())
    {
        layers.refuse(&entry.name, &format!("`{name}` is listed twice"), "keep one of them");
        return None;
    }
    let statement = statement?;
    let in_file = statement.algorithm.as_ref().and_then(|text| layers.check(file, algorithm(text)));
    let (word, algorithm, hash_size) = match (configured, in_file) {
        (Some(configured), Some(in_file)) if configured != in_file => {
            let message = format!("is not the algorithm of the secret file, which is {}", in_file.0);
            layers.refuse(&entry.algorithm, &message, "remove it here");
            return None;
        }
        (None, None) if !layers.has(&entry.algorithm) && statement.algorithm.is_none() => algorithm(DEFAULT).ok()?,
        _ => configured.or(in_file)?,
    };
    layers.row(&entry.algorithm, word.to_owned());
    let (path, (line, column), invalid) = if layers.has(file) {
        (layers.path(file).to_owned(), layers.position(file), "the secret in the file is not base64")
    } else {
        (layers.path(&entry.secret).to_owned(), layers.position(&entry.secret), "is not base64")
    };
    let Some(secret) = decode(&statement.secret) else {
        layers.refuse_path(path, (line, column), ParseError::new(invalid, SECRET_HELP));
        return None;
    };
    let mac_size = layers.file_value(&entry.mac_size);
    let name = name?;
    if secret.len() < hash_size {
        let message = format!(
            "the secret of `{name}` has {} octets; shorter than {hash_size} it is weaker than {word} (RFC 2104 section 3)",
            secret.len()
        );
        let warning = Finding::new(FindingCode::ShortSecret, message).field(path).at(&layers.file, line, column);
        found.warnings.push(warning.help(format!("make a new key with `tsig-keygen -a {word} {name}`")));
    }
    let key = Key::new(name, algorithm, secret);
    let Some(size) = mac_size else { return Some(key) };
    let help = "write at least half the length of the MAC (RFC 8945 section 5.2.2.1), or remove it for whole MACs";
    let key =
        key.with_mac_length(size).map_err(|error| ParseError::new(format!("is not a valid length: {error}"), help));
    layers.check(&entry.mac_size, key)
}

/// Reads the secret, with the name and algorithm if its file has them.
fn read_secret(layers: &mut Layers<'_>, entry: &schema::TsigKey, name: Option<&OwnerName>) -> Option<Statement> {
    match (layers.has(&entry.secret), layers.has(&entry.secret_file)) {
        (true, true) => layers.refuse(&entry.secret_file, "cannot be combined with a secret", "keep one of them"),
        (false, false) => layers.refuse(&entry.secret, "is missing", EXAMPLE),
        (true, false) => return Some(Statement { secret: layers.file_value(&entry.secret)?, ..Statement::default() }),
        (false, true) => {
            let path = layers.file_value(&entry.secret_file)?;
            let text = layers.check(&entry.secret_file, read_secret_file(&path))?;
            let help = "write base64 alone, or one key \"NAME\" { algorithm …; secret \"…\"; };";
            let statement =
                parse_secret_file(&text, name).map_err(|problem| ParseError::new(format!("{path} {problem}"), help));
            return layers.check(&entry.secret_file, statement);
        }
    }
    None
}

/// Reads a secret file.
pub(super) fn read_secret_file(path: &str) -> Result<String, ParseError> {
    let path = parse::not_empty(path)?;
    fs::File::open(&path).and_then(|file| bounded::text(file, bounded::SECRET_LIMIT)).map_err(|error| {
        ParseError::new(
            format!("the secret file {path} cannot be read: {error}"),
            "name a file that this user can read",
        )
    })
}

/// Parses a secret file: the key statement with this name, or plain base64. Errors never quote the file's content.
fn parse_secret_file(text: &str, name: Option<&OwnerName>) -> Result<Statement, String> {
    // Base64 is tried first, because it may begin with `//` like a comment. It may span several lines.
    if decode(text).is_some() {
        return Ok(Statement { secret: text.to_owned(), ..Statement::default() });
    }
    let tokens = tokens(text)?;
    if tokens.first().is_none_or(|first| first != "key") {
        return match &tokens[..] {
            [] => Err("is empty".to_owned()),
            _ => Err("is neither base64 nor a key statement".to_owned()),
        };
    }
    let mut statements = Vec::new();
    let mut rest = &tokens[..];
    // ddns-confgen(8) prints an example of a policy and a command after the key.
    while rest.first().is_some_and(|word| word != "update-policy") {
        let [word, name, open, more @ ..] = rest else { return Err("has an unterminated key statement".to_owned()) };
        let end = more.iter().position(|token| token == "}");
        let Some(end) = end.filter(|_| word == "key" && open == "{") else {
            return Err("has something other than key statements".to_owned());
        };
        let mut statement = Statement { name: Some(name.clone()), ..Statement::default() };
        for clause in more[..end].split(|token| token == ";").filter(|clause| !clause.is_empty()) {
            match clause {
                [word, value] if word == "algorithm" => statement.algorithm = Some(value.clone()),
                [word, value] if word == "secret" => statement.secret.clone_from(value),
                _ => return Err("has a key statement with something other than algorithm and secret".to_owned()),
            }
        }
        if statement.secret.is_empty() {
            return Err("has a key statement without a secret".to_owned());
        }
        statements.push(statement);
        rest = &more[end + 1..];
        rest = rest.strip_prefix(&[";".to_owned()]).unwrap_or(rest);
    }
    let is_named = |statement: &Statement| {
        let declared = statement.name.as_deref().and_then(|declared| OwnerName::parse(declared).ok());
        name.is_none_or(|name| declared.as_ref() == Some(name))
    };
    statements.retain(is_named);
    match (statements.pop(), statements.is_empty(), name) {
        (Some(statement), true, _) => Ok(statement),
        (Some(_), false, _) => Err("has several keys, and no name says which to use".to_owned()),
        (None, _, Some(name)) => Err(format!("has no key `{name}`")),
        (None, _, None) => Err("has no key".to_owned()),
    }
}

/// Splits named.conf(5) syntax into keywords, unquoted strings, `{`, `}` and `;`. Skips comments.
fn tokens(text: &str) -> Result<Vec<String>, String> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let length = if first == '#' || rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            rest.find("*/").ok_or("has an unterminated comment")? + 2
        } else if first == '"' {
            let end = rest[1..].find('"').ok_or("has an unterminated string")?;
            tokens.push(rest[1..=end].to_owned());
            end + 2
        } else if matches!(first, '{' | '}' | ';') {
            tokens.push(first.to_string());
            1
        } else {
            let ends = |letter: char| letter.is_whitespace() || matches!(letter, '{' | '}' | ';' | '"');
            let end = rest.find(ends).unwrap_or(rest.len());
            tokens.push(rest[..end].to_owned());
            end
        };
        rest = rest[length..].trim_start();
    }
    Ok(tokens)
}

fn decode(text: &str) -> Option<Vec<u8>> {
    let text: String = text.split_whitespace().collect();
    BASE64.decode(text.as_bytes()).ok().filter(|secret| !secret.is_empty())
}

/// The name of a key, which is a domain name (RFC 8945 section 4.2).
pub(super) fn key_name(text: &str) -> Result<OwnerName, ParseError> {
    let help = "write a name such as transfer-key";
    let name = OwnerName::parse(text)
        .map_err(|error| ParseError::new(format!("`{text}` is not a valid name: {error}"), help))?;
    if name.is_root() { Err(ParseError::new("is not a valid key name", help)) } else { Ok(name) }
}

pub(super) fn algorithm(text: &str) -> Result<(&'static str, Algorithm, usize), ParseError> {
    let lower = text.trim_end_matches('.').to_ascii_lowercase();
    if lower.starts_with("hmac-md5") {
        let message = format!("`{text}` must not be used (RFC 8945 section 6)");
        return Err(ParseError::new(message, format!("make a new key: tsig-keygen -a {DEFAULT}")));
    }
    parse::word(&lower, &ALGORITHMS.map(|row| (row.0, row)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As tsig-keygen 9.20 writes it.
    const GENERATED: &str = "key \"transfer-key\" {\n\talgorithm hmac-sha256;\n\tsecret \"c2VjcmV0\";\n};\n";

    #[test]
    fn a_key_statement_is_read_as_bind_writes_it() {
        let statement = parse_secret_file(GENERATED, None).expect("a statement");
        let expected = Statement {
            name: Some("transfer-key".to_owned()),
            algorithm: Some("hmac-sha256".to_owned()),
            secret: "c2VjcmV0".to_owned(),
        };
        assert_eq!(statement, expected);
        let examples = "update-policy { grant transfer-key zonesub ANY; };\nnsupdate -k <keyfile>";
        let commented = format!("# made today\n/* by\nhand */ // really\n{GENERATED}{examples}");
        assert_eq!(parse_secret_file(&commented, None), Ok(expected));
        let wrapped = parse_secret_file("c2Vj\ncmV0\n", None).expect("base64");
        assert_eq!((wrapped.name, decode(&wrapped.secret)), (None, Some(b"secret".to_vec())));
    }

    #[test]
    fn the_name_selects_one_of_several_keys() {
        let two = format!("{GENERATED}key other {{ algorithm hmac-sha512; secret \"b3RoZXI=\"; }};");
        let named = |name: &str| parse_secret_file(&two, Some(&name.parse().expect("a name")));
        assert_eq!(named("other").map(|statement| statement.secret), Ok("b3RoZXI=".to_owned()));
        assert_eq!(named("Transfer-Key.").map(|statement| statement.secret), Ok("c2VjcmV0".to_owned()));
        assert_eq!(named("third"), Err("has no key `third`".to_owned()));
        assert_eq!(parse_secret_file(&two, None), Err("has several keys, and no name says which to use".to_owned()));
    }

    #[test]
    fn errors_do_not_quote_the_secret_file() {
        for text in [
            "",
            "# nothing\n",
            "key x {",
            "key x { secret \"hush",
            "key x { algorithm hmac-sha256; };",
            "key x { secret \"hush\"; wrong yes; };",
            "server 192.0.2.1 { keys hush; };",
            "/* hush",
        ] {
            let problem = parse_secret_file(text, None).expect_err(text);
            assert!(!problem.contains("hush"), "{problem}");
        }
    }
}
