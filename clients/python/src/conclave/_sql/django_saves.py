"""Rejects a fenced write of the values that a model instance of Django has loaded before the fence."""

from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from functools import wraps
from typing import Any

from django.db import connections, models, router

from .._runtime.clock import now
from ..errors import InvalidArgument
from .django_loads import is_loaded_since, note_load, track_loads
from .token import Token


class Saves:
    """The tokens that fence the transaction of one connection."""

    def __init__(self) -> None:
        self._blocks: list[Token] = []
        self._checked: list[Token] = []

    @classmethod
    def of(cls, db: Any) -> "Saves":
        saves: Saves = vars(db).setdefault("_conclave_saves", cls())
        return saves

    @contextmanager
    def block(self, tokens: list[Token]) -> Iterator[None]:
        before, self._blocks = self._blocks, self._blocks + tokens
        try:
            yield
        finally:
            self._blocks = before

    def check(self, tokens: list[Token]) -> None:
        """Django does not report the end of a transaction, so these count until their holders end."""
        self._checked = list({each.holder: each for each in self._in_use() + tokens}.values())

    def _in_use(self) -> list[Token]:
        return [token for token in self._checked if token.is_in_use()]

    def fresh_since(self) -> float | None:
        """Any of the holds may protect a row, so the earliest counts."""
        return min((token.recorded_at for token in self._blocks + self._in_use()), default=None)


def _require_fresh(alias: str, instances: Iterable[Any], names: Collection[str] | None) -> None:
    db = connections[alias]
    saves: Saves | None = vars(db).get("_conclave_saves")
    if saves is None or (since := saves.fresh_since()) is None or db.get_autocommit():
        return
    for instance in instances:
        stale = [
            field.name
            for field in instance._meta.concrete_fields
            if (names is None or field.name in names or field.attname in names)
            and _writes_loaded_value(instance, field)
            and not is_loaded_since(instance, field, since)
        ]
        if stale and not instance._state.adding:
            raise InvalidArgument(
                f"this {type(instance).__name__} was loaded before the fence, so writing {', '.join(stale)} "
                "could undo another holder's update; inside the fenced block, call refresh_from_db() and "
                "then make your changes, or use QuerySet.update() with F()"
            )


def _writes_loaded_value(instance: Any, field: Any) -> bool:
    computed = getattr(field, "auto_now", False) or getattr(field, "generated", False)
    is_expression = hasattr(vars(instance).get(field.attname), "resolve_expression")
    return not (field.primary_key or computed or is_expression)


def _before_save(instance: Any, using: str, update_fields: Collection[str] | None, **_: object) -> None:
    if instance.pk is None:  # also on a loaded instance, which is how Django copies a row
        note_load(instance, now())
    else:
        _require_fresh(using, [instance], update_fields)


_bulk_update = models.QuerySet.bulk_update


@wraps(_bulk_update)
def _checked_bulk_update(self: Any, objs: Iterable[Any], fields: Any, *args: Any, **options: Any) -> Any:
    objs = tuple(objs)
    if isinstance(fields, Collection):
        _require_fresh(self._db or router.db_for_write(self.model, **self._hints), objs, fields)
    return _bulk_update(self, objs, fields, *args, **options)


track_loads()
models.signals.pre_save.connect(_before_save)
models.QuerySet.bulk_update = _checked_bulk_update
