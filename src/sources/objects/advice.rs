//! Suggests fixes for common YAML and JSON syntax errors whose parser messages are unhelpful.

use super::SyntaxError;

/// Returns how to fix `error` in `text`, if the lines around it show a common mistake.
pub(super) fn advice(text: &str, error: &SyntaxError) -> Option<&'static str> {
    // Parsers often notice a mistake only in the next line.
    let lines =
        || text.lines().take(error.line as usize).skip((error.line as usize).saturating_sub(2)).map(str::trim_ascii);
    let starts_with = |mark: &str| text.trim_start().starts_with(mark) || lines().any(|line| line.starts_with(mark));
    let closes = |line: &str| line.starts_with(['}', ']']);
    if lines().any(|line| line.contains('\u{a0}')) {
        Some("replace the no-break spaces in this line or the one before with plain spaces")
    } else if starts_with("```") {
        Some("remove the Markdown fence")
    } else if starts_with("//") {
        Some("remove the `//` comment; YAML comments start with `#`, and JSON has none")
    } else if lines().zip(lines().skip(1)).any(|(line, next)| line.ends_with(',') && closes(next)) {
        Some("remove the comma before the closing bracket")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::objects::{Context, Format, Scope, managed_selector, read_file};

    #[test]
    fn common_mistakes_are_named() {
        let context = Context { file: &"f".into(), scope: &Scope::Host, selector: &managed_selector() };
        for (text, cause) in [
            ("apiVersion:\u{a0}v1\nkind: List\n", "no-break spaces"),
            ("```yaml\nkind: List\n```\n", "Markdown fence"),
            ("// note\n{\n  \"kind\": \"List\"\n}\n", "`//` comment"),
            ("{\n  \"kind\": \"List\",\n}\n", "comma"),
            ("kind: [\n", "fix the file"),
        ] {
            let refusal = read_file(text.as_bytes(), Format::Json, &context, &[], None).err().expect("bad syntax");
            assert!(refusal.help.contains(cause), "{text}: {refusal:?}");
        }
    }
}
