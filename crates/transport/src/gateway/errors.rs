//! Errors as JSON: the fields of etcd 3.7, and those of 3.5, which some clients still read.

use bytes::Bytes;
use http::header::{HeaderValue, WWW_AUTHENTICATE};
use http::{Response, StatusCode};
use http_body_util::Full;
use serde_json::json;
use tonic::body::Body;
use tonic::{Code, Status};

use super::methods::Shape;

/// Returns the response to a request that failed before its first message.
pub(super) fn response(status: &Status, answers: Shape) -> Response<Body> {
    let text = match answers {
        Shape::One => {
            let message = status.message();
            let code = number(status);
            Bytes::from(json!({ "error": message, "code": code, "message": message }).to_string())
        }
        Shape::Stream => line(status),
    };
    let mut response = super::json(Body::new(Full::new(text)));
    *response.status_mut() = http_status(status.code());
    if status.code() == Code::Unauthenticated
        && let Ok(message) = HeaderValue::from_str(status.message())
    {
        response.headers_mut().insert(WWW_AUTHENTICATE, message);
    }
    response
}

/// Returns the line with which a stream ends that has failed.
pub(super) fn line(status: &Status) -> Bytes {
    let http = http_status(status.code());
    let error = json!({
        "grpc_code": number(status),
        "http_code": http.as_u16(),
        "message": status.message(),
        "http_status": http.canonical_reason().unwrap_or_default(),
        "code": number(status),
    });
    format!("{}\n", json!({ "error": error })).into()
}

/// Returns the number of the status in gRPC.
fn number(status: &Status) -> i32 {
    status.code() as i32
}

/// Returns the HTTP status for a code, as the library does that etcd uses.
fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        // The client has cancelled the request. The number is not registered.
        Code::Cancelled => StatusCode::from_u16(499).expect("it has three digits"),
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
    }
}
