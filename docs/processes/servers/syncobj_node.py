"""A replicated set on PySyncObj. Arguments: the host and port for clients, this node's address, and the peers'."""

import json
import socketserver
import sys
import threading

from pysyncobj import SyncObj, SyncObjConf, SyncObjException, replicated

HOST, PORT, ADDRESS, PEERS = sys.argv[1:5]
LEADER = 2


class Elements(SyncObj):  # type: ignore[misc]  # The library has no annotations.
    def __init__(self) -> None:
        conf = SyncObjConf(journalFile="journal", fullDumpFile="dump", autoTick=False, onStateChanged=self.log_role)
        super().__init__(ADDRESS, PEERS.split(","), conf)
        self.elements: list[int] = []

    def log_role(self, _old: int, new: int) -> None:
        if new == LEADER:
            print("leader in term", self.raftCurrentTerm, flush=True)

    @replicated  # type: ignore[misc]
    def add(self, element: int) -> None:
        self.elements.append(element)

    @replicated  # type: ignore[misc]
    def read(self) -> list[int]:
        """Goes through the log, so that it sees every earlier write."""
        return list(self.elements)


class Handler(socketserver.StreamRequestHandler):
    """Answers one request. Without a result, it only closes the connection."""

    def handle(self) -> None:
        words = self.rfile.readline().split()
        try:
            if words[:1] == [b"add"]:
                self.reply(elements.add(int(words[1]), sync=True, timeout=5))
            elif words == [b"read"]:
                self.reply(elements.read(sync=True, timeout=5))
        except (SyncObjException, OSError):
            pass

    def reply(self, value: object) -> None:
        self.wfile.write(json.dumps(value).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


elements = Elements()
threading.Thread(target=Server((HOST, int(PORT)), Handler).serve_forever, daemon=True).start()
while True:
    elements.doTick(0.05)
