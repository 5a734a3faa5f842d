"""For each member's address in the arguments: a kazoo client that writes and watches.

client-record.ts describes the output. The program ends with its standard input.
"""

import itertools
import logging
import os
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss

SESSION_TIMEOUT_S = 30
BURST = 4
PAUSE_S = 0.02
PATIENCE_S = 20


def report(name, text):
    # One system call, so that the lines of several threads do not mix.
    os.write(1, f"{name} {text}\n".encode())


def write_and_watch(name, address):
    client = KazooClient(address, timeout=SESSION_TIMEOUT_S, connection_retry={"max_tries": -1, "max_delay": 0.2})
    client.add_listener(lambda state: report(name, f"disconnected {state}") if state != KazooState.CONNECTED else None)
    client.start()
    path = f"/load/{name}"
    for first in itertools.count(1, BURST):
        # kazoo has no persistent watches, so each burst must fire a new one-shot watch. A lost connection fires it, too.
        fired = threading.Event()
        watching = client.exists_async(path, lambda _event, fired=fired: fired.set())
        results = [client.set_async(path, bytes(100)) for _ in range(BURST)]
        for call, result in enumerate(results, first):
            try:
                stat = result.get()
                report(name, f"written {call} {stat.version} {stat.mzxid}")
            except ConnectionLoss:
                report(name, f"unknown {call}")
        if watching.successful() and results[0].successful() and not fired.wait(PATIENCE_S):
            report(name, f"failed {first} to fire its watch")
        time.sleep(PAUSE_S)


logging.disable(logging.WARNING)
threading.excepthook = lambda failure: report(failure.thread.name, f"failed {failure.exc_value!r}")
for member, address in enumerate(sys.argv[1:], 1):
    name = f"kazoo-{member}"
    threading.Thread(target=write_and_watch, name=name, args=(name, address), daemon=True).start()
sys.stdin.read()
