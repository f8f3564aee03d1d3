"""Takes locks as a test says on stdin: `NAME WAIT HOLD`, then `valid`, `lost`, `fork`, `fail` or `end`."""

import os
import sys

from leasehold import Held, lock


def work(held: Held) -> None:
    for command in map(str.strip, sys.stdin):
        if command == "valid":
            print("valid" if held.valid else "invalid", flush=True)
        elif command == "lost":
            held.lost.wait()
            print("lost", flush=True)
        elif command == "fork":
            if os.fork() == 0:
                sys.exit()
            os.wait()
            print("the child has ended", flush=True)
        elif command == "fail":
            raise RuntimeError("the work failed")
        elif command == "end":
            return


for line in sys.stdin:
    name, wait, hold, *options = line.split()
    try:
        others = {"hold": hold, "metadata": '{"ticket": "a&b + c"}'}
        others.update(option.split("=") for option in options)
        with lock(name, wait=0 if wait == "0s" else wait, **others) as held:
            print("held", held.fence, flush=True)
            work(held)
        print("released", flush=True)
    except Exception as error:
        print("error", getattr(error, "status", error), flush=True)
