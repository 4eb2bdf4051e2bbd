"""The default settings of both backends. Connections are persistent, which favors django-tasks-db."""

import os
from urllib.parse import urlsplit

_endpoint = os.environ["ENDPOINT"]
INSTALLED_APPS = ["django_tasks", "django_site"]
USE_TZ = True
if os.environ["SYSTEM"] == "conclave":
    INSTALLED_APPS += ["conclave.django"]
    DATABASES: dict[str, dict[str, object]] = {
        "default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
    }
    TASKS: dict[str, dict[str, object]] = {
        "default": {
            "BACKEND": "conclave.django.Backend",
            "OPTIONS": {"CLIENT": {"endpoints": _endpoint.split(",")}},
        }
    }
else:
    INSTALLED_APPS += ["django_tasks_db"]
    DATABASES = {
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "HOST": urlsplit(_endpoint).hostname,
            "PORT": urlsplit(_endpoint).port,
            "USER": "postgres",
            "NAME": "postgres",
            "CONN_MAX_AGE": None,
        }
    }
    TASKS = {"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}}
