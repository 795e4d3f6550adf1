"""The workload `set` for Tarantool: calls the functions of `tarantool.toml` over the binary protocol."""

from adapter import Message, connect, serve

GREETING_BYTES = 128
# The protocol is MessagePack.
CALL = b"\x81\x00\x0a"  # {REQUEST_TYPE: CALL}
ADD = b"\x82\x22\xa3add\x21\x91\xcf"  # {FUNCTION_NAME: "add", TUPLE: [the next eight bytes]}
READ = b"\x82\x22\xa4read\x21\x90"  # {FUNCTION_NAME: "read", TUPLE: []}
OK = b"\x83\x00\xce\x00\x00\x00\x00"  # {REQUEST_TYPE: OK, ...}


def call(body: bytes) -> bytes:
    with connect() as server, server.makefile("rb") as stream:
        stream.read(GREETING_BYTES)
        server.sendall(bytes([len(CALL + body)]) + CALL + body)
        size = int.from_bytes(stream.read(5)[1:], "big")
        response = stream.read(size)

    if len(response) < size or not response.startswith(OK):
        raise ValueError(response)
    return response


def perform(request: Message) -> list[int] | None:
    if request["type"] == "add":
        call(ADD + request["element"].to_bytes(8, "big"))
        return None

    _, elements = call(READ).split(b"elements:")
    return [int(element) for element in elements.split()]


serve(perform)
