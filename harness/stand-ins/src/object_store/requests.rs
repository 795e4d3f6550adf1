//! The requests of an object store: their conditions, ranges and answers.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io;
use std::ops::Bound;
use std::time::Duration;

use chrono::DateTime;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{
    CONTENT_RANGE, CONTENT_TYPE, ETAG, HeaderName, HeaderValue, IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH,
    IF_UNMODIFIED_SINCE, LAST_MODIFIED, RANGE,
};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, Response, StatusCode};

use super::options::{decoded, metadata_of, overrides, parameters, unsupported_option};
use super::{Store, tag_of};

pub(crate) struct Object {
    metadata: HeaderMap,
    content: Bytes,
    tag: String,
    /// The time of the last change, since the Unix epoch.
    changed: Duration,
}

impl Object {
    pub(crate) fn new(metadata: HeaderMap, content: Bytes, changed: Duration) -> Object {
        Object { metadata, tag: tag_of(&content), content, changed }
    }

    fn date(&self, format: &str) -> String {
        DateTime::from_timestamp(self.changed.as_secs() as i64, 0).unwrap_or_default().format(format).to_string()
    }
}

type Answer = Response<Full<Bytes>>;

pub(crate) async fn perform(store: &Store, request: &Parts, body: Bytes) -> io::Result<Answer> {
    let path = decoded(request.uri.path().trim_start_matches('/'));
    let query = request.uri.query().unwrap_or_default();
    let mut objects = store.objects.lock().await;
    let (bucket, key) = path.split_once('/').unwrap_or((&path, ""));

    if let Some(option) = unsupported_option(request, key.is_empty()) {
        return Ok(unsupported(&option));
    }

    // Without a key, the request is for the bucket.
    if key.is_empty() {
        let has = |wanted| parameters(query).any(|(name, _)| name == wanted);
        return Ok(match request.method {
            Method::GET if bucket.is_empty() => unsupported("a listing without a bucket in its path"),
            Method::POST if has("delete") && !bucket.is_empty() => {
                delete_all(store, &mut objects, bucket, &body).await?
            }
            Method::GET if has("location") => answer(StatusCode::OK, format!("{XML}<LocationConstraint/>").into()),
            Method::GET => list(&objects, bucket, query),
            Method::PUT | Method::HEAD => answer(StatusCode::OK, Bytes::new()),
            _ => unsupported("this request for a bucket"),
        });
    }

    if let Some(refusal) = refusal(request, objects.get(&path)) {
        return Ok(refusal);
    }
    Ok(match request.method {
        Method::PUT => {
            store.put(&mut objects, &path, metadata_of(request), body).await?;
            with_tag(answer(StatusCode::OK, Bytes::new()), &objects[&path])
        }
        Method::DELETE => {
            store.delete(&mut objects, &path).await?;
            answer(StatusCode::NO_CONTENT, Bytes::new())
        }
        Method::GET | Method::HEAD => match objects.get(&path) {
            Some(object) => read(object, request),
            None => missing(),
        },
        _ => unsupported("this method"),
    })
}

/// Serves `DeleteObjects`. As in S3, the deletions are not atomic, and a missing key counts as deleted.
async fn delete_all(
    store: &Store,
    objects: &mut BTreeMap<String, Object>,
    bucket: &str,
    body: &[u8],
) -> io::Result<Answer> {
    let body = String::from_utf8_lossy(body);
    // The body is searched as text, so versions, conditions, comments and CDATA are refused.
    if let Some(tag) =
        ["<VersionId>", "<ETag>", "<LastModifiedTime>", "<Size>", "<!"].iter().find(|tag| body.contains(**tag))
    {
        return Ok(unsupported(&format!("a bulk delete with {tag}")));
    }

    let keys: Option<Vec<String>> =
        body.split("<Key>").skip(1).map(|rest| unescaped(rest.split_once("</Key>")?.0)).collect();
    let Some(keys) = keys.filter(|keys| (1..=PAGE).contains(&keys.len()) && body.contains("</Delete>")) else {
        return Ok(problem(StatusCode::BAD_REQUEST, "MalformedXML", "expected 1 to 1000 keys"));
    };

    let mut deleted = String::new();
    for key in keys {
        store.delete(objects, &format!("{bucket}/{key}")).await?;
        let _ = write!(deleted, "<Deleted><Key>{}</Key></Deleted>", escaped(&key));
    }
    if body.contains("<Quiet>true</Quiet>") {
        deleted.clear();
    }
    Ok(answer(StatusCode::OK, format!("{XML}<DeleteResult>{deleted}</DeleteResult>").into()))
}

/// The answer to a request whose condition does not hold.
fn refusal(request: &Parts, object: Option<&Object>) -> Option<Answer> {
    // An ETag takes precedence over a date (RFC 9110, section 13.2.2).
    let is_required = has_tag(request, IF_MATCH, object).or(is_unchanged(request, IF_UNMODIFIED_SINCE, object));
    let is_excluded = has_tag(request, IF_NONE_MATCH, object).or(is_unchanged(request, IF_MODIFIED_SINCE, object));

    match (is_required, is_excluded) {
        (Some(false), _) if object.is_none() => Some(missing()),
        (None | Some(true), Some(true)) if is_read(request) => Some(answer(StatusCode::NOT_MODIFIED, Bytes::new())),
        (Some(false), _) | (_, Some(true)) => {
            Some(problem(StatusCode::PRECONDITION_FAILED, "PreconditionFailed", "the condition does not hold"))
        }
        _ => None,
    }
}

/// True if the object exists, and has one of the ETags in a header. Returns `None` without a readable header.
fn has_tag(request: &Parts, header: HeaderName, object: Option<&Object>) -> Option<bool> {
    let tags = request.headers.get(header)?.to_str().ok()?;
    let Some(object) = object else { return Some(false) };
    Some(tags.split(',').map(str::trim).any(|tag| tag == "*" || tag.trim_matches('"') == object.tag.trim_matches('"')))
}

/// True if the object has not changed since the date in a header. A date counts only for a read of an existing object.
fn is_unchanged(request: &Parts, header: HeaderName, object: Option<&Object>) -> Option<bool> {
    let since = DateTime::parse_from_rfc2822(request.headers.get(header)?.to_str().ok()?).ok()?;
    is_read(request).then_some(object?.changed.as_secs() as i64 <= since.timestamp())
}

fn is_read(request: &Parts) -> bool {
    matches!(request.method, Method::GET | Method::HEAD)
}

fn read(object: &Object, request: &Parts) -> Answer {
    let length = object.content.len();
    let range = request.headers.get(RANGE).and_then(|range| part_of(range.to_str().ok()?, length));
    let mut answer = match range {
        None => answer(StatusCode::OK, object.content.clone()),
        Some((first, end)) if first < end => {
            let mut answer = answer(StatusCode::PARTIAL_CONTENT, object.content.slice(first..end));
            let range = format!("bytes {first}-{}/{length}", end - 1);
            answer.headers_mut().insert(CONTENT_RANGE, range.parse().expect("a range is a valid header value"));
            answer
        }
        Some(_) => return problem(StatusCode::RANGE_NOT_SATISFIABLE, "InvalidRange", "the object is shorter"),
    };
    let headers = answer.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("binary/octet-stream"));
    headers.extend(object.metadata.clone());
    headers.extend(overrides(request));
    with_tag(answer, object)
}

/// The start and the exclusive end of a byte range. As in S3, a request for several ranges is ignored.
fn part_of(range: &str, length: usize) -> Option<(usize, usize)> {
    let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
    if first.is_empty() {
        return Some((length.saturating_sub(last.parse().ok()?), length));
    }
    let end = if last.is_empty() { length } else { last.parse::<usize>().ok()?.saturating_add(1).min(length) };
    Some((first.parse().ok()?, end))
}

/// The largest number of keys in a listing or a bulk delete.
const PAGE: usize = 1_000;

/// Serves both versions of `ListObjects`.
fn list(objects: &BTreeMap<String, Object>, bucket: &str, query: &str) -> Answer {
    let parameter = |name: &str| parameters(query).find(|(key, _)| *key == name).map(|(_, value)| value);
    let prefix = parameter("prefix").unwrap_or_default();
    let delimiter = parameter("delimiter").unwrap_or_default();
    let after = ["continuation-token", "start-after", "marker"].into_iter().find_map(parameter).unwrap_or_default();
    let max_keys = parameter("max-keys").and_then(|text| text.parse().ok()).unwrap_or(PAGE).min(PAGE);

    let start = format!("{bucket}/{after}");
    let mut entries = String::new();
    let mut count = 0;
    let mut last_key = "";
    let mut last_common = None;
    let mut is_truncated = false;
    for (path, object) in objects.range::<str, _>((Bound::Excluded(&*start), Bound::Unbounded)) {
        let Some(key) = path.strip_prefix(bucket).and_then(|path| path.strip_prefix('/')) else { break };
        let Some(rest) = key.strip_prefix(&*prefix) else { continue };

        // With the delimiter `/`, the keys `a/1` and `a/2` share the entry `a/`, which an earlier page may have listed.
        let end = if delimiter.is_empty() { None } else { rest.find(&*delimiter) };
        let common = end.map(|end| &key[..prefix.len() + end + delimiter.len()]);
        if common.is_some_and(|common| last_common == Some(common) || after.starts_with(common)) {
            last_key = key;
            continue;
        }

        if count == max_keys {
            is_truncated = true;
            break;
        }
        (count, last_key, last_common) = (count + 1, key, common);
        entries.push_str(&match common {
            Some(common) => format!("<CommonPrefixes><Prefix>{}</Prefix></CommonPrefixes>", escaped(common)),
            None => format!(
                "<Contents><Key>{}</Key><LastModified>{}</LastModified><ETag>{}</ETag><Size>{}</Size></Contents>",
                escaped(key),
                object.date("%Y-%m-%dT%H:%M:%S.000Z"),
                escaped(&object.tag),
                object.content.len(),
            ),
        });
    }

    if is_truncated {
        let tag = if parameter("list-type").is_some() { "NextContinuationToken" } else { "NextMarker" };
        let _ = write!(entries, "<{tag}>{}</{tag}>", escaped(last_key));
    }
    let name = escaped(bucket);
    let prefix = escaped(&prefix);
    let text = format!(
        "{XML}<ListBucketResult><Name>{name}</Name><Prefix>{prefix}</Prefix><KeyCount>{count}</KeyCount>\
         <MaxKeys>{max_keys}</MaxKeys><IsTruncated>{is_truncated}</IsTruncated>{entries}</ListBucketResult>"
    );
    answer(StatusCode::OK, text.into())
}

fn with_tag(mut answer: Answer, object: &Object) -> Answer {
    let date = object.date("%a, %d %b %Y %H:%M:%S GMT");
    answer.headers_mut().insert(ETAG, object.tag.parse().expect("an ETag is a valid header value"));
    answer.headers_mut().insert(LAST_MODIFIED, date.parse().expect("a date is a valid header value"));
    answer
}

fn answer(status: StatusCode, body: Bytes) -> Answer {
    let mut answer = Response::new(Full::new(body));
    *answer.status_mut() = status;
    answer
}

fn missing() -> Answer {
    problem(StatusCode::NOT_FOUND, "NoSuchKey", "the key does not exist")
}

fn unsupported(request: &str) -> Answer {
    let message = format!("the simulated object store does not support {request}");
    shakedown_simulator::stand_ins::unsupported(&message);
    problem(StatusCode::NOT_IMPLEMENTED, "NotImplemented", &message)
}

const XML: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// An error response in the format of S3.
pub(crate) fn problem(status: StatusCode, code: &str, message: &str) -> Answer {
    let text = format!("{XML}<Error><Code>{code}</Code><Message>{}</Message></Error>", escaped(message));
    answer(status, text.into())
}

/// Resolves the references in XML text. Returns `None` if one is invalid.
fn unescaped(text: &str) -> Option<String> {
    let mut parts = text.split('&');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        let (name, rest) = part.split_once(';')?;
        plain.push(match name {
            "amp" => '&',
            "apos" => '\'',
            "gt" => '>',
            "lt" => '<',
            "quot" => '"',
            _ if name.starts_with("#x") => char::from_u32(u32::from_str_radix(&name[2..], 16).ok()?)?,
            _ => char::from_u32(name.strip_prefix('#')?.parse().ok()?)?,
        });
        plain.push_str(rest);
    }
    Some(plain)
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;

    #[test]
    fn ranges_are_cut_at_the_end() {
        assert_eq!(part_of("bytes=2-4", 10), Some((2, 5)));
        assert_eq!(part_of("bytes=2-", 10), Some((2, 10)));
        assert_eq!(part_of("bytes=2-99", 10), Some((2, 10)));
        assert_eq!(part_of("bytes=-3", 10), Some((7, 10)));
        assert_eq!(part_of("bytes=0-1,4-5", 10), None);
    }

    #[test]
    fn a_listing_has_pages_and_common_prefixes() {
        let object = || Object::new(HeaderMap::new(), Bytes::from_static(b"x"), Duration::ZERO);
        let keys = ["b/a/1", "b/a/2", "b/c", "b/d&e", "other/a"];
        let objects: BTreeMap<String, Object> = keys.iter().map(|key| ((*key).to_owned(), object())).collect();
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime starts");
        let text = |query: &str| {
            let body = runtime.block_on(list(&objects, "b", query).into_body().collect()).expect("it is complete");
            String::from_utf8(body.to_bytes().to_vec()).expect("it is text")
        };
        let all = text("list-type=2&delimiter=%2F");
        assert!(all.contains("<Prefix>a/</Prefix></CommonPrefixes><Contents><Key>c</Key>"), "{all}");
        assert!(all.contains("<KeyCount>3</KeyCount>") && all.contains("d&amp;e") && !all.contains("other"), "{all}");
        let first = text("list-type=2&max-keys=3");
        assert!(first.contains("<NextContinuationToken>c</NextContinuationToken>"), "{first}");
        let second = text("list-type=2&max-keys=3&continuation-token=c");
        assert!(second.contains("<KeyCount>1</KeyCount>") && second.contains("<IsTruncated>false"), "{second}");
    }
}
