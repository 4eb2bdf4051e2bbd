"""Registers one instance for all workers of gunicorn, and drains it before they stop.

ADDRESS=10.0.0.7:8000 gunicorn --config gunicorn_conf.py --workers 4 django_app
"""

import os
from typing import Any

import conclave

bind = os.environ["ADDRESS"]


def when_ready(server: Any) -> None:
    client = server.conclave = conclave.Client(identity="gunicorn")  # a reload resets this file's variables
    web = client.register(
        "web", bind, id=bind, background=True, check=f"http://{bind}/healthz", check_every=2
    )
    web.drain_on_signals()


def on_exit(server: Any) -> None:
    server.conclave.close()
