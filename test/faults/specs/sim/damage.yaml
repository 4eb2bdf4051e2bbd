fault: F19
nodes: 3
seed: 1
duration: 90s
every: 200ms
profile: production
workloads: [registers, watches, mutexes]
rate: 0.01
sim: {}
flags: [--snapshot-count, "100"]
why: files of every kind are damaged, and the replicas are rebuilt
