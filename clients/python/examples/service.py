"""An HTTP service that is registered while it runs, and drains before it exits."""

import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import conclave


class Hello(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"hello\n")


def main() -> None:
    stop = conclave.Stop.on_signals()
    with (
        ThreadingHTTPServer(("127.0.0.1", 0), Hello) as server,
        conclave.Client(release_on_disconnect=0.1) as client,
    ):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        address = f"127.0.0.1:{server.server_port}"
        with client.register("example-web", address) as registration:
            print(f"registered example-web at {address}", flush=True)
            stop.wait()
            try:
                registration.drain()
                time.sleep(1)  # lets clients notice the drain
            except conclave.Error as error:
                print(f"cannot drain: {error}", file=sys.stderr)
        server.shutdown()


if __name__ == "__main__":
    main()
