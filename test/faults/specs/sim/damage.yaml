fault: F19,F38
nodes: 3
seed: 1
duration: 150s
every: 200ms
profile: production
workloads: [registers, watches, mutexes]
rate: 0.01
sim: {}
flags: [--snapshot-count, "100"]
why: files of every kind are damaged, also on a majority of the nodes, and the replicas are rebuilt
