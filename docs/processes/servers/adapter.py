"""The JSON-lines loop of the clients, which take HOST and PORT as arguments.

Each exchange has its own connection, so a late reply never reaches the next request.
"""

import json
import socket
import sys
from collections.abc import Callable
from typing import Any

Message = dict[str, Any]
ADDRESS = (sys.argv[1], int(sys.argv[2]))


class NoEffect(Exception):
    """The operation certainly never takes effect."""

    def __init__(self, text: str, code: int = 11) -> None:
        super().__init__(text)
        self.code = code


def connect() -> socket.socket:
    try:
        return socket.create_connection(ADDRESS)
    except OSError as error:
        raise NoEffect(str(error)) from error


def http(method: str, path: str, body: str = "", *headers: str, expect: tuple[int, ...] = (200,)) -> str:
    """Return the body of the response. HTTP/1.0 has no chunks, which saves the import of `http.client`."""
    lines = [f"{method} {path} HTTP/1.0", f"Host: {ADDRESS[0]}", f"Content-Length: {len(body)}", *headers, "", body]
    with connect() as server, server.makefile("rb") as stream:
        server.sendall("\r\n".join(lines).encode())
        head, separator, content = stream.read().decode().partition("\r\n\r\n")

    if not separator or int(head.split()[1]) not in expect:
        raise ValueError(f"unexpected response: {head[:12]} {content}")
    for line in head.lower().splitlines():
        if line.startswith("content-length:") and int(line.split(":")[1]) != len(content.encode()):
            raise ValueError("truncated response")
    return content


def serve(perform: Callable[[Message], object]) -> None:
    """Answer each request with the value of `perform`. OSError and ValueError leave the outcome unknown."""
    socket.setdefaulttimeout(json.loads(sys.stdin.readline())["timeout_ms"] / 1000)
    print(json.dumps({"type": "init_ok"}), flush=True)

    for line in sys.stdin:
        request = json.loads(line)
        try:
            reply = {"type": f"{request['type']}_ok", "value": perform(request)}
        except NoEffect as error:
            reply = {"type": "error", "code": error.code, "text": str(error)}
        except (OSError, ValueError) as error:
            reply = {"type": "error", "code": 13, "text": repr(error)}
        print(json.dumps(reply), flush=True)
