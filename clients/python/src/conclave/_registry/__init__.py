"""Service registration and discovery.

`registration` keeps an instance registered, and `health` checks it. `discovery` lists and watches the
instances of a service, and `balancer` chooses one from its `pool` for each request.
"""
