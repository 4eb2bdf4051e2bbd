"""A worker under a mutex: all copies take turns to increment a key.

The read and the write are separate requests, so only the lock keeps the count correct. The guard rejects
the write of a worker that has lost the lock, for example while it was paused.
"""

import sys

import conclave


def main() -> None:
    stop = conclave.Stop.on_signals()
    with conclave.Client(release_on_disconnect=0.1) as client:
        while not stop.is_set():
            try:
                with client.lock("example/worker", stop=stop) as hold:
                    current = client.get("example/count")
                    count = int(current.text) + 1 if current else 1
                    client.put("example/count", str(count), guard=hold)
                    print(f"wrote count {count} with token {hold.token}", flush=True)
            except conclave.Canceled:
                pass  # stop was set during the wait
            except (conclave.Lost, conclave.Unavailable, conclave.OutcomeUnknown) as error:
                # If the block ran, it may have written its count. The next round reads the key again.
                print(f"{'continuing' if error.ran else 'retrying'}: {error}", file=sys.stderr)
            stop.wait(1)


if __name__ == "__main__":
    main()
