"""The workload `queue` over AMQP 0-9-1, with persistent messages and confirms.

Usage: PASSWORD=… rabbitmq_client.py HOST PORT classic|quorum
"""

import json
import os
import socket
import struct
import sys
from contextlib import suppress
from typing import Any, Optional

Message = dict[str, Any]
Method = tuple[int, int]

START, START_OK, TUNE, TUNE_OK = (10, 10), (10, 11), (10, 30), (10, 31)
OPEN, CHANNEL, DECLARE, CONFIRM = (10, 40), (20, 10), (50, 10), (85, 10)
PUBLISH, GET, GET_OK, EMPTY, ACK = (60, 40), (60, 70), (60, 71), (60, 72), (60, 80)


def short(text: bytes) -> bytes:
    return bytes([len(text)]) + text


def long(text: bytes) -> bytes:
    return struct.pack(">I", len(text)) + text


class Queue:
    def __init__(self, host: str, port: int, kind: bytes) -> None:
        self.server = socket.create_connection((host, port), 0.5)
        self.server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input, self.name, self.channel = self.server.makefile("rb"), short(kind), 0
        self.server.sendall(b"AMQP\0\0\x09\x01")
        self.expect(START)
        login = b"\0test\0" + os.environ["PASSWORD"].encode()
        self.send(START_OK, long(b"") + short(b"PLAIN") + long(login) + short(b"en_US"))
        self.send(TUNE_OK, self.expect(TUNE)[1][:6] + b"\0\0")  # No heartbeats.
        self.call(OPEN, short(b"/") + b"\0\0")
        self.channel = 1
        self.call(CHANNEL, b"\0")
        self.call(CONFIRM, b"\0")
        options = long(short(b"x-queue-type") + b"S" + long(kind))
        self.call(DECLARE, b"\0\0" + self.name + b"\2" + options)  # Durable.

    def write(self, kind: int, body: bytes) -> None:
        self.server.sendall(bytes([kind, 0, self.channel]) + long(body) + b"\xce")

    def read(self) -> bytes:
        (size,) = struct.unpack(">3xI", self.input.read(7))
        return self.input.read(size + 1)[:-1]

    def send(self, method: Method, fields: bytes) -> None:
        self.write(1, struct.pack(">HH", *method) + fields)

    def expect(self, *methods: Method) -> tuple[Method, bytes]:
        frame = self.read()
        method = struct.unpack(">HH", frame[:4])
        if method not in methods:
            raise ValueError(frame)
        return method, frame[4:]

    def call(self, method: Method, fields: bytes) -> None:
        self.send(method, fields)
        self.expect((method[0], method[1] + 1))

    def enqueue(self, element: int) -> None:
        body = str(element).encode()
        self.send(PUBLISH, b"\0\0\0" + self.name + b"\1")  # Mandatory.
        self.write(2, struct.pack(">HHQHB", 60, 0, len(body), 0x1000, 2))  # Persistent.
        self.write(3, body)
        self.expect(ACK)

    def dequeue(self) -> Optional[int]:
        """An error takes nothing: a message without an ack returns to the queue."""
        self.send(GET, b"\0\0" + self.name + b"\0")
        method, fields = self.expect(GET_OK, EMPTY)
        if method == EMPTY:
            return None
        _header, element = self.read(), int(self.read())
        with suppress(OSError):
            self.send(ACK, fields[:8] + b"\0")
        return element


queue: Optional[Queue] = None
sys.stdin.readline()
print(json.dumps({"type": "init_ok"}), flush=True)
for line in sys.stdin:
    request = json.loads(line)
    reply: Message = {"type": f"{request['type']}_ok"}
    code = 11
    try:
        queue = queue or Queue(sys.argv[1], int(sys.argv[2]), sys.argv[3].encode())
        if request["type"] == "enqueue":
            code = 13
            queue.enqueue(request["element"])
        else:
            reply["value"] = queue.dequeue()
    except (OSError, ValueError, struct.error) as error:
        queue = None  # Closes the connection.
        reply = {"type": "error", "code": code, "text": str(error)}
    print(json.dumps(reply), flush=True)
