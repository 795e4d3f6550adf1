#!/usr/bin/env python3
"""Serves workloads from its own memory: right alone, and wrong in a cluster."""

from collections import defaultdict

from node import Node


class Serving(Node):
    def __init__(self):
        super().__init__()
        self.count = 0
        self.values = {}
        self.lists = defaultdict(list)

    def on_generate(self, src, body):
        self.count += 1
        return {"id": self.count}

    def on_add(self, src, body):
        self.count += body["delta"]
        return {}

    def on_read(self, src, body):
        if "key" not in body:
            return {"value": self.count}
        if body["key"] not in self.values:
            return self.refuse(src, body, 20)
        return {"value": self.values[body["key"]]}

    def on_write(self, src, body):
        self.values[body["key"]] = body["value"]
        return {}

    def on_cas(self, src, body):
        if self.values.get(body["key"]) != body["from"]:
            return self.refuse(src, body, 22)
        self.values[body["key"]] = body["to"]
        return {}

    def on_txn(self, src, body):
        for step in body["txn"]:
            function, key, value = step
            if function == "r":
                step[2] = self.values.get(key)
            elif function == "w":
                self.values[key] = value
            else:
                self.values[key] = [*self.values.get(key, []), value]
        return {"txn": body["txn"]}

    def on_send(self, src, body):
        log = self.lists[body["key"]]
        log.append([len(log), body["msg"]])
        return {"offset": len(log) - 1}

    def on_poll(self, src, body):
        offsets = body["offsets"].items()
        return {"msgs": {key: self.lists[key][start:] for key, start in offsets}}

    def on_commit_offsets(self, src, body):
        return {}

    def on_list_committed_offsets(self, src, body):
        return {"offsets": {}}

    def refuse(self, src, body, code):
        self.send(src, {"type": "error", "code": code, "in_reply_to": body["msg_id"]})


if __name__ == "__main__":
    Serving().run()
