"""Django 6 checks its task backends only if the project imports the framework at its start."""

from . import framework  # noqa: F401
