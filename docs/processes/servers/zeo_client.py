"""The workload `set` for ZEO, through its own driver: each element is a key of the root object."""

import socket
from concurrent.futures import Future
from contextlib import closing
from threading import Thread

import ZEO
from ZODB.POSException import ConflictError

from adapter import ADDRESS, Message, NoEffect, connect, serve


def transact(request: Message) -> list[int] | None:
    database = ZEO.DB(ADDRESS, wait_timeout=socket.getdefaulttimeout())
    with closing(database), database.transaction() as connection:
        if request["type"] == "read":
            return list(connection.root())
        connection.root()[request["element"]] = True
        return None


def attempt(request: Message, outcome: Future[list[int] | None]) -> None:
    try:
        outcome.set_result(transact(request))
    except ConflictError as error:
        outcome.set_exception(NoEffect(str(error), code=30))
    except Exception as error:
        outcome.set_exception(OSError(repr(error)))


def perform(request: Message) -> list[int] | None:
    # The driver retries a refused connection instead of reporting it.
    connect().close()

    # The driver has no timeout for a reply, so it runs in a thread that can be abandoned.
    outcome: Future[list[int] | None] = Future()
    Thread(target=attempt, args=(request, outcome), daemon=True).start()
    return outcome.result(socket.getdefaulttimeout())


serve(perform)
