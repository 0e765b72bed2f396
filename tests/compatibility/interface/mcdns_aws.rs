//! The public items of `mcdns_aws`.

use aws_smithy_runtime_api::client::http::SharedHttpClient;
use mcdns_aws::eks::{Request, Token};
use std::fmt::Debug;
use std::time::SystemTime;

use mcdns_aws::eks as _;
const _: fn() -> SharedHttpClient = mcdns_aws::http_client;

fn construct_request(cluster: String, region: String, role: Option<String>) -> Request { Request { cluster, region, role } }
implements!(Request: Clone + Debug + Default + Eq + PartialEq + Send + Sync);

fn construct_token(text: String, expires: SystemTime) -> Token { Token { text, expires } }
implements!(Token: Send + Sync);

fn call_token(a0: &Request) -> impl Future<Output = Result<Token, String>> + Send { mcdns_aws::eks::token(a0) }
