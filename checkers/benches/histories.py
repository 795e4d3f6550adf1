"""Writes the histories that docs/internals/benchmarks.md measures, and prints the command that checks each.

usage: python3 checkers/benches/histories.py DIRECTORY

Each operation takes effect at one instant between its call and its return, so a history is valid by construction.
Only register-stale-read is invalid. The commands with `--model-command` need a compiled model in the current
directory: `accounts-model` is the program of `shakedown new --model go`, and `appends-model` is that program
adapted to get, put and append, with one string as its state and a partition for each key.
"""

import heapq
import json
import shlex
import sys
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random
from typing import Any

SEED = 1
MAX_CLIENTS = 100

Record = dict[str, Any]
# A model executes random operations one after another, and yields the input and the output of each.
Model = Iterator[tuple[Record, Record]]


@dataclass
class Operation:
    client: int
    call: int
    returned: int
    input: Record
    output: Record
    is_answered: bool = True


def simulate(model: Model, count: int = 10_000, clients: int = 10) -> Iterator[Operation]:
    """Yields operations in the order in which they take effect. A client waits for answers two thirds of the time."""
    random = Random(SEED)
    pending: list[tuple[int, int, int]] = []

    def delay() -> int:
        return 1 + int(random.expovariate(1 / 500_000))  # nanoseconds

    for client in range(clients):
        heapq.heappush(pending, (delay(), client, 0))

    for _ in range(count):
        effect, client, call = heapq.heappop(pending)
        returned = effect + delay()
        yield Operation(client, call, returned, *next(model))

        next_call = returned + delay()
        heapq.heappush(pending, (next_call + delay(), client, next_call))


def registers(keys: int = 1) -> Model:
    """Reads, and as many writes of distinct values."""
    random = Random(SEED + 1)
    values: dict[int, int] = {}
    writes = 0
    while True:
        key = random.randrange(keys)
        if random.random() < 0.5:
            yield {"op": "read", "key": key}, {"value": values.get(key)}
        else:
            writes += 1
            values[key] = writes
            yield {"op": "write", "key": key, "value": writes}, {}


def with_stale_read(history: Iterable[Operation]) -> Iterator[Operation]:
    """Makes one read, after 90 % of the history, return the same value as the hundredth read before it."""
    operations = list(history)
    reads = [operation for operation in operations if operation.input["op"] == "read"]
    late = len(reads) * 9 // 10
    reads[late].output = reads[late - 100].output
    yield from operations


def with_timeouts(history: Iterable[Operation], share: float = 0.1) -> Iterator[Operation]:
    """Takes the answer from a share of the operations. Their clients go on under a new number."""
    random = Random(SEED + 2)
    timeouts: dict[int, int] = defaultdict(int)
    for operation in history:
        client = operation.client
        is_answered = random.random() >= share
        yield replace(operation, client=client + MAX_CLIENTS * timeouts[client], is_answered=is_answered)
        timeouts[client] += not is_answered


def cas_register() -> Model:
    """Reads, writes and compare-and-sets of five values."""
    random = Random(SEED + 1)
    value: int | None = None
    while True:
        op = random.choice(["read", "write", "cas"])
        old = random.randrange(5)
        new = random.randrange(5)
        if op == "read":
            yield {"op": op}, {"value": value}
        elif op == "write":
            value = new
            yield {"op": op, "value": new}, {}
        else:
            applied = value == old
            if applied:
                value = new
            yield {"op": op, "value": [old, new]}, {"applied": applied}


def container(put: str, take: str, is_stack: bool = False) -> Model:
    random = Random(SEED + 1)
    elements: deque[int] = deque()
    enqueued = 0
    while True:
        if random.random() < 0.5:
            enqueued += 1
            elements.append(enqueued)
            yield {"op": put, "value": enqueued}, {}
        elif elements:
            yield {"op": take}, {"value": elements.pop() if is_stack else elements.popleft()}
        else:
            yield {"op": take}, {"value": None}


def store(keys: int, ranges: bool = False) -> Model:
    """Gets, puts, conditional puts and deletes; with `ranges`, also scans and writes of two keys."""
    random = Random(SEED + 1)
    names = [f"k{key:02}" for key in range(keys)]
    ops = ["get", "get", "put", "put-if-absent", "delete"] + (["scan", "put-many"] if ranges else [])
    values: dict[str, int] = {}
    value = 0
    while True:
        op = random.choice(ops)
        key = random.choice(names)
        value += 1
        if op == "get":
            yield {"op": op, "key": key}, {"value": values.get(key)}
        elif op == "put":
            values[key] = value
            yield {"op": op, "key": key, "value": value}, {}
        elif op == "put-if-absent":
            applied = values.setdefault(key, value) == value
            yield {"op": op, "key": key, "value": value}, {"applied": applied}
        elif op == "delete":
            yield {"op": op, "key": key}, {"existed": values.pop(key, None) is not None}
        elif op == "scan":
            yield {"op": op, "from": key}, {"value": {name: values[name] for name in sorted(values) if name >= key}}
        else:
            written = dict.fromkeys(random.sample(names, 2), value)
            values.update(written)
            yield {"op": op, "value": written}, {}


def appends(keys: int) -> Model:
    """Gets and appends of text. One operation in ten is a put, which keeps the texts short."""
    random = Random(SEED + 1)
    texts: dict[str, str] = defaultdict(str)
    number = 0
    while True:
        [op] = random.choices(["get", "append", "put"], weights=[5, 4, 1])
        key = f"k{random.randrange(keys)}"
        number += 1
        text = f"{number},"
        if op == "get":
            yield {"op": op, "key": key}, {"value": texts[key]}
        else:
            texts[key] = texts[key] + text if op == "append" else text
            yield {"op": op, "key": key, "value": text}, {}


def accounts(count: int) -> Model:
    """The model of `shakedown new --model go`: accounts that cannot be overdrawn."""
    random = Random(SEED + 1)
    balances: dict[str, int] = defaultdict(int)
    while True:
        op = random.choice(["deposit", "withdraw", "balance"])
        account = f"a{random.randrange(count)}"
        amount = 0 if op == "balance" else random.randint(1, 100)
        change = amount if op == "deposit" else -amount
        ok = balances[account] + change >= 0
        if ok:
            balances[account] += change
        yield {"Op": op, "Account": account, "Amount": amount}, {"Ok": ok, "Balance": balances[account]}


def transactions(lists: bool) -> Model:
    """One to four reads and writes on 100 active keys. A new key replaces one that has been written 32 times."""
    random = Random(SEED + 1)
    written: dict[int, list[int]] = defaultdict(list)
    active = list(range(100))
    while True:
        asked: list[Any] = []
        answered: list[Any] = []
        for _ in range(random.randint(1, 4)):
            slot = random.randrange(len(active))
            if len(written[active[slot]]) == 32:
                active[slot] += len(active)
            key = active[slot]
            values = written[key]

            if random.random() < 0.5:
                latest = values[-1] if values else None
                asked.append(["r", key, None])
                answered.append(["r", key, list(values) if lists else latest])
            else:
                values.append(len(values) + 1)
                asked.append(["append" if lists else "w", key, values[-1]])
                answered.append(asked[-1])
        yield {"op": "txn", "value": asked}, {"value": answered}


def as_porcupine(history: Iterable[Operation]) -> Iterator[Record]:
    """One `porcupine.Operation` for each operation, in the order of returns, which hides the order of effects."""
    for op in sorted(history, key=lambda op: op.returned):
        yield {"ClientId": op.client, "Input": op.input, "Call": op.call, "Output": op.output, "Return": op.returned}


def as_jepsen(history: Iterable[Operation]) -> Iterator[Record]:
    """An invocation and a completion for each operation, in the order of time."""
    events: list[Record] = []
    for op in history:
        fields = {"process": op.client, "value": None, **op.input}
        fields["f"] = fields.pop("op")
        events.append({"time": op.call, "type": "invoke", **fields})
        if op.is_answered:
            events.append({"time": op.returned, "type": "ok", **fields, **op.output})
        else:
            events.append({"time": op.returned, "type": "info", **fields})

    events.sort(key=lambda event: (event["time"], event["type"] != "invoke"))
    for index, event in enumerate(events):
        yield {"index": index, **event}


def write(path: Path, records: Iterable[Record], options: str) -> None:
    with path.open("w") as file:
        file.writelines(json.dumps(record, separators=(",", ":")) + "\n" for record in records)
    print("shakedown check", options, shlex.quote(str(path)), flush=True)


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    directory = Path(sys.argv[1])
    directory.mkdir(parents=True, exist_ok=True)

    # "Checking histories" uses Jepsen's events, which adya also reads.
    for name, history, model, level in [
        ("register-100k-30-clients", simulate(registers(), 100_000, clients=30), "kv", "linearizable"),
        ("registers-1m-events", simulate(registers(keys=1_000), 1_000_000, clients=30), "kv", "linearizable"),
        ("queue-10k", simulate(container("enqueue", "dequeue")), "fifo-queue", "linearizable"),
        ("stack-10k", simulate(container("push", "pop", is_stack=True)), "stack", "linearizable"),
        ("txn-lists-100k", simulate(transactions(lists=True), 100_000), "list-append", "strict-serializable"),
        ("txn-registers-100k", simulate(transactions(lists=False), 100_000), "rw-register", "strict-serializable"),
        ("txn-registers-10k", simulate(transactions(lists=False)), "rw-register", "snapshot-isolation"),
        ("causal-100k-100-sessions", simulate(registers(keys=1_000), 100_000, clients=100), "kv", "causal-convergence"),
        ("causal-10k-10-sessions", simulate(registers(keys=1_000)), "kv", "causal-memory"),
    ]:
        operations = list(history)
        options = f"--model {model} --consistency {level}"
        write(directory / f"{name}.jsonl", as_jepsen(operations), options)
        write(directory / f"{name}-timeouts.jsonl", as_jepsen(with_timeouts(operations)), options)

    # "Compared with other checkers" uses Porcupine's own format.
    for name, history, options in [
        ("register", simulate(registers()), "--model kv"),
        ("register-stale-read", with_stale_read(simulate(registers())), "--model kv"),
        ("register-five-values-cas", simulate(cas_register()), "--model cas-register"),
        ("register-30-clients", simulate(registers(), clients=30), "--model kv"),
        ("registers-1000-keys-1m", simulate(registers(keys=1_000), 1_000_000, clients=30), "--model kv"),
        ("store-1-key", simulate(store(keys=1)), "--model store"),
        ("store-20-keys", simulate(store(keys=20)), "--model store"),
        ("store-scans", simulate(store(keys=20, ranges=True)), "--model store"),
        ("appends-3-keys", simulate(appends(keys=3)), "--model string-kv"),
        ("appends-3-keys-go-model", simulate(appends(keys=3)), "--model-command ./appends-model"),
        ("accounts-1", simulate(accounts(1)), "--model-command ./accounts-model"),
        ("accounts-20", simulate(accounts(20)), "--model-command ./accounts-model"),
    ]:
        write(directory / f"{name}.jsonl", as_porcupine(history), options)


if __name__ == "__main__":
    main()
