"""What a session holds, and the application's code that runs under it.

`grants` records each hold, term and claim, and its loss. `owned` is the base of the objects that the
application gets. `running` supervises a block, and signals it after a loss.
"""
