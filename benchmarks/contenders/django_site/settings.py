"""The default settings of both backends, on PostgreSQL with persistent connections."""

import os
from urllib.parse import urlsplit

_database = urlsplit(os.environ["DATABASE"])
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": _database.hostname,
        "PORT": _database.port,
        "USER": "postgres",
        "NAME": "postgres",
        "CONN_MAX_AGE": None,
    }
}
INSTALLED_APPS = ["django_tasks", "django_site"]
USE_TZ = True
if os.environ["SYSTEM"] == "conclave":
    INSTALLED_APPS += ["conclave.django"]
    TASKS: dict[str, dict[str, object]] = {
        "default": {
            "BACKEND": "conclave.django.Backend",
            "OPTIONS": {"CLIENT": {"endpoints": os.environ["ENDPOINT"].split(",")}},
        }
    }
else:
    INSTALLED_APPS += ["django_tasks_db"]
    TASKS = {"default": {"BACKEND": "django_tasks_db.DatabaseBackend"}}
