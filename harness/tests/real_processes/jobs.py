"""A server that runs jobs in the background, and its client.

usage: jobs.py server|client HOST PORT MODE
"""

import json
import os
import socket
import sys
import time

role, address, mode = sys.argv[1], (sys.argv[2], int(sys.argv[3])), sys.argv[4]


def delays(busy):
    """The seconds after which a job runs, if the earlier ones take `busy` more."""
    return {"backlog": [busy + 0.25], "doubles-late": [0, 5], "never-runs": []}.get(
        mode, [0]
    )


def serve():
    if mode == "slow-start" and os.path.exists("runs"):
        time.sleep(8)

    with socket.create_server(address) as listener, open("runs", "a+") as runs:
        while True:
            with listener.accept()[0] as link:
                request = link.makefile().readline()
                runs.seek(0)
                times = [float(line) for line in runs]
                if request == "job\n":
                    now = time.time()
                    runs.writelines(
                        f"{now + delay}\n" for delay in delays(max([now, *times]) - now)
                    )
                    runs.flush()
                done = sum(at <= time.time() for at in times)
                if request:
                    link.sendall(
                        json.dumps({"done": done, "open": len(times) - done}).encode()
                        + b"\n"
                    )


def answer(request):
    kind = request["type"]
    if kind == "init":
        return {}
    if kind == "draw":
        return {"operation": {"type": "job", "id": request["unique"]}}
    if kind == "final_reads":
        return {"operations": [{"type": "read"}]}
    if kind == "judge":
        outcomes = [
            call["outcome"]
            for call in request["calls"]
            if call["request"]["type"] == "job"
        ]
        reply = request["reads"][0]["reply"]
        holds = (
            outcomes.count("ok")
            <= reply["done"]
            <= len(outcomes) - outcomes.count("fail")
        )
        return {"holds": holds, "settled": mode != "doubles-late" or reply["open"] == 0}

    try:
        with socket.create_connection(address, 2) as link:
            link.sendall(f"{kind}\n".encode())
            return json.loads(link.makefile().readline())
    except (OSError, ValueError) as error:
        return {
            "type": "error",
            "code": 11 if isinstance(error, ConnectionRefusedError) else 13,
            "text": str(error),
        }


if role == "server":
    serve()
for request in map(json.loads, sys.stdin):
    print(json.dumps({"type": request["type"] + "_ok", **answer(request)}), flush=True)
