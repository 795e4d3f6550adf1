"""The workload `set` for beanstalkd: each element is a job that is never reserved."""

from io import BufferedRWPair

from adapter import Message, connect, serve


def send(stream: BufferedRWPair, *lines: str) -> None:
    stream.write("".join(f"{line}\r\n" for line in lines).encode())
    stream.flush()


def receive(stream: BufferedRWPair, *expected: str) -> str:
    """Return the body of the next response, which is empty if it has none."""
    status, *numbers = stream.readline().decode().split()
    if status not in expected:
        raise ValueError(status)
    if status not in ("OK", "FOUND"):
        return ""

    body = stream.read(int(numbers[-1]))
    if stream.read(2) != b"\r\n":
        raise ValueError("truncated response")
    return body.decode()


def read(stream: BufferedRWPair) -> list[int]:
    """No command lists the jobs, so peek at ascending ids until all are found."""
    send(stream, "stats-tube default")
    count = int(receive(stream, "OK").partition("current-jobs-ready:")[2].split()[0])

    elements: list[int] = []
    first = 1
    while len(elements) < count:
        ids = range(first, first + count)
        send(stream, *(f"peek {job}" for job in ids))
        bodies = [receive(stream, "FOUND", "NOT_FOUND") for _ in ids]
        elements += [int(body) for body in bodies if body]
        first = ids.stop
    return elements


def perform(request: Message) -> list[int] | None:
    with connect() as server, server.makefile("rwb") as stream:
        if request["type"] == "read":
            return read(stream)

        body = str(request["element"])
        send(stream, f"put 0 0 60 {len(body)}", body)
        receive(stream, "INSERTED")
        return None


serve(perform)
