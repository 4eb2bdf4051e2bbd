runs: 8
passed: 8
hours: 0.2
faults: [F01, F02, F03, F04, F05, F06, F07, F08, F09, F10, F11, F12, F13, F14, F15, F16, F17, F18, F19, F20, F21, F22, F23, F24, F25, F26, F27, F28, F29, F30, F31, F32]
kills_of_one: 6
kills_of_all: 6
power_losses_of_one: 3
power_losses_of_all: 4
outage:
    times: 0
    p50: 0
    p99: 0
    max: 0
control:
    lost: 137
    updates: 8564
    guarded_lost: 0
    guarded_updates: 8439
rows:
    - fault: F01,F02,F06,F15
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 11
      recovery: 223ms
      commits: [d3ee1bf54e]
      again: go run ./test/faults run --fault F01,F02,F06,F15 --seed 52 --nodes 5 --duration 1m0s --moves 10
      operations: {breaks: 499, compactions: 979, counters: 1619, elections: 2984, guarded: 2277, leases: 3232, lists: 1867, locks: 2125, meetings: 736, mutexes: 1397, namespaces: 4228, numbers: 1096, partitions: 1234, permissions: 51, queues: 2987, rates: 823, registers: 6635, registry: 2300, schedules: 406, shutdowns: 39, watches: 48853}
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 151ms
      commits: [b3ca33c12a]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 296, compactions: 429, counters: 740, elections: 1883, guarded: 1121, leases: 2076, lists: 872, locks: 1126, meetings: 352, mutexes: 925, namespaces: 1701, numbers: 519, partitions: 682, permissions: 19, queues: 1287, rates: 361, registers: 2941, registry: 900, schedules: 176, shutdowns: 23, watches: 15205}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 4
      recovery: 91ms
      commits: [b3ca33c12a]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 386, compactions: 740, counters: 1154, elections: 2438, guarded: 1741, leases: 1992, lists: 1462, locks: 1563, meetings: 349, mutexes: 1296, namespaces: 2295, numbers: 780, partitions: 898, permissions: 28, queues: 1991, rates: 560, registers: 4787, registry: 1224, schedules: 222, shutdowns: 26, watches: 27828}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 5
      recovery: 45ms
      commits: [b3ca33c12a]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 310, compactions: 400, counters: 671, elections: 1452, guarded: 862, leases: 2525, lists: 814, locks: 1305, meetings: 320, mutexes: 633, namespaces: 1928, numbers: 475, partitions: 821, permissions: 22, queues: 1280, rates: 334, registers: 2667, registry: 961, schedules: 175, shutdowns: 25, watches: 17784}
    - fault: all
      profile: production
      workloads: 21
      runs: 2
      passed: 2
      injections: 90
      recovery: 226ms
      commits: [b3ca33c12a, d3ee1bf54e]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 6227, compactions: 16059, counters: 26988, elections: 35325, guarded: 22120, leases: 25848, lists: 28961, locks: 23364, meetings: 9634, mutexes: 16936, namespaces: 33437, numbers: 14967, partitions: 15976, permissions: 457, queues: 49231, rates: 12707, registers: 119981, registry: 23106, schedules: 3687, shutdowns: 460, watches: 607651}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 161ms
      commits: [b3ca33c12a]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 665, compactions: 1444, counters: 2608, elections: 4096, guarded: 2705, leases: 3334, lists: 2743, locks: 2988, meetings: 1185, mutexes: 2178, namespaces: 4053, numbers: 1527, partitions: 1878, permissions: 54, queues: 5123, rates: 1273, registers: 10904, registry: 2495, schedules: 359, shutdowns: 48, watches: 60613}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 547ms
      commits: [b3ca33c12a]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 697, compactions: 1577, counters: 2636, elections: 4015, guarded: 3057, leases: 4122, lists: 3103, locks: 3030, meetings: 888, mutexes: 2118, namespaces: 3746, numbers: 1497, partitions: 1725, permissions: 51, queues: 4395, rates: 1188, registers: 10718, registry: 2189, schedules: 392, shutdowns: 49, watches: 66949}
