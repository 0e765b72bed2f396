//! Errors of requests, and the parsing of parameters.

use std::fmt;

use axum::{
    Json,
    extract::FromRequestParts,
    http::{StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use mcdns_model::check::OneLine;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use utoipa::ToSchema;

/// Separates a message from its help in the errors of all crates.
const HELP: &str = "\n  help: ";

pub(crate) type Result<T> = std::result::Result<T, ApiError>;

/// The body of every response with a 4xx or 5xx status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ApiError {
    #[serde(skip)]
    pub(crate) status: StatusCode,
    /// What is wrong.
    pub error: String,
    /// The parameter that is wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameter: Option<String>,
    /// How to fix it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
}

/// The query of a request. `T` must deny unknown fields: a misspelt scope would otherwise widen an action.
pub(crate) struct Params<T>(pub(crate) T);

/// The query of a request that takes none.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoParams {}

impl ApiError {
    /// Creates an error. If the text ends with a `help:` line, that line becomes the field `help`.
    pub(crate) fn new(status: StatusCode, text: impl fmt::Display) -> Self {
        let text = text.to_string();
        let (error, help) = text.split_once(HELP).map_or((&*text, None), |(error, help)| (error, Some(help)));
        Self { status, error: error.to_owned(), parameter: None, help: help.map(str::to_owned) }
    }

    pub(crate) fn invalid(parameter: &str, why: impl fmt::Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, format!("parameter {}: {why}", OneLine(parameter))).about(parameter)
    }

    /// The error for when the runtime does not reply.
    pub(crate) fn unavailable() -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "the server is stopping or had an internal error")
    }

    pub(crate) fn internal() -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "internal error; see the log")
    }

    pub(crate) fn about(self, parameter: &str) -> Self {
        Self { parameter: Some(parameter.to_owned()), ..self }
    }

    /// Adds to the help.
    pub(crate) fn help(self, more: &str) -> Self {
        let help = self.help.map_or_else(|| more.to_owned(), |help| format!("{help}; {more}"));
        Self { help: Some(help), ..self }
    }

    /// Responds with the status of the error.
    pub(crate) fn respond(&self, body: impl IntoResponse) -> Response {
        let challenge = (self.status == StatusCode::UNAUTHORIZED).then_some([(header::WWW_AUTHENTICATE, "Bearer")]);
        (self.status, challenge, body).into_response()
    }

    /// Responds with the error as plain text, for paths outside the API and the console.
    pub(crate) fn into_text(self) -> Response {
        self.respond(format!("{self}\n"))
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.error)?;
        self.help.as_ref().map_or(Ok(()), |help| write!(f, "{HELP}{help}"))
    }
}

impl std::error::Error for ApiError {}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        self.respond(Json(&self))
    }
}

impl<S: Sync, T: DeserializeOwned> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        parse(parts.uri.query().unwrap_or_default()).map(Self)
    }
}

/// Parses a query string; an error names the parameter.
pub(crate) fn parse<T: DeserializeOwned>(query: &str) -> Result<T> {
    let deserializer = serde_urlencoded::Deserializer::new(form_urlencoded::parse(query.as_bytes()));
    serde_path_to_error::deserialize(deserializer).map_err(|error| {
        let path = error.path().to_string();
        let why = error.inner().to_string();
        // For a missing or repeated parameter, serde reports the path `.` and names the parameter in backticks.
        let parameter = if path == "." { why.split('`').nth(1).unwrap_or_default() } else { &path };
        ApiError::invalid(parameter, OneLine(&why)).help("/api/v1/openapi.json describes the parameters")
    })
}
