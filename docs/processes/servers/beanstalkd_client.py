"""The workload `set` for beanstalkd: each element is a job that is never reserved."""

from io import BufferedRWPair

from adapter import Message, connect, serve


def send(stream: BufferedRWPair, *lines: str) -> None:
    stream.write("".join(f"{line}\r\n" for line in lines).encode())
    stream.flush()


def receive(stream: BufferedRWPair, *expected: str) -> bytes:
    """Return the body of the next response with its line end, or nothing if it has no body."""
    status, *numbers = stream.readline().decode().split()
    if status not in expected:
        raise ValueError(status)
    if status not in ("OK", "FOUND"):
        return b""

    size = int(numbers[-1]) + 2
    body = stream.read(size)
    if len(body) < size:
        raise ValueError("truncated response")
    return body


def read(stream: BufferedRWPair) -> list[int]:
    """No command lists the jobs, so peek at ascending ids until all are found."""
    send(stream, "stats-tube default")
    count = int(receive(stream, "OK").partition(b"current-jobs-ready:")[2].split()[0])

    jobs: list[bytes] = []
    first = 1
    while len(jobs) < count:
        ids = range(first, first + count)
        send(stream, *(f"peek {job}" for job in ids))
        bodies = [receive(stream, "FOUND", "NOT_FOUND") for _ in ids]
        jobs += [body for body in bodies if body]
        first = ids.stop

    # The binlog has no checksum, so a torn put returns as a job that ends in zeros.
    # Skipping it hides no loss: an acknowledged element would be missing from the read.
    return [int(job) for job in jobs if job.endswith(b"\r\n")]


def perform(request: Message) -> list[int] | None:
    with connect() as server, server.makefile("rwb") as stream:
        if request["type"] == "read":
            return read(stream)

        body = str(request["element"])
        send(stream, f"put 0 0 60 {len(body)}", body)
        receive(stream, "INSERTED")
        return None


serve(perform)
