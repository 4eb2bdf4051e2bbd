"""A live view of a prefix."""

from collections.abc import AsyncIterator
from typing import Any, Generic, Self

from .._keys import view as _view
from .._keys.state import State
from ._bridge import Bridge, T, run


class View(Bridge[_view.View[T]], Generic[T]):
    """The keys of a prefix, which the client follows until `aclose`. See conclave.View."""

    @property
    def state(self) -> State:
        """The last state that the parser has accepted."""
        return self._sync.state

    @property
    def value(self) -> T:
        """The parser's result for `state`, or without a parser `state` itself."""
        return self._sync.value

    @property
    def error(self) -> BaseException | None:
        """Why the view cannot be read, or why the parser has rejected the newest state."""
        return self._sync.error

    @property
    def current(self) -> bool:
        """Whether `state` is fresh. See conclave.View.current."""
        return self._sync.current

    async def __aiter__(self) -> AsyncIterator[T]:
        accepted = None
        while accepted := await run(self._core, self._sync._next(accepted)):
            yield accepted.value

    async def aclose(self) -> None:
        """Stops following, and ends the iterators."""
        self._sync.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._sync.close()

    async def _exit_one_of(self, blocks: list[Any], last: bool, raised: BaseException | None) -> None:
        for view in blocks if last else ():
            await view.aclose()


async def close_view(view: _view.View[Any]) -> None:
    view.close()
