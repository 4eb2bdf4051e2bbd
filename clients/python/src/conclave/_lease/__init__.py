"""Sessions: how they stay alive, and how they acquire and release grants.

`lease` is one session, `keeper` renews it, and `presence` lets the server notice a disconnect. `pool` shares
sessions. `waits` requests a grant, and `tenure` keeps it until its release.
"""
