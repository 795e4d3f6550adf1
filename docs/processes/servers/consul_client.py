"""The workload `kv` for Consul."""

import json
from binascii import a2b_base64

from adapter import Message, NoEffect, http, serve


def read(path: str) -> tuple[int | None, int]:
    """Return the value and its index. In a `cas`, the index 0 requires that the key does not exist."""
    try:
        body = http("GET", f"{path}?consistent", expect=(200, 404))
    except (OSError, ValueError) as error:
        raise NoEffect(str(error)) from error

    if not body:
        return None, 0
    [entry] = json.loads(body)
    return int(a2b_base64(entry["Value"])), entry["ModifyIndex"]


def perform(request: Message) -> int | None:
    path = f"/v1/kv/{request['key']}"
    if request["type"] == "write":
        http("PUT", path, str(request["value"]))
        return None

    value, index = read(path)
    if request["type"] == "read":
        return value

    if value != request["from"]:
        raise NoEffect(f"the value is {value}", code=22)
    if not json.loads(http("PUT", f"{path}?cas={index}", str(request["to"]))):
        raise NoEffect("the index has changed", code=30)
    return None


serve(perform)
