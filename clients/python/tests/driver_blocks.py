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
        self.client = client
        form = getattr(self, self.form, self.code)
        if self.grant == "job":
            client.queue(self.name).work(form, stop=terminated, **self.worker_options())
        elif self.grant == "term":
            client.election(self.name, ttl=self.ttl).run(form, stop=terminated)
        elif self.grant == "partitions":
            client.partitions(self.name, 1, ttl=self.ttl).run(form, stop=terminated)
        elif self.form in ("wrapped", "lazy"):
            list(self.lockable(client)(form)(None) or ())
        else:
            with self.lockable(client) as hold:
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

    def waiting(self, owner: conclave.Hold | conclave.Term | conclave.Job) -> None:
        try:
            with self.client.lock("middle", ttl=self.ttl):
                self.emit("enter")
                if self.form == "late":
                    owner.lost.wait()
                self.inner_wait()
        finally:
            self.emit("exit")

    late = waiting

    def inner_wait(self) -> None:
        client, name = self.client, "inner"
        match self.request.value:
            case "lock" | "semaphore" as kind:
                with client.lock(name, ttl=self.ttl, slots=None if kind == "lock" else 2):
                    self.emit(name)
            case "term":
                with client.election(name).campaign():
                    self.emit(name)
            case "loop":
                client.election(name).run(lambda _: self.emit(name))
            case "worker":
                client.queue(name).work(lambda _: self.emit(name))
            case "rate":
                client.rate_limit(name, 1, per=3600).acquire()
                self.emit(name)
            case "job":
                client.queue(name).wait(dedup_id=name)
                self.emit(name)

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
