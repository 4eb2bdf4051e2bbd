"""Carries one attempt of a request to one node. It never retries, and never chooses the node.

`link` selects the connection: a `pipeline` that many requests share, or `plain` HTTP. Both use the
Connect protocol in `connect`, over the connections in `http`.
"""
