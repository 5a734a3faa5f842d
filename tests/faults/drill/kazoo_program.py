"""A program of the drill: see workload.ts."""

import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.recipe.lock import Lock


class SharedLock(Lock):
    """With their default names, the locks of kazoo and Curator do not exclude each other."""

    _NODE_NAME = "-lock-"
    _EXCLUDE_NAMES = [_NODE_NAME]


def now():
    return int(time.time() * 1000)


def say(text):
    sys.stdout.write(f"{text} {now()}\n")
    sys.stdout.flush()


# By default kazoo doubles its pause between attempts, for up to an hour.
client = KazooClient(
    sys.argv[1],
    timeout=10,
    connection_retry={"max_tries": -1, "max_delay": 2},
    # Otherwise a release that loses its connection leaves the lock held.
    command_retry={"max_tries": -1, "max_delay": 2},
    use_ssl=True,
    ca=sys.argv[2],
    certfile=sys.argv[3],
    keyfile=sys.argv[3],
    sasl_options={"mechanism": "DIGEST-MD5", "username": "app", "password": "secret"},
)
client.start(60)
client.DataWatch("/app/setting", lambda data, stat: say(f"saw {(data or b'').decode() if stat else 'nothing'}"))

number = 0
while True:
    number += 1
    try:
        session = client.client_id
        with SharedLock(client, "/app/lock"):
            start = now()
            time.sleep(0.02)
            end = now()
            client.create(f"/app/kazoo/n{number}")
            say(f"wrote n{number}")
            if session and client.client_id == session:
                say(f"held {start}-{end}")
    except KazooException as error:
        say(f"failed {type(error).__name__}")
        time.sleep(0.1)
