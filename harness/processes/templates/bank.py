"""A bank that stands in for your service. It keeps its accounts in the current directory.

Usage: bank.py HOST PORT MODE. In the mode `torn`, a kill can interrupt a transfer.
"""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

FILE = Path("accounts.json")


def load() -> dict[str, int]:
    return json.loads(FILE.read_text()) if FILE.exists() else {"a": 500, "b": 500}


def save(accounts: dict[str, int]) -> None:
    # A rename is atomic, so a kill leaves the old accounts or the new ones.
    Path("next.json").write_text(json.dumps(accounts))
    Path("next.json").replace(FILE)


def transfer(source: str, target: str, amount: int) -> None:
    accounts = load()
    accounts[source] -= amount
    if sys.argv[3] == "torn":
        save(accounts)
    accounts[target] += amount
    save(accounts)


class Handler(BaseHTTPRequestHandler):
    timeout = 1

    def do_GET(self) -> None:
        body = json.dumps(load()).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        source, target, amount = self.path.split("/")[2:]
        transfer(source, target, int(amount))
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass


if __name__ == "__main__":
    HTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
