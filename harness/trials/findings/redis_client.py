"""The workloads `set`, `queue`, `bank` and `lock` for one Redis, as Lua scripts.

Usage: PASSWORD=… redis_client.py HOST PORT
"""

import json
import os
import socket
import sys
from typing import Any

Message = dict[str, Any]

# Each script sees the request as `r`, and returns its result. `false` refuses.
SCRIPTS = {
    "add": "return call('RPUSH', 'list', r.element)",
    "enqueue": "return call('RPUSH', 'list', r.element)",
    "dequeue": "return tonumber(call('LPOP', 'list'))",
    "read": "return call('LRANGE', 'list', 0, -1)",
    "open": """
        while call('LLEN', 'list') < r.accounts do call('RPUSH', 'list', r.balance) end
    """,
    "transfer": """
        local left = call('LINDEX', 'list', r.from) - r.amount
        if left < 0 then return false end
        call('LSET', 'list', r.from, left)
        call('LSET', 'list', r.to, call('LINDEX', 'list', r.to) + r.amount)
    """,
    "acquire": """
        return call('SET', 'lock', r.owner, 'NX', 'PX', 300) and call('INCR', 'token')
    """,
    "release": """
        if tonumber(call('GET', 'lock')) == r.owner then call('DEL', 'lock') end
    """,
}
FRAME = """
    local call, r = redis.call, cjson.decode(ARGV[1])
    return cjson.encode(((function() %s end)()))
"""


def command(*words: str) -> bytes:
    parts = "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
    return f"*{len(words)}\r\n{parts}".encode()


def perform(request: Message) -> Message:
    kind = request["type"]
    script = command("EVAL", FRAME % SCRIPTS[kind], "0", json.dumps(request))

    code = 11
    try:
        with socket.create_connection((sys.argv[1], int(sys.argv[2])), 0.5) as server:
            code = 13
            server.sendall(command("AUTH", os.environ["PASSWORD"]) + script)
            lines = server.makefile()
            head = lines.readline() and lines.readline()
            if not head.startswith("$"):
                raise ValueError(head)
            result = json.loads(lines.readline())
    except (OSError, ValueError) as error:
        return {"type": "error", "code": code, "text": str(error)}

    if result is False:
        return {"type": "error", "code": 22}
    if kind == "read":
        result = [int(number) for number in result]
    return {"type": f"{kind}_ok", "token" if kind == "acquire" else "value": result}


sys.stdin.readline()
print(json.dumps({"type": "init_ok"}), flush=True)
for line in sys.stdin:
    print(json.dumps(perform(json.loads(line))), flush=True)
