"""The validated settings of a client and of its sessions.

`config` reads the arguments and the environment, `tls` the certificates, and `lifetime` has the TTL and the
grace period. `isolation` restricts the endpoints while a test has a sandbox.
"""
