"""A Celery task that runs once at a time across all workers.

CELERY_BROKER_URL=redis://10.0.0.9 celery --app celery_app worker
"""

from celery import Celery

import conclave

app = Celery("invoices")
client = conclave.Client()  # the processes of the pool inherit it


@app.task(soft_time_limit=60, autoretry_for=(conclave.WaitTimeout, conclave.Unavailable), retry_backoff=True)
def issue_invoice() -> None:
    with client.lock("invoices", timeout=30) as hold:
        last = client.get("invoices/last")
        client.put("invoices/last", str(int(last.text) + 1 if last else 1), guard=hold)
