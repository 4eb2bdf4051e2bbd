"""Records on each model instance of Django when it was loaded.

The times are in the instance's `_state`, so they end with it, and its copies have them too.
"""

from collections.abc import Callable, Iterable
from functools import wraps
from typing import Any

from django.db.models import base

from .._runtime.clock import now

_ROW, _FIELDS = "conclave_loaded", "conclave_refreshed"


def track_loads() -> None:
    """Starts recording. Instances that exist already count as loaded now."""
    # Unlike a signal, this costs little, and covers `bulk_create`.
    base.ModelState.adding = property(lambda state: vars(state).get("adding", True), _set_adding)
    models = [base.Model]
    for model in models:  # a library may have wrapped the method, and then calls the original
        models += model.__subclasses__()
        if refresh := vars(model).get("refresh_from_db"):
            model.refresh_from_db = _recorded(refresh)
    setattr(base.ModelState, _ROW, now())


def _set_adding(state: Any, adding: bool) -> None:
    """Django clears the flag when it has loaded or inserted the row."""
    values = state.__dict__
    if values.get("adding", True):
        values[_ROW] = now()
    values["adding"] = adding


def _recorded(refresh: Any) -> Callable[..., Any]:
    @wraps(refresh)
    def refresh_from_db(self: Any, *args: Any, **options: Any) -> Any:
        began, fields = now(), args[1] if len(args) > 1 else options.get("fields")
        result = refresh.__get__(self, type(self))(*args, **options)
        note_load(self, began, fields)
        return result

    return refresh_from_db


def note_load(instance: Any, time: float, fields: Iterable[str] | None = None) -> None:
    values = vars(instance._state)
    if fields is None:
        values[_ROW] = time
    else:  # a copy of the instance shares the dict
        values[_FIELDS] = values.get(_FIELDS, {}) | dict.fromkeys(fields, time)


def is_loaded_since(instance: Any, field: Any, time: float) -> bool:
    """A time in the future is from another machine, and has come through a cache."""
    fields, end = getattr(instance._state, _FIELDS, {}), now()
    times = getattr(instance._state, _ROW), fields.get(field.name, -1), fields.get(field.attname, -1)
    return any(time <= each <= end for each in times)
