"""The task framework: the backport if the project installs it, and otherwise Django's."""

from importlib import import_module
from importlib.util import find_spec
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

_backport = "django_tasks" in settings.INSTALLED_APPS or not find_spec("django.tasks")
_name = "django_tasks" if _backport else "django.tasks"
if not find_spec(_name):
    raise ImproperlyConfigured("conclave.django needs Django 6, or the package django-tasks")

base: Any = import_module(f"{_name}.base")
signals: Any = import_module(f"{_name}.signals")
task_backends: Any = import_module(_name).task_backends
BaseTaskBackend: Any = import_module(f"{_name}.backends.base").BaseTaskBackend
normalize_json: Any = import_module("django_tasks.utils" if _backport else "django.utils.json").normalize_json

_exceptions = import_module(f"{_name}.exceptions")
InvalidTask: type[Exception] = _exceptions.InvalidTaskError if _backport else _exceptions.InvalidTask
TaskResultDoesNotExist: type[Exception] = _exceptions.TaskResultDoesNotExist
