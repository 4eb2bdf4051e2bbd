"""A Celery task that runs once at a time across all workers.

CELERY_BROKER_URL=redis://10.0.0.9 celery --app celery_app worker
"""

from celery import Celery, Task

import conclave

app = Celery("invoices")
client = conclave.Client()  # the processes of the pool inherit it


@app.task(bind=True, soft_time_limit=60)
def issue_invoice(task: Task) -> None:
    try:
        with client.lock("invoices", timeout=30) as hold:
            last = client.get("invoices/last")
            client.put("invoices/last", str(int(last.text) + 1 if last else 1), guard=hold)
    except (conclave.WaitTimeout, conclave.Unavailable) as error:
        if error.ran:  # a retry would repeat what the block has done
            raise
        raise task.retry(exc=error, countdown=2**task.request.retries) from error
