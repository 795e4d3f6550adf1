"""A shop whose tests can't see its torn purchase, racing top-up and forgotten name.

Usage: ticket_shop.py serve HOST PORT BUGS, or ticket_shop.py test URL.
Without a bug, a purchase is a saga.
"""

import json
import secrets
import sqlite3
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen

SCHEMA = """
create table if not exists users (id, code, name, credit, joined);
create table if not exists tickets (user text, is_paid int);
"""
names = {}


def connect():
    return sqlite3.connect("shop.db", isolation_level=None, timeout=30)


def pay_open_tickets():
    connect().executescript("""
        begin immediate;
        update users set credit = credit - 10 *
            (select count(*) from tickets where user = id and not is_paid);
        update tickets set is_paid = 1 where not is_paid;
        commit;
    """)


def act(action, user, value=None):
    db, bugs = connect(), sys.argv[4]
    if action == "users":
        user = "u1" + secrets.token_hex(4)
        code = secrets.choice("abcdefgh") + secrets.choice("ijklmnop")
        db.execute(
            "insert into users values (?, ?, '', 0, ?)", (user, code, time.time())
        )
        return {"user": user}
    if action == "name" and "forgets" in bugs:
        names[user] = value
    elif action == "name":
        db.execute("update users set name = ? where id = ?", (value, user))
    elif action == "top-up" and "races" in bugs:
        [(credit,)] = db.execute("select credit from users where id = ?", (user,))
        db.execute(
            "update users set credit = ? where id = ?", (credit + int(value), user)
        )
    elif action == "top-up":
        db.execute(
            "update users set credit = credit + ? where id = ?", (int(value), user)
        )
    elif action == "buy":
        db.execute("insert into tickets values (?, 0)", (user,))
        pay_open_tickets()
    return {}


def show(user):
    db = connect()
    rows = db.execute(
        "select code, name, credit, joined from users where id = ?", (user,)
    )
    [(tickets,)] = db.execute("select count(*) from tickets where user = ?", (user,))
    for code, name, credit, joined in rows:
        return {
            "code": code,
            "name": names.get(user, name),
            "credit": credit,
            "age": int(time.time() - joined),
            "tickets": tickets,
        }


class Handler(BaseHTTPRequestHandler):
    def answer(self, body):
        self.send_response(404 if body is None else 200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        self.answer(
            names if self.path == "/names/all" else show(self.path.split("/")[2])
        )

    def do_POST(self):
        self.answer(act(*(self.path + "/").split("/")[1:4]))

    def log_message(self, *_):
        pass


def call(method, path):
    with urlopen(Request(sys.argv[2] + path, method=method), timeout=5) as response:
        return json.load(response)


if sys.argv[1] == "serve":
    connect().executescript(SCHEMA)
    if "tears" not in sys.argv[4]:
        threading.Timer(20, pay_open_tickets).start()
    ThreadingHTTPServer((sys.argv[2], int(sys.argv[3])), Handler).serve_forever()
else:
    user = call("POST", "/users")["user"]
    for path in ("name/{}/ann", "top-up/{}/50", "buy/{}"):
        call("POST", "/" + path.format(user))
    found = call("GET", f"/users/{user}")
    assert (found["name"], found["credit"], found["tickets"]) == ("ann", 40, 1), found
