"""APScheduler in several processes, of which only the elected one runs jobs."""

import os

from apscheduler.schedulers.background import BackgroundScheduler

import conclave

client = conclave.Client(exit_on_loss=True)  # a running job cannot be interrupted


def report(term: conclave.Term) -> None:
    client.put("report/author", str(os.getpid()), guard=term)  # rejected if another process leads by now
    print("wrote the report", flush=True)


def lead(term: conclave.Term) -> None:
    scheduler = BackgroundScheduler()
    scheduler.add_job(report, "interval", seconds=1, args=[term])
    scheduler.start()
    try:
        term.lost.wait()
    finally:
        scheduler.shutdown()  # waits for the jobs that are running


if __name__ == "__main__":
    with client:
        client.election("scheduler").run(lead, stop=conclave.Stop.on_signals())
