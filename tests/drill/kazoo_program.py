"""A program of the drill: see drill.test.ts."""

import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException


def say(text):
    sys.stdout.write(f"{text} {int(time.time() * 1000)}\n")
    sys.stdout.flush()


# By default kazoo doubles its pause between attempts, for up to an hour.
client = KazooClient(
    sys.argv[1],
    timeout=10,
    connection_retry={"max_tries": -1, "max_delay": 2},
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
        with client.Lock("/app/lock"):
            client.create(f"/app/kazoo/n{number}")
            say(f"wrote n{number}")
    except KazooException as error:
        say(f"failed {type(error).__name__}")
        time.sleep(0.1)
