"""Keys: reads, guarded writes and watches in `kv`, and the live copy of a prefix in `view`."""
