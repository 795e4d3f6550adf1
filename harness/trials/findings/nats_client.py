"""The workload `set` for a stream of NATS JetStream.

Usage: nats_client.py HOST PORT [create REPLICAS]
"""

import json
import socket
import sys
import time
import uuid
from typing import Any

Message = dict[str, Any]


class Connection:
    def __init__(self, server: socket.socket) -> None:
        self.server, self.lines = server, server.makefile("rb")
        self.inbox = uuid.uuid4().hex
        self.send('CONNECT {"verbose":false}', f"SUB {self.inbox} 1")

    def send(self, *lines: str) -> None:
        self.server.sendall("".join(f"{line}\r\n" for line in lines).encode())

    def publish(self, subject: str, body: object) -> None:
        text = json.dumps(body)
        self.send(f"PUB {subject} {self.inbox} {len(text)}", text)

    def receive(self) -> bytes:
        for line in self.lines:
            if line.startswith(b"MSG"):
                return self.lines.read(int(line.split()[-1]) + 2)
        raise ConnectionError("closed")

    def call(self, subject: str, body: object) -> Message:
        self.publish(subject, body)
        reply: Message = json.loads(self.receive())
        if "error" in reply:
            raise ValueError(reply["error"]["description"])
        return reply

    def read(self) -> list[int]:
        """Reads through a new consumer, which NATS places on any replica."""
        config = {"ack_policy": "none", "mem_storage": True}
        body = {"stream_name": "set", "config": config}
        consumer = self.call("$JS.API.CONSUMER.CREATE.set", body)
        name, count = consumer["name"], consumer["num_pending"]
        self.publish(f"$JS.API.CONSUMER.MSG.NEXT.set.{name}", {"batch": count})
        return [int(self.receive()) for _ in range(count)]


def perform(request: Message) -> Message:
    kind = request["type"]
    reply: Message = {"type": f"{kind}_ok"}
    code = 11
    try:
        with socket.create_connection((sys.argv[1], int(sys.argv[2])), 0.5) as server:
            server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            nats = Connection(server)
            code = 13
            if kind == "create":
                nats.call("$JS.API.STREAM.CREATE.set", request["stream"])
            elif kind == "add":
                nats.call("set", request["element"])
            else:
                reply["value"] = nats.read()
    except (OSError, ValueError) as error:
        return {"type": "error", "code": code, "text": str(error)}
    return reply


if sys.argv[3:]:
    stream = {"name": "set", "storage": "file", "num_replicas": int(sys.argv[4])}
    while "code" in (result := perform({"type": "create", "stream": stream})):
        print(result["text"], file=sys.stderr)
        time.sleep(0.2)
else:
    sys.stdin.readline()
    print(json.dumps({"type": "init_ok"}), flush=True)
    for line in sys.stdin:
        print(json.dumps(perform(json.loads(line))), flush=True)
