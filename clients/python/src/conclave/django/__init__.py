"""A backend for `django.tasks` and its backport, with a worker and schedules. See docs/django.md."""

from ._backend import Backend

__all__ = ["Backend"]
