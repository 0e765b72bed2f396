//! A bearer token in a file that another program rotates, such as a projected ServiceAccount token.
//!
//! Only the setting `sources.tokenFiles` names such files, each with the servers that may receive it. Whoever registers
//! a member therefore cannot have a token sent elsewhere.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use mcdns_crds::token::claims_of;
use mcdns_model::check::said;
use serde_json::Value;

/// How often the file is checked for a new token.
const POLL: Duration = Duration::from_secs(5);

/// A token file and its content when it was last read.
pub(in crate::kubernetes) struct FileToken {
    path: PathBuf,
    content: Result<String, String>,
}

impl FileToken {
    pub(in crate::kubernetes) fn read(path: &Path) -> Self {
        Self { path: path.to_owned(), content: read_token(path) }
    }

    /// Returns the token, or what to correct.
    pub(in crate::kubernetes) fn token(&self) -> Result<&str, String> {
        self.content.as_deref().map_err(String::clone)
    }

    /// Waits until the file has other content.
    pub(super) async fn changed(&self) {
        loop {
            tokio::time::sleep(POLL).await;
            if read_token(&self.path) != self.content {
                return;
            }
        }
    }

    /// Says what to check if a member rejects the token. An API server does not tell its reason.
    pub(in crate::kubernetes) fn rejection_help(&self) -> String {
        let path = self.path.display();
        let Some(claims) = self.content.as_ref().ok().and_then(|token| claims_of(token.as_bytes())) else {
            return format!("check that the token in {path} is current and is meant for this cluster");
        };
        let [issuer, audience, subject] = ["iss", "aud", "sub"].map(|name| show_claim(&claims[name]));
        format!(
            "the token in {path} has the issuer {issuer}, the audience {audience} and the subject {subject}; check \
             that the member's authentication configuration lists this issuer and audience, and that the file is renewed"
        )
    }
}

fn read_token(path: &Path) -> Result<String, String> {
    // Opening a named pipe would block.
    let token = if path.exists() && !path.is_file() {
        Err(format!("the token file {} is not a regular file", path.display()))
    } else {
        mcdns_kube_client::read_token(path)
    };
    token.map_err(|why| format!("{why}; check sources.tokenFiles"))
}

fn show_claim(claim: &Value) -> String {
    match claim {
        Value::String(text) => format!("`{}`", said(text)),
        Value::Array(items) => items.iter().map(show_claim).collect::<Vec<_>>().join(", "),
        _ => "(none)".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use data_encoding::BASE64URL_NOPAD;
    use rstest::rstest;

    use super::*;

    #[rstest]
    #[case::line_end("abc\r\n", Ok("abc"))]
    #[case::byte_order_mark("\u{feff}abc", Ok("abc"))]
    #[case::empty("\n", Err("is empty"))]
    #[case::two_lines("hush\nhush", Err("one token"))]
    fn a_file_has_one_token(#[case] content: &str, #[case] expected: Result<&str, &str>) {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, content).unwrap();
        match (FileToken::read(file.path()).token(), expected) {
            (Err(error), Err(part)) => assert!(error.contains(part) && !error.contains("hush"), "{error}"),
            (found, expected) => assert_eq!(found, expected.map_err(str::to_owned)),
        }
    }

    #[test]
    fn the_help_has_the_claims_but_not_the_token() {
        let claims = BASE64URL_NOPAD.encode(br#"{"iss": "https://host", "aud": ["tokyo-1"], "sub": "mcdns"}"#);
        let token = FileToken { path: "token".into(), content: Ok(format!("head.{claims}.hush")) };
        let help = token.rejection_help();
        assert!(help.contains("issuer `https://host`, the audience `tokyo-1`") && !help.contains("hush"), "{help}");
    }
}
