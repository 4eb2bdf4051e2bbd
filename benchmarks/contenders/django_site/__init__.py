"""Measures a backend for Django's tasks: `python -m django_site MEASURE SYSTEM ENDPOINT DATABASE`."""
