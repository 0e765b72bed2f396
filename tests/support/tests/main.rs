//! Tests of the in-process API server and Route 53.

mod api_server;
mod route53;
