"""The workload `set` for H2, over the PostgreSQL protocol."""

from io import BufferedRWPair

from adapter import Message, connect, serve

STARTUP = b"\0\3\0\0user\0sa\0database\0test\0"
AUTHENTICATION, DATA_ROW, ERROR, READY = b"R", b"D", b"E", b"Z"


def exchange(stream: BufferedRWPair, kind: bytes, text: bytes, until: bytes = READY) -> list[int]:
    """Send one message, and return the rows of the response, which have one column."""
    stream.write(kind + (len(text) + 5).to_bytes(4, "big") + text + b"\0")
    stream.flush()

    rows: list[int] = []
    while len(head := stream.read(5)) == 5:
        body = stream.read(int.from_bytes(head[1:], "big") - 4)
        if head.startswith(until):
            return rows
        if head.startswith(ERROR):
            raise ValueError(body)
        if head.startswith(DATA_ROW):
            rows.append(int(body[6:]))
    raise ConnectionError("the server closed the connection")


def perform(request: Message) -> list[int] | None:
    with connect() as server, server.makefile("rwb") as stream:
        exchange(stream, b"", STARTUP, until=AUTHENTICATION)
        exchange(stream, b"p", b"sa")
        if request["type"] == "read":
            return exchange(stream, b"Q", b"SELECT element FROM elements")

        exchange(stream, b"Q", b"INSERT INTO elements VALUES (%d)" % request["element"])
        exchange(stream, b"Q", b"CHECKPOINT SYNC")
        return None


serve(perform)
