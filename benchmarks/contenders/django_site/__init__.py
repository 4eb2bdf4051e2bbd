"""A Django project that measures a backend for tasks: `python -m django_site MEASURE SYSTEM ENDPOINT`."""
