//! Parses list pages and watch events from an API server, without copying the text.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::error::ApiError;

/// One page of a list.
#[derive(Debug)]
pub(super) struct Page<'a> {
    /// The objects, as text.
    pub(super) items: Vec<&'a str>,
    /// The version from which a watch continues.
    pub(super) version: String,
    /// Token for the next page; `None` for the last page.
    pub(super) next: Option<String>,
}

/// One event of a watch.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Event<'a> {
    /// An object that was added or changed.
    Put(&'a str),
    /// An object that was deleted.
    Deleted(&'a str),
    /// Only a version to continue from; `true` if it ends the initial list of a stream.
    Bookmark(String, bool),
}

/// Parses a list page. A truncated page or any other document is an error.
pub(super) fn page(text: &[u8]) -> Result<Page<'_>, ApiError> {
    #[derive(Deserialize)]
    struct List<'a> {
        metadata: Meta,
        // Required, so that a response without items is not mistaken for an empty list.
        #[serde(borrow)]
        items: &'a RawValue,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Meta {
        resource_version: Option<String>,
        #[serde(rename = "continue")]
        next: Option<String>,
    }
    let list: List<'_> = serde_json::from_slice(text).map_err(|error| malformed(&error))?;
    // Go writes an empty list as null.
    let items: Option<Vec<&RawValue>> = serde_json::from_str(list.items.get()).map_err(|error| malformed(&error))?;
    let next = list.metadata.next.filter(|next| !next.is_empty());
    let version = list.metadata.resource_version.unwrap_or_default();
    if version.is_empty() && next.is_none() {
        return Err(ApiError::Malformed("a list without a resource version".to_owned()));
    }
    Ok(Page { items: items.unwrap_or_default().into_iter().map(RawValue::get).collect(), version, next })
}

/// Parses an event. An event that reports an error is returned as that error.
pub(super) fn event(line: &[u8]) -> Result<Event<'_>, ApiError> {
    #[derive(Deserialize)]
    struct Envelope<'a> {
        #[serde(borrow, rename = "type")]
        kind: Cow<'a, str>,
        #[serde(borrow)]
        object: &'a RawValue,
    }
    let envelope: Envelope<'_> = serde_json::from_slice(line).map_err(|error| malformed(&error))?;
    let object = envelope.object.get();
    match &*envelope.kind {
        "ADDED" | "MODIFIED" => Ok(Event::Put(object)),
        "DELETED" => Ok(Event::Deleted(object)),
        "BOOKMARK" => bookmark(object),
        "ERROR" => Err(error_event(object)),
        other => Err(ApiError::Malformed(format!("an event of type {}", mcdns_model::check::said(other)))),
    }
}

fn bookmark(object: &str) -> Result<Event<'_>, ApiError> {
    #[derive(Deserialize)]
    struct Bookmark {
        metadata: Meta,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Meta {
        resource_version: String,
        annotations: Option<Annotations>,
    }
    #[derive(Deserialize)]
    struct Annotations {
        #[serde(rename = "k8s.io/initial-events-end")]
        end: Option<String>,
    }
    let Bookmark { metadata } = serde_json::from_str(object).map_err(|error| malformed(&error))?;
    let ends = metadata.annotations.and_then(|annotations| annotations.end).is_some_and(|end| end == "true");
    Ok(Event::Bookmark(metadata.resource_version, ends))
}

fn error_event(object: &str) -> ApiError {
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Status {
        code: u16,
        message: String,
        details: Option<Details>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Details {
        retry_after_seconds: u32,
    }
    match serde_json::from_str::<Status>(object) {
        Ok(status) => {
            let wait = status.details.unwrap_or_default().retry_after_seconds;
            ApiError::from_status(status.code, &status.message, wait)
        }
        Err(error) => malformed(&error),
    }
}

fn malformed(error: &serde_json::Error) -> ApiError {
    ApiError::Malformed(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_is_split_into_objects() {
        let text =
            br#"{"kind":"ServiceList","metadata":{"resourceVersion":"5","continue":"x"},"items":[{"a":1},{"b":2}]}"#;
        let page = page(text).expect("a list");
        assert_eq!(page.items, [r#"{"a":1}"#, r#"{"b":2}"#]);
        assert_eq!((page.version.as_str(), page.next.as_deref()), ("5", Some("x")));
    }

    #[test]
    fn a_malformed_list_is_an_error_and_not_empty() {
        for text in [
            r#"{"metadata":{"resourceVersion":"5"}}"#,
            r#"{"metadata":{},"items":[]}"#,
            r#"{"items":[]}"#,
            r#"{"metadata":{"resourceVersion":"5"},"items":[{"a":1}"#,
            r#"{"metadata":{"resourceVersion":"5"},"items":{}}"#,
            "<html>",
            "",
        ] {
            assert!(matches!(page(text.as_bytes()), Err(ApiError::Malformed(_))), "{text}");
        }
        let null = page(br#"{"metadata":{"resourceVersion":"5"},"items":null}"#).expect("as Go writes it");
        assert!(null.items.is_empty());
    }

    #[test]
    fn each_event_type_is_parsed() {
        assert_eq!(event(br#"{"type":"ADDED","object":{"a":1}}"#), Ok(Event::Put(r#"{"a":1}"#)));
        assert_eq!(event(br#"{"object":{"a":1},"type":"DELETED"}"#), Ok(Event::Deleted(r#"{"a":1}"#)));
        let end = br#"{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"9",
            "annotations":{"k8s.io/initial-events-end":"true"}}}}"#;
        assert_eq!(event(end), Ok(Event::Bookmark("9".to_owned(), true)));
        let gone = br#"{"type":"ERROR","object":{"kind":"Status","code":410,"reason":"Expired"}}"#;
        assert_eq!(event(gone), Err(ApiError::Gone));
        for text in [r#"{"type":"ADDED"}"#, r#"{"type":"ODD","object":{}}"#, "{}", "x", r#"{"type":"ADDED","obj"#] {
            assert!(matches!(event(text.as_bytes()), Err(ApiError::Malformed(_))), "{text}");
        }
    }
}
