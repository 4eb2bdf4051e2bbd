"""Job queues and schedules. `queue` and `schedule` have the objects that the application gets.

A producer builds a job in `enqueue`, sends it in `produce`, and waits for its end in `follow`. The loop in
`worker` claims jobs for its `slots`, and `job` runs the handler and reports the outcome.
"""
