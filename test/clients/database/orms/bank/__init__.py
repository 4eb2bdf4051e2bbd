"""The application of the tests with Django. Importing it configures Django."""

import os
from urllib.parse import urlsplit

import django
from django.conf import settings

url = urlsplit(os.environ["DATABASE_URL"])
if url.scheme == "mysql":
    __import__("pymysql").install_as_MySQLdb()
database = {
    "ENGINE": "django.db.backends." + url.scheme.replace("postgres", "postgresql"),
    "HOST": url.hostname,
    "PORT": url.port,
    "USER": url.username,
    "NAME": url.path[1:],
}
settings.configure(DATABASES={"default": database, "other": dict(database)}, INSTALLED_APPS=["bank"])
django.setup()
