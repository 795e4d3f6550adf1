"""A model for `shakedown check --model-command`: accounts that cannot be overdrawn.

Adapt the first four functions. Standard output is for answers; log to standard error.
"""

import json
import sys
from typing import Any

# The output of an operation that never returned.
UNKNOWN = object()


def initial() -> list[Any]:
    """The states in which a partition may begin."""
    return [0]


def operation(request: dict[str, Any]) -> dict[str, Any]:
    """Both fields are optional, and make the check faster."""
    return {"partition": request["Account"], "read_only": request["Op"] == "balance"}


def step(balance: int, request: dict[str, Any], output: object) -> list[Any]:
    """The states after an operation: none if its output is impossible."""
    sign = {"deposit": 1, "withdraw": -1, "balance": 0}[request["Op"]]
    after = balance + sign * request["Amount"]
    expected = {"Ok": after >= 0, "Balance": after if after >= 0 else balance}
    return [expected["Balance"]] if output is UNKNOWN or output == expected else []


def describe(balance: int) -> str:
    return f"a balance of {balance}"


def answer(question: dict[str, Any]) -> dict[str, Any]:
    if question["ask"] == "init":
        return {"states": initial()}
    if question["ask"] == "operation":
        return operation(question["input"])
    if question["ask"] == "step":
        output = question.get("output", UNKNOWN)
        return {"states": step(question["state"], question["input"], output)}
    return {"text": describe(question["state"])}


for line in sys.stdin:
    # Equal states must have equal texts.
    print(json.dumps(answer(json.loads(line)), sort_keys=True), flush=True)
