"""The workload `set` for syncobj_node.py."""

import json

from adapter import Message, connect, serve


def perform(request: Message) -> object:
    line = "read\n" if request["type"] == "read" else f"add {request['element']}\n"
    with connect() as node, node.makefile() as replies:
        node.sendall(line.encode())
        return json.loads(replies.readline())


serve(perform)
