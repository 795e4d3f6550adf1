//! The query parameters and headers of a request: which are supported, and which are stored with an object.

use hyper::header::{HeaderName, HeaderValue};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method};
use percent_encoding::percent_decode_str;

const SIGNATURE: [&str; 3] = ["AWSAccessKeyId", "Expires", "Signature"];
const LISTING: [&str; 9] = [
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "list-type",
    "marker",
    "max-keys",
    "prefix",
    "start-after",
];
/// Settings of a bucket that are accepted and ignored, because they affect no supported request.
const HARMLESS: [&str; 6] = ["acl", "cors", "encryption", "policy", "publicAccessBlock", "tagging"];
/// The prefixes of headers that change the effect of a request.
const UNSUPPORTED_HEADERS: [&str; 4] =
    ["x-amz-if-match-", "x-amz-object-lock-", "x-amz-rename-source", "x-amz-write-offset-bytes"];
/// The prefixes of headers that S3 stores with an object.
const METADATA: [&str; 9] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
    "x-amz-meta-",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

pub(crate) fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

pub(crate) fn parameters(query: &str) -> impl Iterator<Item = (&str, String)> {
    let parts = query.split('&').filter(|part| !part.is_empty()).map(|part| part.split_once('=').unwrap_or((part, "")));
    parts.map(|(name, value)| (name, decoded(&value.replace('+', " "))))
}

/// Describes the first unsupported option. A parameter such as `?tagging` selects another operation of S3, so an
/// unknown parameter must not be ignored.
pub(crate) fn unsupported_option(request: &Parts, is_for_bucket: bool) -> Option<String> {
    let is_known = |name: &str, value: &str| match (&request.method, is_for_bucket) {
        _ if name.to_lowercase().starts_with("x-") || SIGNATURE.contains(&name) => true,
        (_, false) => name.starts_with("response-") || (name, value) == ("versionId", "null"),
        (&Method::GET, true) => name == "location" || LISTING.contains(&name),
        (&Method::PUT, true) => HARMLESS.contains(&name),
        (&Method::POST, true) => name == "delete",
        _ => false,
    };
    match parameters(request.uri.query().unwrap_or_default()).find(|(name, value)| !is_known(name, value)) {
        Some(("uploads" | "uploadId" | "partNumber", _)) => return Some("a multipart upload".to_owned()),
        Some((name, _)) => return Some(format!("{} with ?{name}", request.method)),
        None => {}
    }
    request.headers.iter().find_map(|(name, value)| match name.as_str() {
        "x-amz-copy-source" => Some("a copy of another object".to_owned()),
        "x-amz-content-sha256" if value.as_bytes().starts_with(b"STREAMING") => {
            Some("a body in signed chunks".to_owned())
        }
        name => UNSUPPORTED_HEADERS.iter().any(|start| name.starts_with(start)).then(|| format!("the header {name}")),
    })
}

pub(crate) fn metadata_of(request: &Parts) -> HeaderMap {
    let stored =
        request.headers.iter().filter(|(name, _)| METADATA.iter().any(|start| name.as_str().starts_with(start)));
    stored.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// The response headers that a read overrides, as with `?response-content-type=…`.
pub(crate) fn overrides(request: &Parts) -> HeaderMap {
    let header =
        |(name, value): (&str, String)| Some((name.strip_prefix("response-")?.parse().ok()?, value.parse().ok()?));
    parameters(request.uri.query().unwrap_or_default()).filter_map(header).collect()
}

/// The file of an object: a line `NAME:VALUE` for each header, an empty line, and the content.
pub(crate) fn encode(metadata: &HeaderMap, content: &[u8]) -> Vec<u8> {
    let lines = metadata.iter().flat_map(|(name, value)| [name.as_ref(), &b":"[..], value.as_bytes(), b"\n"]);
    lines.chain([b"\n", content]).collect::<Vec<_>>().concat()
}

/// Reverses [`encode`]. Returns `None` if the file is damaged.
pub(crate) fn decode(mut file: &[u8]) -> Option<(HeaderMap, &[u8])> {
    let mut metadata = HeaderMap::new();
    loop {
        let line = &file[..file.iter().position(|byte| *byte == b'\n')?];
        file = &file[line.len() + 1..];
        if line.is_empty() {
            return Some((metadata, file));
        }
        let (name, value) = line.split_at(line.iter().position(|byte| *byte == b':')?);
        metadata.append(HeaderName::from_bytes(name).ok()?, HeaderValue::from_bytes(&value[1..]).ok()?);
    }
}
