fault: F01,F03,F05,F06,F07
nodes: 5
seed: 1
duration: 60s
moves: 500
workloads: [registers, watches, mutexes]
rate: 0.02
sim: {}
flags: [--data-shards, "4"]
why: replicas move during kills, pauses, restarts and partitions
