"""The view of an asyncpg connection that a fenced block gets. Other drivers have a cursor to close."""

import asyncio
import inspect
from typing import Any

from asyncpg.connection import _ConnectionProxy  # type: ignore[import-untyped, unused-ignore]

from ..errors import InvalidArgument


class View(_ConnectionProxy):  # type: ignore[misc]  # this makes it an instance of asyncpg.Connection
    """Rejects the statements of other tasks once the block has ended, because they would have no fence."""

    def __init__(self, target: Any, left_by: list[object] | None = None) -> None:
        self._target: Any = target._target if type(target) is View else target
        self._left_by = [] if left_by is None else left_by

    def end(self) -> None:
        self._left_by.append(asyncio.current_task())

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._target, name)

        def call(*args: Any, **kwargs: Any) -> Any:
            result, follows = member(*args, **kwargs), asyncio.current_task() in self._left_by
            return self._send(result, name, follows) if inspect.iscoroutine(result) else result

        return call if callable(member) else member

    async def _send(self, call: Any, name: str, follows: bool) -> Any:
        if self._left_by and not follows:
            call.close()
            raise InvalidArgument("the fenced transaction has ended; await all its tasks inside the block")
        return View(await call, self._left_by) if name == "prepare" else await call
