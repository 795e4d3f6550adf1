"""The node of serving.py as a server, and its client.

Usage: over_tcp.py server|client HOST PORT WORKLOAD
"""

import json
import socket
import sys

from serving import Serving

role, host, port, workload = sys.argv[1:]
address = (host, int(port))


class Store(Serving):
    def on_echo(self, src, body):
        return {"echo": body["echo"]}

    def refuse(self, src, body, code):
        return {"type": "error", "code": code}


class SetStore(Store):
    def on_add(self, src, body):
        self.lists["set"].append(body["element"])
        return {}

    def on_broadcast(self, src, body):
        return self.on_add(src, {"element": body["message"]})

    def on_read(self, src, body):
        return {"messages" if workload == "broadcast" else "value": self.lists["set"]}


def server():
    store = SetStore() if workload in ("broadcast", "g-set") else Store()
    listener = socket.create_server(address)
    while True:
        with listener.accept()[0] as connection:
            if line := connection.makefile().readline():
                body = json.loads(line)
                reply = getattr(store, "on_" + body["type"])(None, body)
                reply.setdefault("type", body["type"] + "_ok")
                connection.sendall(json.dumps(reply).encode())


def client():
    timeout = json.loads(input())["timeout_ms"] / 1000
    print(json.dumps({"type": "init_ok"}), flush=True)
    for line in sys.stdin:
        try:
            with socket.create_connection(address, timeout) as connection:
                connection.sendall(line.encode())
                reply = connection.makefile().read()
        except OSError:
            reply = ""
        print(reply or json.dumps({"type": "error", "code": 13}), flush=True)


if role == "server":
    server()
else:
    client()
