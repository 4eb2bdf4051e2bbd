"""A Django project in one file, whose view takes a lock. See gunicorn_conf.py."""

import os

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path

import conclave

ADDRESS = os.environ["ADDRESS"]

# Balancers may send the service's name as the host.
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["web", ADDRESS.rpartition(":")[0]])

client = conclave.Client()  # one for the process, also before a fork


def health(_: HttpRequest) -> HttpResponse:
    return HttpResponse("ok")


def send_invoice(_: HttpRequest, number: int) -> HttpResponse:
    with client.lock(f"invoice/{number}", timeout=10) as hold:
        client.put(f"invoice/{number}/state", "sent", guard=hold)
    return HttpResponse(ADDRESS)


urlpatterns = [path("healthz", health), path("invoices/<int:number>", send_invoice)]
application = get_wsgi_application()
