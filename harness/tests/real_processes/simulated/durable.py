"""A set of numbers, with right and wrong ways to keep it.

Usage: durable.py HOST PORT MODE|client
"""

import contextlib
import json
import mmap
import os
import socket
import sqlite3
import sys
import time

ADDRESS = (sys.argv[1], int(sys.argv[2]))
MODE = sys.argv[3]
WIDTH = 5000 if MODE == "large" else 16
LOGS = {
    "outside": "/tmp/log-of-durable",
    "shared": "/tmp/log-of-durable",
    "elsewhere": "/var/tmp/log-of-durable",
    "in-memory": "/dev/shm/log-of-durable",
}
UNSYNCED = ("shared", "elsewhere")


def record(element):
    return b"%*d" % (WIDTH, element)


def parse(content):
    return [int(word) for word in content.replace(b"\0", b" ").split()]


def create(name, flags=0):
    file = os.open(name, os.O_CREAT | os.O_RDWR | flags)
    if MODE != "no-directory-sync":
        os.fsync(directory)
    return file


def log():
    flags = os.O_APPEND | (os.O_DSYNC if MODE == "dsync" else 0)
    file = create(LOGS.get(MODE, "log"), flags)
    other = create("other", os.O_DSYNC)
    assert MODE != "minds-zeros" or b"\0" not in os.pread(file, 1 << 20, 0)

    def add(element):
        os.write(file, record(element))
        if MODE == "wrong-file":
            os.write(other, b"x")
            os.fsync(other)
        elif MODE == "whole-disk":
            os.sync()
        elif MODE == "copy":
            os.copy_file_range(file, other, WIDTH, 0)
        elif MODE in UNSYNCED:
            os.write(other, b"x")
        elif MODE != "dsync":
            os.fdatasync(file)

    return add, lambda: parse(os.pread(file, 1 << 20, 0))


def snapshot():
    def read():
        return parse(os.pread(os.open("state", os.O_CREAT), 1 << 20, 0))

    def add(element):
        with open("next", "wb", 0) as file:
            file.write(b"".join(map(record, [*read(), element])))
            if MODE != "rename-unsynced":
                os.fsync(file)
        os.rename("next", "state")
        os.fsync(directory)

    return add, read


def mapping():
    file = create("mapped")
    os.posix_fallocate(file, 0, 1 << 30)
    memory = mmap.mmap(file, 0)
    used = 1 << 16

    def add(element):
        at = memory.find(b"\0")
        memory[at : at + WIDTH] = record(element)
        memory.flush(used if MODE == "mmap-wrong-range" else 0, used)

    return add, lambda: parse(memory[:used])


def sqlite():
    database = sqlite3.connect("set.db", isolation_level=None)
    database.executescript(
        "PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS elements (element)"
    )
    database.execute(f"PRAGMA synchronous = {MODE.removeprefix('sqlite-')}")

    def add(element):
        database.execute("INSERT INTO elements VALUES (?)", [element])

    return add, lambda: [
        element for (element,) in database.execute("SELECT element FROM elements")
    ]


def identify():
    is_new = not os.path.exists("id")
    file = os.open("id", os.O_CREAT | os.O_RDWR)
    if is_new:
        os.write(file, b"node")
        time.sleep(65)
    assert is_new or os.read(file, 9) == b"node"


def serve(add, read):
    listener = socket.create_server(ADDRESS)
    while True:
        with (
            contextlib.suppress(ConnectionError, ValueError),
            listener.accept()[0] as peer,
        ):
            request = json.loads(peer.recv(999))
            value = add(request["element"]) if request["type"] == "add" else read()
            peer.sendall(
                json.dumps({"type": request["type"] + "_ok", "value": value}).encode()
            )


def ask(line):
    try:
        with socket.create_connection(ADDRESS, 0.5) as server:
            server.sendall(line.encode())
            return json.load(server.makefile())
    except (OSError, ValueError) as error:
        return {"type": "error", "code": 13, "text": str(error)}


if MODE == "client":
    for line in sys.stdin:
        print(
            json.dumps({"type": "init_ok"} if '"init"' in line else ask(line)),
            flush=True,
        )
else:
    directory = os.open(".", os.O_RDONLY)
    if MODE == "old-id":
        identify()
    store = {"rename": snapshot, "mmap": mapping, "sqlite": sqlite}.get(
        MODE.split("-")[0], log
    )
    serve(*store())
