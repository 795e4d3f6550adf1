"""The workloads `set` and `lock` for etcd, through its JSON gateway.

Usage: etcd_client.py HOST PORT
"""

import json
import os
import sys
from base64 import b64decode, b64encode
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any

Message = dict[str, Any]
HEADERS: dict[str, str] = {}


def encoded(text: object) -> str:
    return b64encode(str(text).encode()).decode()


def call(path: str, **body: object) -> Message:
    with closing(HTTPConnection(sys.argv[1], int(sys.argv[2]), timeout=1)) as member:
        member.request("POST", f"/v3/{path}", json.dumps(body), HEADERS)
        answer: Message = json.load(member.getresponse())
    if "header" not in answer:
        raise ValueError(answer)
    return answer


def log_in() -> None:
    """The included etcd asks for a password if there are no namespaces."""
    if not HEADERS and (password := os.environ.get("PASSWORD")):
        answer = call("auth/authenticate", name="root", password=password)
        HEADERS["Authorization"] = answer["token"]


def acquire(owner: int) -> Message:
    """The token is the revision at which etcd's lock service created the key."""
    call("lease/grant", ID=owner, TTL=1)
    key = call("lock/lock", name=encoded("lock"), lease=owner)["key"]
    return {"token": int(call("kv/range", key=key)["kvs"][0]["create_revision"])}


def perform(request: Message) -> Message:
    if request["type"] == "init":
        return {}

    log_in()
    if request["type"] == "acquire":
        return acquire(request["owner"])
    if request["type"] == "read":
        pairs = call("kv/range", key=encoded("0"), range_end=encoded(":"))
        return {"value": [int(b64decode(one["key"])) for one in pairs.get("kvs", [])]}

    if request["type"] == "release":
        call("lock/unlock", key=encoded(f"lock/{request['owner']:x}"))
    if request["type"] == "add":
        call("kv/put", key=encoded(request["element"]))
    return {}


for request in map(json.loads, sys.stdin):
    try:
        reply = {"type": request["type"] + "_ok", **perform(request)}
    except (OSError, HTTPException, ValueError, KeyError) as error:
        # A member that has started again may have forgotten the token.
        HEADERS.clear()
        reply = {"type": "error", "code": 13, "text": str(error)}
    print(json.dumps(reply), flush=True)
