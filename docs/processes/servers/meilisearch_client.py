"""The workload `set` for Meilisearch: each element is a document."""

import json
import time

from adapter import Message, NoEffect, http, serve

DOCUMENTS = "/indexes/elements/documents"


def wait_for(task: int) -> None:
    for _ in range(20):
        try:
            state = json.loads(http("GET", f"/tasks/{task}"))
        except NoEffect as error:
            # The task is already enqueued, so a refused connection leaves its outcome unknown.
            raise ConnectionError(error) from error
        if state["status"] == "succeeded":
            return
        time.sleep(0.02)
    raise TimeoutError(state)


def perform(request: Message) -> list[int] | None:
    if request["type"] == "read":
        page = json.loads(http("GET", f"{DOCUMENTS}?limit=1000000"))
        return [document["id"] for document in page["results"]]

    body = json.dumps([{"id": request["element"]}])
    task = json.loads(http("POST", DOCUMENTS, body, "Content-Type: application/json", expect=(202,)))
    wait_for(task["taskUid"])
    return None


serve(perform)
