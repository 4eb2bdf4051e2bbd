"""The Django application."""

from django.apps import AppConfig

from ._transactions import track_requests


class ConclaveConfig(AppConfig):
    name = "conclave.django"
    label = "conclave"

    def ready(self) -> None:
        track_requests()
