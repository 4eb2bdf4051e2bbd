"""The implementation of `conclave.sql`: the fence and the outbox.

`token` records and checks a fencing token with the SQL in `statements`. `adapters` selects the code for the
application's driver or ORM, and imports that code only when it is needed.
"""
