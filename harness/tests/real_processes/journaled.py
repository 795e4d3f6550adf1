#!/usr/bin/env python3
"""Serves each of Maelstrom's workloads from a journal that all nodes share.

Usage: journaled.py WORKLOAD BEHAVIOUR

Wrong: forgets-everything, forgets-last-write (both at a restart), drops-old-keys,
never-replicates, followers-fail, followers-lack-and-refuse, never-commits.
Right: correct, followers-refuse, followers-lag.
"""

import copy
import fcntl
import json
import sys
import time
from pathlib import Path

workload, behaviour = sys.argv[1:]
journal = Path("journal") if behaviour == "never-replicates" else Path("../journal")
journal.touch()
answered = []


def versions():
    """Each line has the whole store. A kill may leave an incomplete one."""
    lines = journal.read_text().splitlines()
    return ["[0, {}];", *(line for line in lines if line.endswith(";"))]


def parse(line):
    return json.loads(line[:-1])


def save(store):
    with journal.open("a") as file:
        file.write(f"\n{json.dumps([time.time(), store])};")


def restart():
    if behaviour == "forgets-everything":
        save({})
    if behaviour == "forgets-last-write":
        # The kill may have come before the reply to the very last write.
        stores = [parse(line)[1] for line in reversed(versions())]
        save(next((store for store in stores if store not in stores[:2]), {}))


def load(lag):
    entries = map(parse, reversed(versions()))
    return next(store for saved, store in entries if saved <= time.time() - lag)


def error(code):
    return {"type": "error", "code": code}


def transact(store, steps):
    for function, key, value in steps:
        if function == "r":
            value = store.get(str(key))
        elif function == "w":
            store[str(key)] = value
        else:
            store[str(key)] = [*store.get(str(key), []), value]
        yield [function, key, value]


def add(store, body):
    if "delta" not in body:
        element = body.get("message", body.get("element"))
        store[f"element {element}"] = element
    elif behaviour == "drops-old-keys":
        store["sum"] = body["delta"]
    else:
        store["sum"] = store.get("sum", 0) + body["delta"]


def apply(store, body):
    kind = body["type"]
    key = str(body.get("key"))

    if kind == "echo":
        return {"echo": body["echo"]}
    if kind == "generate":
        store["last"] = store.get("last", 0) + 1
        return {"id": store["last"]}
    if kind == "txn":
        return {"txn": list(transact(store, body["txn"]))}
    if kind == "send":
        log = store.setdefault(key, [])
        log.append([len(log), body["msg"]])
        return {"offset": len(log) - 1}
    if kind == "poll":
        offsets = body["offsets"].items()
        return {"msgs": {key: store.get(key, [])[at : at + 3] for key, at in offsets}}
    if kind == "list_committed_offsets":
        return {"offsets": {}}
    if kind == "read" and "key" in body:
        return {"value": store[key]} if key in store else error(20)
    if kind == "read" and workload.endswith("counter"):
        return {"value": store.get("sum", 0)}
    if kind == "read":
        return {"messages" if workload == "broadcast" else "value": [*store.values()]}
    if kind == "cas" and store.get(key) != body["from"]:
        return error(22)

    if kind in ("write", "cas"):
        store[key] = body.get("value", body.get("to"))
    if kind in ("add", "broadcast"):
        add(store, body)
    return {}


def serve(is_follower, body):
    if body["type"] in ("init", "topology"):
        return {}
    if is_follower and behaviour == "followers-refuse":
        return error(11)
    if is_follower and behaviour == "followers-fail":
        return error(13)
    if is_follower and behaviour == "followers-lack-and-refuse":
        request = {**body, "msg_id": None}
        if request in answered:
            return error(11)
        answered.append(request)
        return apply({}, body)
    if body["type"] == "commit_offsets" and behaviour == "never-commits":
        return error(14)

    before = load(1 if is_follower and behaviour == "followers-lag" else 0)
    store = copy.deepcopy(before)
    reply = apply(store, body)
    if behaviour == "drops-old-keys":
        store = dict([*store.items()][-1:])
    if store != before:
        save(store)
    return reply


restart()
for line in sys.stdin:
    message = json.loads(line)
    node, body = message["dest"], message["body"]
    with journal.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        reply = serve(node != "n0", body)
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **reply}
    print(json.dumps({"src": node, "dest": message["src"], "body": reply}), flush=True)
