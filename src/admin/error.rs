//! Errors of requests, and the parsing of parameters.

use std::fmt;

use axum::{
    Json,
    extract::FromRequestParts,
    http::{StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use mcdns_model::check::{HasHelp, Help, OneLine};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use utoipa::ToSchema;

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
    #[schema(value_type = Option<String>)]
    pub help: Option<Help>,
}

/// The query of a request. `T` must deny unknown fields: a misspelt scope would otherwise widen an action.
pub(crate) struct Params<T>(pub(crate) T);

/// The query of a request that takes none.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoParams {}

impl ApiError {
    pub(crate) fn new(status: StatusCode, message: impl fmt::Display) -> Self {
        Self { status, error: message.to_string(), parameter: None, help: None }
    }

    /// Converts an error that has help of its own.
    pub(crate) fn of(status: StatusCode, error: &impl HasHelp) -> Self {
        error.helps().into_iter().fold(Self::new(status, error), Self::help)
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
    pub(crate) fn help(mut self, more: impl Into<Help>) -> Self {
        self.help.get_or_insert_default().push_clause(more);
        self
    }

    /// Responds with the status of the error.
    pub(crate) fn respond(&self, body: impl IntoResponse) -> Response {
        let challenge = (self.status == StatusCode::UNAUTHORIZED).then_some([(header::WWW_AUTHENTICATE, "Bearer")]);
        (self.status, challenge, body).into_response()
    }

    /// Responds with the error as plain text, for paths outside the API and the console.
    pub(crate) fn into_text(self) -> Response {
        self.respond(self.to_string_with_help() + "\n")
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.error)
    }
}

impl std::error::Error for ApiError {}

impl HasHelp for ApiError {
    fn helps(&self) -> Vec<Help> {
        Vec::from_iter(self.help.clone())
    }
}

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
