"""holder.ts for the Python client."""

import json
import os
import sys
import time

import leasehold

client = leasehold.Client()
while True:
    print(json.dumps({"event": "waiting"}), flush=True)
    try:
        with client.lock(os.environ["LOCK"], wait=3600) as held:
            while True:
                at = int(time.time() * 1000)
                held.check()
                print(json.dumps({"event": "holds", "at": at, "fence": str(held.fence)}), flush=True)
                time.sleep(0.1)
    except leasehold.LeaseholdError as error:
        print(error, file=sys.stderr)
    time.sleep(1)
