"""Starts the project in a new interpreter, because a fork would inherit the locks of other threads.

multiprocessing's `spawn` does not fit. It skips what manage.py does in `main`, and its children either keep a
program from exiting, or cannot have children. For `same_settings`, this file is also the child's script.
"""

import os
import pickle
import sys
from contextlib import suppress
from typing import Any, NamedTuple


class Launch(NamedTuple):
    command: list[str]
    input: bytes = b""


def same_command() -> Launch:
    """Repeats the command line, as Django's reloader does. The working directory may have changed."""
    script = getattr(sys.modules["__main__"], "__file__", sys.argv[0])
    return Launch([sys.executable, *(script if each == sys.argv[0] else each for each in sys.orig_argv[1:])])


def same_settings() -> Launch:
    """Passes on the current settings, which a test has changed, for example to name its own database."""
    from django.conf import settings

    names = filter(str.isupper, dir(settings))
    values = {name: _dump(_raw(settings, name)) for name in names}
    return Launch([sys.executable, __file__], pickle.dumps((sys.path, sys.argv, values)))


def _raw(settings: Any, name: str) -> object:
    """Reads a setting without Django's checks, such as that for an empty SECRET_KEY."""
    _ = settings.DEBUG  # loads them
    return getattr(settings._wrapped, name, None)


def _dump(value: object) -> Any:
    """Pickles each entry of a dict by itself. One that has no pickle becomes None."""
    if type(value) is dict:
        return {key: _dump(each) for key, each in value.items()}
    with suppress(Exception):
        return pickle.dumps(value)
    return None


def _load(dumped: Any, own: Any) -> Any:
    """Prefers the child's `own` object to an equal copy, and to one that it cannot load."""
    if type(dumped) is dict:
        return {key: _load(each, own.get(key) if type(own) is dict else None) for key, each in dumped.items()}
    with suppress(Exception):
        return own if dumped == _dump(own) else pickle.loads(dumped)
    return own


def _main() -> None:
    sys.path[:], sys.argv[:], values = pickle.load(sys.stdin.buffer)
    import django
    from django.conf import ENVIRONMENT_VARIABLE, settings

    if not os.environ.get(ENVIRONMENT_VARIABLE):
        settings.configure()
    for name, value in values.items():
        own = _raw(settings, name)
        if _dump(own) != value:
            setattr(settings, name, _load(value, own))
    django.setup()
    from conclave.django._processes import serve_if_child

    serve_if_child()


if __name__ == "__main__":
    _main()
