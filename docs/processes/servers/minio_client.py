"""The workload `set` for MinIO: each element is an object, and a read lists the bucket."""

import re

from adapter import Message, http, serve


def perform(request: Message) -> list[int] | None:
    if request["type"] == "add":
        http("PUT", f"/elements/{request['element']}", str(request["element"]))
        return None

    keys: list[str] = []
    while True:
        page = http("GET", f"/elements?marker={keys[-1] if keys else ''}")
        keys += re.findall(r"<Key>(\d+)</Key>", page)
        if "<IsTruncated>false" in page:
            return [int(key) for key in keys]


serve(perform)
