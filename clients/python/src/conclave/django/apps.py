"""The Django application."""

from django.apps import AppConfig


class ConclaveConfig(AppConfig):
    name = "conclave.django"
    label = "conclave"
