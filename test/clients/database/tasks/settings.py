"""A project for the tests of conclave.django. OPTIONS in the environment adds to the backend's."""

import json
import os
from importlib.util import find_spec
from urllib.parse import urlsplit

_url = urlsplit(os.environ["DATABASE_URL"])
if _url.scheme not in ("postgres", "sqlite") and not find_spec("MySQLdb"):
    import pymysql

    pymysql.install_as_MySQLdb()

_engine = {"postgres": "postgresql", "sqlite": "sqlite3"}.get(_url.scheme, "mysql")
DATABASES = {
    "default": {
        "ENGINE": f"django.db.backends.{_engine}",
        "NAME": _url.path[1:],
        "HOST": _url.hostname,
        "PORT": _url.port,
        "USER": _url.username,
        "CONN_MAX_AGE": 600,
    }
    | json.loads(os.environ.get("DATABASE", "{}"))
}
DATABASES["other"] = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
if "OTHER" in os.environ:
    DATABASES["other"] = DATABASES["default"] | json.loads(os.environ["OTHER"])
INSTALLED_APPS = ["shop"] if find_spec("django.tasks") else ["shop", "django_tasks"]
if "NO_APP" not in os.environ:
    INSTALLED_APPS += ["conclave.django"]
ROOT_URLCONF = "shop.urls"
TIME_ZONE = "Europe/Berlin"
USE_TZ = "NAIVE" not in os.environ
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "INFO"},
}
_options = {
    "IMPORTS": ["shop.listed"],
    "PER_TASK": {
        "shop.tasks.flaky": {"max_attempts": 3, "backoff": 0.001},
        "shop.tasks.unstorable": {"max_attempts": 3, "backoff": 0.001},
        "shop.tasks.overflow": {"max_attempts": 2, "backoff": 0.001},
        "shop.tasks.limited": {"job_timeout": 0.2},
        "shop.tasks.overrun": {"job_timeout": 1, "max_attempts": 2, "backoff": 0.3},
    },
}
TASKS = {
    "default": {
        "BACKEND": "conclave.django.Backend",
        "QUEUES": json.loads(os.environ.get("QUEUES", '["default", "mail"]')),
        "OPTIONS": _options | json.loads(os.environ.get("OPTIONS", "{}")),
    }
}
TASKS["default"] |= json.loads(os.environ.get("ENTRY", "{}"))
if "SECOND" in os.environ:
    TASKS["second"] = {"BACKEND": "conclave.django.Backend", "OPTIONS": json.loads(os.environ["SECOND"])}
