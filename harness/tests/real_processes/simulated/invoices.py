"""Invoices with an audit log, and an outbox that delivers at least once.

Usage: invoices.py serve HOST PORT BUGS, or invoices.py test URL.
"""

import json
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen

SCHEMA = """
create table if not exists audit (line);
create table if not exists invoices (id integer primary key, amount, is_sent);
create table if not exists inbox (id primary key, amount, deliveries);
"""


def execute(database, statement, *values):
    db = sqlite3.connect(database, isolation_level=None, timeout=30)
    return db.execute(statement, values).fetchall()


def deliver():
    again = ", amount = amount + excluded.amount" if "doubles" in sys.argv[4] else ""
    for number, amount in execute(
        "db", "select id, amount from invoices where not is_sent"
    ):
        execute(
            "sink",
            "insert into inbox values (?, ?, 1)"
            " on conflict do update set deliveries = deliveries + 1" + again,
            number,
            amount,
        )
        execute("db", "update invoices set is_sent = 1 where id = ?", number)


class Handler(BaseHTTPRequestHandler):
    def answer(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        [(total, deliveries)] = execute(
            "sink", "select total(amount), total(deliveries) from inbox"
        )
        audit = execute("db", "select line from audit")
        self.answer(200, {"audit": audit, "total": total, "deliveries": deliveries})

    def do_POST(self):
        amount = int(self.path.split("/")[2])
        execute("db", "insert into audit values (?)", f"invoice of {amount} requested")
        if amount > 1000:
            return self.answer(422, {})

        execute("db", "insert into invoices values (null, ?, 0)", amount)
        deliver()
        self.answer(201, {})

    def log_message(self, *_):
        pass


if sys.argv[1] == "serve":
    for database in ("db", "sink"):
        sqlite3.connect(database).executescript(SCHEMA)
    deliver()
    ThreadingHTTPServer((sys.argv[2], int(sys.argv[3])), Handler).serve_forever()
else:
    urlopen(Request(sys.argv[2] + "/invoices/70", method="POST"), timeout=5).read()
    assert json.load(urlopen(sys.argv[2] + "/report", timeout=5))["total"] >= 70
