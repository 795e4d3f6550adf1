"""A store for every workload of a system file, with correct and broken behaviours.

The client programs work directly on a file, and only while their server is up. So no
outcome is ever unknown, and verdicts do not depend on the moment of a kill.

Usage: store.py server|client|leader WORKLOAD BEHAVIOUR NODE HOST PORT N1_DIRECTORY
"""

import fcntl
import json
import os
import socket
import sys
import time
from contextlib import contextmanager

role, workload, behaviour, node, host, port, directory = sys.argv[1:]
address = (host, int(port))
path = f"{directory}/{node if behaviour == 'never-replicates' else 'all'}"

TIMEOUT, UNAVAILABLE, ABORT, PRECONDITION_FAILED = 0, 11, 14, 22


def error(code):
    return {"type": "error", "code": code}


@contextmanager
def locked_state():
    with open(path + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # Each write holds the new values of its keys.
        state = {"writes": [], "starts": 0, "late_reads": 0}
        if os.path.exists(path):
            with open(path) as file:
                state = json.load(file)

        yield state

        with open(path + ".new", "w") as file:
            file.write(json.dumps(state))
        os.replace(path + ".new", path)


def execute(request, data):
    key = str(request.get("key"))
    match request:
        case {"type": "echo", "echo": text}:
            return {"echo": text}
        case {"type": "generate"}:
            data[key] = data.get(key, 0) + 1
            return {"id": data[key]}
        case {"element": element} | {"message": element}:
            data[str(element)] = element
        case {"delta": delta}:
            # The loss of a sum of 0 could not be seen, and a probe adds 1.
            if data.get(key, 0) + delta <= 0:
                return error(ABORT)
            data[key] = data.get(key, 0) + delta
        case {"type": "read"} if workload == "broadcast":
            return {"messages": list(data.values())}
        case {"type": "read"} if workload.endswith("set"):
            return {"value": list(data.values())}
        case {"type": "read"}:
            return {"value": data.get(key, 0 if "counter" in workload else None)}
        case {"type": "cas"} if data.get(key) != request["from"]:
            return error(PRECONDITION_FAILED)
        case {"type": "write", "value": value} | {"type": "cas", "to": value}:
            data[key] = value
        case {"txn": steps}:
            return {"txn": [execute_step(*step, data) for step in steps]}
        case {"type": "send", "msg": message}:
            data[key] = [*data.get(key, []), message]
            return {"offset": len(data[key]) - 1}
        case {"type": "poll", "offsets": offsets}:
            logs = {key: list(enumerate(data.get(key, []))) for key in offsets}
            return {"msgs": {key: logs[key][offsets[key] :] for key in offsets}}
        case {"type": "list_committed_offsets"}:
            return {"offsets": {}}
    return {}


def execute_step(function, key, value, data):
    if function == "r":
        return [function, key, data.get(str(key))]
    data[str(key)] = value if function == "w" else [*data.get(str(key), []), value]
    return [function, key, value]


def answer(request, state):
    writes = state["writes"]
    is_read = request["type"] == "read"
    if behaviour == "stuck" and state["starts"] > 1:
        return error(UNAVAILABLE)
    if behaviour == "one-writer" and node != "n1" and not is_read:
        return error(UNAVAILABLE)
    if behaviour == "slow-replica" and node != "n1" and state["late_reads"] > 0:
        state["late_reads"] -= 1
        writes = writes[:-1]

    before = {key: value for write in writes for key, value in write.items()}
    data = dict(before)
    reply = execute(request, data)
    if write := {key: data[key] for key in data if data[key] != before.get(key)}:
        state["writes"].append(write)
        state["late_reads"] = 2
    return {"type": request["type"] + "_ok", **reply}


def recover(writes):
    if behaviour == "forgets-everything":
        writes.clear()
    elif behaviour == "forgets-last-write":
        writes.pop()
    elif behaviour == "drops-old-keys":
        last_write = {key: nth for nth, write in enumerate(writes) for key in write}
        oldest = min(last_write, key=last_write.get)
        for write in writes:
            write.pop(oldest, None)


def server():
    if node == "n1":
        with locked_state() as state:
            state["starts"] += 1
            if state["writes"]:
                recover(state["writes"])

    listener = socket.create_server(address)
    while True:
        listener.accept()[0].close()


def is_up():
    with socket.socket() as connection:
        return connection.connect_ex(address) == 0


def serve(request):
    with locked_state() as state:
        if is_up():
            return answer(request, state)

    while not is_up():
        time.sleep(0.05)

    # This request must not find or hide a loss before the ending does. Other stores
    # answer it, since a run whose only read fails is undecided.
    has_lost = behaviour.startswith(("forgets", "drops"))
    return error(UNAVAILABLE) if has_lost else serve(request)


def client():
    input()
    print(json.dumps({"type": "init_ok"}), flush=True)

    # One request of the run times out, and its program then reads wrong values.
    marker = path + ".late"
    has_timed_out = False
    for request in map(json.loads, sys.stdin):
        reply = serve(request)
        if has_timed_out and "value" in reply:
            reply["value"] = -1
        elif behaviour == f"late-{request['type']}" and not os.path.exists(marker):
            os.mkdir(marker)
            has_timed_out = True
            reply = error(TIMEOUT)
        print(json.dumps(reply), flush=True)


def leader():
    """n2 takes over after more writes than a plan has."""
    with locked_state() as state:
        took_over = behaviour == "fails-over" and len(state["writes"]) > 100
    sys.exit(0 if node == "n1" or took_over else 1)


{"server": server, "client": client, "leader": leader}[role]()
