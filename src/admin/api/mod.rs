//! `/api/v1`. Each route is declared once, for both the router and the OpenAPI document.

mod actions;
mod dnssec;
mod reads;

use std::sync::Arc;

use axum::{
    Json, Router,
    extract::{FromRequestParts, Path},
    http::{StatusCode, request::Parts},
    middleware,
    response::IntoResponse as _,
    routing::get,
};
use utoipa::{
    OpenApi,
    openapi::{
        Content, Ref, ResponseBuilder, SecurityRequirement,
        security::{Http, HttpAuthScheme, SecurityScheme},
    },
};
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    Admin,
    error::{ApiError, NoParams, Params, Result},
    events::ChangeEvent,
    parameters,
};

#[derive(OpenApi)]
#[openapi(
    info(title = "mcdns", description = "The admin API of one replica. Later releases may add fields and enum values."),
    servers((url = "/api/v1")),
    components(schemas(ApiError, ChangeEvent))
)]
struct Document;

/// The one parameter in a path.
struct Segment(String);

impl<S: Send + Sync> FromRequestParts<S> for Segment {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self> {
        let path = Path::from_request_parts(parts, state).await;
        path.map(|Path(text)| Self(text)).map_err(|error| ApiError::new(StatusCode::BAD_REQUEST, error.body_text()))
    }
}

/// The routes below `/api`.
pub(crate) fn router() -> Router<Arc<Admin>> {
    let (router, mut document) = OpenApiRouter::with_openapi(Document::openapi())
        .routes(routes!(reads::overview))
        .routes(routes!(reads::clusters))
        .routes(routes!(reads::sites))
        .routes(routes!(reads::names))
        .routes(routes!(reads::name))
        .routes(routes!(reads::explain))
        .routes(routes!(reads::object))
        .routes(routes!(reads::history))
        .routes(routes!(reads::timeline))
        .routes(routes!(reads::policies))
        .routes(routes!(reads::probes))
        .routes(routes!(reads::drains))
        .routes(routes!(reads::holds))
        .routes(routes!(reads::publishers))
        .routes(routes!(reads::plan, actions::apply_plan))
        .routes(routes!(reads::findings))
        .routes(routes!(reads::simulate))
        .routes(routes!(reads::events))
        .routes(routes!(actions::cordon, actions::uncordon))
        .routes(routes!(actions::drain, actions::undrain))
        .routes(routes!(actions::release))
        .routes(routes!(dnssec::zones))
        .routes(routes!(dnssec::rollover))
        .routes(routes!(dnssec::new_key))
        .routes(routes!(dnssec::adopt))
        .split_for_parts();
    add_errors_and_security(&mut document);
    let document = Arc::new(document);
    let error = |status, text| async move { ApiError::new(status, text).help("/api/v1/openapi.json lists the routes") };
    let router = router
        .route("/openapi.json", get(|_: Params<NoParams>| async move { Json(&*document).into_response() }))
        .method_not_allowed_fallback(move || error(StatusCode::METHOD_NOT_ALLOWED, "the route has no such method"))
        .route_layer(middleware::from_fn(parameters::check));
    Router::new().nest("/v1", router).fallback(move || error(StatusCode::NOT_FOUND, "there is no such route"))
}

fn add_errors_and_security(document: &mut utoipa::openapi::OpenApi) {
    let content = Content::new(Some(Ref::from_schema_name("ApiError")));
    let error = ResponseBuilder::new().description("An error.").content("application/json", content).build();
    let paths = document.paths.paths.values_mut();
    for operation in paths.flat_map(|path| [&mut path.get, &mut path.post, &mut path.delete]).flatten() {
        operation.responses.responses.insert("default".to_owned(), error.clone().into());
        operation.tags = None;
    }
    let bearer = SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer));
    document.components.get_or_insert_default().add_security_scheme("token", bearer);
    document.security = Some(vec![SecurityRequirement::default(), SecurityRequirement::new("token", [""; 0])]);
    document.info.license = None;
}
