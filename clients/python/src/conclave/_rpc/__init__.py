"""A request across its attempts: retries, failover, logins and request IDs.

`call` sends a unary request, and `stream` resumes a stream. `core` has the state that all parts of a client
share.
"""
