"""The operation `block` of the synchronous driver."""

import functools
import signal
import threading
import time
from concurrent.futures import Future
from pathlib import Path

import conclave
from wire import BlockRequest, keep_the_gil, wrapped

terminated = conclave.Stop.on_signals(signal.SIGTERM)


class Block(BlockRequest):
    def run(self, client):
        form = getattr(self, self.form, self.code)
        if self.grant == "job":
            client.queue(self.name).work(form, stop=terminated, **self.worker_options())
        elif self.grant == "term":
            client.election(self.name, ttl=self.ttl).run(form, stop=terminated)
        elif self.form in ("wrapped", "lazy"):
            list(client.lock(self.name, ttl=self.ttl)(form)(None) or ())
        else:
            with client.lock(self.name, ttl=self.ttl) as hold:
                if future := form(hold):
                    future.result()

    def code(self, owner):
        """A decorated function has no `owner`, so it gets no signal."""
        self.emit("enter")
        if self.form == "blocking":
            keep_the_gil()
        try:
            self.wait(owner)
        finally:
            self.emit("exit")

    def wait(self, owner):
        while owner is None or owner.held:
            if self.finished.wait(0.005):
                return self.result()
        self.emit("signaled")
        if self.form == "never":
            threading.Event().wait()
        time.sleep(self.linger)
        return None if self.form == "swallowing" else owner.check()

    @functools.cached_property
    def wrapped(self):
        return wrapped(self.code)

    @functools.cached_property
    def lazy(self):
        def generator(owner):
            yield self.code(owner)

        return wrapped(generator)

    def busy(self, owner):
        self.emit("enter")
        Path(self.request.value).read_bytes()

    def elsewhere(self, owner):
        future = Future()

        def run():
            try:
                future.set_result(self.code(owner))
            except Exception as error:
                future.set_exception(error)

        threading.Thread(target=run, daemon=True).start()
        return future
