//! The simulated object store answers as Amazon S3 does, or refuses the request.

use shakedown::prelude::*;
use shakedown::stand_ins::{ObjectStore, StandIn};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::starter::completing;

/// The method and target of a request, its headers, its body, and a part of the expected response.
type Exchange = [&'static str; 4];

async fn play(host: &str, exchanges: &[Exchange]) -> Result<(), Failure> {
    for [request, headers, body, expected] in exchanges {
        let mut stream = TcpStream::connect((host, 80)).await?;
        let head = format!("{request} HTTP/1.1\r\nconnection: close\r\ncontent-length: {}\r\n{headers}", body.len());
        stream.write_all(format!("{}\r\n\r\n{body}", head.trim_end()).as_bytes()).await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        assert!(response.contains(expected), "{request} => {response}, expected: {expected}");
    }
    Ok(())
}

fn check(exchanges: &'static [Exchange]) {
    completing(move |_| play("objects", exchanges)).with(ObjectStore::named("objects")).allow("does not support").run();
}

#[test]
fn a_refused_request_leaves_the_object_unchanged() {
    check(&[
        ["PUT /b/k?x-id=PutObject&X-Amz-Expires=60", "", "first", "200 OK"],
        ["PUT /b/k?tagging", "", "<Tagging/>", "501 Not"],
        ["PUT /b/k?acl=", "", "", "501 Not"],
        ["PUT /b/k", "x-amz-write-offset-bytes: 5", "more", "501 Not"],
        ["DELETE /b/k?tagging", "", "", "501 Not"],
        ["DELETE /b/k?versionId=3", "", "", "501 Not"],
        ["PUT /b?lifecycle", "", "", "501 Not"],
        ["GET /b?versions", "", "", "501 Not"],
        ["GET /b/k", "", "", "\r\n\r\nfirst"],
    ]);
}

#[test]
fn one_request_deletes_several_objects() {
    const KEYS: &str = "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\
        <Object><Key>a&amp;&apos;&#x41;</Key></Object><Object><Key>absent</Key></Object></Delete>";
    const VERSION: &str = "<Delete><Object><Key>c</Key><VersionId>1</VersionId></Object></Delete>";
    check(&[
        ["PUT /b/a%26%27A", "", "", "200 OK"],
        ["PUT /b/c", "", "", "200 OK"],
        ["POST /b?delete", "", KEYS, "<Deleted><Key>absent</Key></Deleted></DeleteResult>"],
        ["POST /b?delete", "", VERSION, "501 Not"],
        ["POST /b?delete", "", "<Delete>", "MalformedXML"],
        ["GET /b?list-type=2", "", "", "<KeyCount>1<"],
    ]);
}

#[test]
fn reads_follow_their_options() {
    check(&[
        ["PUT /b/k", "", "", "200 OK"],
        ["GET /b/k", "if-unmodified-since: Wed, 01 Jan 2020 00:00:00 GMT", "", "412 Pre"],
        ["GET /b/k", "if-modified-since: Thu, 01 Jan 2026 00:00:00 GMT", "", "304 Not"],
        ["GET /b/k?response-content-type=a%2Fb", "", "", "content-type: a/b"],
        ["GET /b?marker=k", "", "", "<KeyCount>0<"],
    ]);
}

#[test]
fn metadata_survives_a_restart() {
    let before: &[Exchange] = &[["PUT /b/k", "x-amz-meta-epoch: 4\r\ncontent-type: text/csv", "a\n\nb", "200 OK"]];
    let after: &[Exchange] = &[
        ["HEAD /b/k", "", "", "x-amz-meta-epoch: 4"],
        ["GET /b/k", "", "", "content-type: text/csv"],
        ["GET /b/k", "", "", "\r\n\r\na\n\nb"],
        ["PUT /b/k", "", "", "200 OK"],
        ["GET /b/k", "", "", "content-type: binary/octet-stream"],
    ];
    let test = completing(move |node| async move {
        for exchanges in [before, after] {
            tokio::select! {
                biased;
                served = ObjectStore::named("objects").node(node.clone()) => served?,
                played = play("127.0.0.1", exchanges) => played?,
            }
        }
        Ok(())
    });
    test.run();
}
