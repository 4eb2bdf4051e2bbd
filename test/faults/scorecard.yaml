runs: 18
passed: 18
hours: 0.3
faults: [F01, F02, F03, F04, F05, F06, F07, F08, F09, F10, F11, F12, F13, F14, F15, F16, F17, F18, F19, F20, F21, F22, F23, F24, F25, F26, F27, F28, F29, F30, F31, F32]
kills_of_one: 3
kills_of_all: 3
power_losses_of_one: 3
power_losses_of_all: 3
control:
    lost: 141
    updates: 9958
    guarded_lost: 0
    guarded_updates: 9827
rows:
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 42ms
      commits: [59dba78597]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 333, compactions: 423, counters: 749, elections: 1863, guarded: 1061, leases: 2201, lists: 872, locks: 1207, meetings: 276, mutexes: 874, namespaces: 1743, numbers: 523, partitions: 712, permissions: 20, queues: 1261, rates: 364, registers: 2929, registry: 969, schedules: 183, shutdowns: 23, watches: 15032}
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 2
      recovery: 315ms
      commits: [a3679c057c]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 127, compactions: 139, counters: 258, elections: 876, guarded: 416, leases: 1351, lists: 305, locks: 481, meetings: 96, mutexes: 390, namespaces: 753, numbers: 195, partitions: 297, permissions: 15, queues: 439, rates: 100, registers: 1040, registry: 588, schedules: 133, shutdowns: 12, watches: 7932}
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 29ms
      commits: [badcf169a9]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 303, compactions: 633, counters: 1182, elections: 2304, guarded: 1618, leases: 2976, lists: 1362, locks: 1552, meetings: 507, mutexes: 1117, namespaces: 1913, numbers: 740, partitions: 880, permissions: 24, queues: 2020, rates: 543, registers: 4386, registry: 1083, schedules: 157, shutdowns: 22, watches: 19605}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 107ms
      commits: [59dba78597]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 332, compactions: 523, counters: 900, elections: 1858, guarded: 1327, leases: 2419, lists: 1053, locks: 1211, meetings: 490, mutexes: 864, namespaces: 1934, numbers: 646, partitions: 935, permissions: 20, queues: 1753, rates: 476, registers: 3615, registry: 1044, schedules: 178, shutdowns: 18, watches: 20345}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 2
      recovery: 101ms
      commits: [a3679c057c]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 119, compactions: 203, counters: 330, elections: 911, guarded: 576, leases: 1837, lists: 406, locks: 488, meetings: 113, mutexes: 457, namespaces: 805, numbers: 230, partitions: 276, permissions: 12, queues: 504, rates: 146, registers: 1432, registry: 600, schedules: 136, shutdowns: 12, watches: 6571}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 4
      recovery: 66ms
      commits: [badcf169a9]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 409, compactions: 989, counters: 1585, elections: 2759, guarded: 2078, leases: 3740, lists: 1896, locks: 1800, meetings: 579, mutexes: 1453, namespaces: 2485, numbers: 787, partitions: 1013, permissions: 29, queues: 2522, rates: 629, registers: 6862, registry: 1237, schedules: 212, shutdowns: 29, watches: 33906}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 5
      recovery: 85ms
      commits: [59dba78597]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 306, compactions: 463, counters: 801, elections: 1622, guarded: 1289, leases: 1572, lists: 1020, locks: 1196, meetings: 253, mutexes: 739, namespaces: 1984, numbers: 479, partitions: 758, permissions: 19, queues: 1311, rates: 351, registers: 3108, registry: 878, schedules: 176, shutdowns: 26, watches: 16389}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 336ms
      commits: [a3679c057c]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 135, compactions: 132, counters: 253, elections: 790, guarded: 419, leases: 1859, lists: 295, locks: 460, meetings: 54, mutexes: 367, namespaces: 861, numbers: 180, partitions: 330, permissions: 11, queues: 400, rates: 95, registers: 932, registry: 509, schedules: 130, shutdowns: 12, watches: 5906}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 6
      recovery: 34ms
      commits: [badcf169a9]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 314, compactions: 878, counters: 1513, elections: 1908, guarded: 1447, leases: 2779, lists: 1810, locks: 1121, meetings: 364, mutexes: 787, namespaces: 2242, numbers: 659, partitions: 819, permissions: 22, queues: 2359, rates: 591, registers: 6269, registry: 1060, schedules: 160, shutdowns: 25, watches: 26936}
    - fault: all
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 33
      recovery: 620ms
      commits: [59dba78597]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 1794, compactions: 4227, counters: 7086, elections: 9439, guarded: 5805, leases: 7706, lists: 7387, locks: 6187, meetings: 2413, mutexes: 4689, namespaces: 8844, numbers: 4140, partitions: 4087, permissions: 133, queues: 12776, rates: 3404, registers: 30865, registry: 6398, schedules: 1028, shutdowns: 129, watches: 135158}
    - fault: all
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 33
      recovery: 730ms
      commits: [a3679c057c]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 990, compactions: 2183, counters: 3154, elections: 5723, guarded: 3388, leases: 5113, lists: 3564, locks: 3329, meetings: 810, mutexes: 2798, namespaces: 4053, numbers: 2053, partitions: 1736, permissions: 107, queues: 5208, rates: 1400, registers: 13169, registry: 4741, schedules: 1040, shutdowns: 95, watches: 67241}
    - fault: all
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 33
      recovery: 1.285s
      commits: [badcf169a9]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 1811, compactions: 4151, counters: 6747, elections: 9343, guarded: 4975, leases: 7915, lists: 6996, locks: 5880, meetings: 2441, mutexes: 4243, namespaces: 8528, numbers: 3930, partitions: 4122, permissions: 123, queues: 12247, rates: 3218, registers: 29418, registry: 6356, schedules: 1034, shutdowns: 129, watches: 142201}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 201ms
      commits: [59dba78597]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 693, compactions: 1373, counters: 2378, elections: 3907, guarded: 2723, leases: 3603, lists: 2482, locks: 2726, meetings: 1133, mutexes: 2250, namespaces: 4172, numbers: 1439, partitions: 1930, permissions: 56, queues: 4499, rates: 1227, registers: 9749, registry: 2501, schedules: 388, shutdowns: 49, watches: 43299}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 722ms
      commits: [a3679c057c]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 386, compactions: 714, counters: 1190, elections: 2480, guarded: 1396, leases: 2630, lists: 1310, locks: 1469, meetings: 470, mutexes: 1056, namespaces: 1743, numbers: 899, partitions: 868, permissions: 48, queues: 2189, rates: 588, registers: 4697, registry: 2146, schedules: 439, shutdowns: 38, watches: 27397}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 243ms
      commits: [badcf169a9]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 662, compactions: 1016, counters: 1662, elections: 3342, guarded: 1984, leases: 3138, lists: 1816, locks: 2324, meetings: 874, mutexes: 1509, namespaces: 2959, numbers: 1170, partitions: 1301, permissions: 55, queues: 3052, rates: 859, registers: 6861, registry: 2226, schedules: 375, shutdowns: 50, watches: 37229}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 89ms
      commits: [59dba78597]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 735, compactions: 1461, counters: 2539, elections: 4021, guarded: 3059, leases: 3887, lists: 2958, locks: 3389, meetings: 1174, mutexes: 2343, namespaces: 4003, numbers: 1631, partitions: 2099, permissions: 49, queues: 4839, rates: 1305, registers: 10526, registry: 2395, schedules: 395, shutdowns: 50, watches: 57968}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 363ms
      commits: [a3679c057c]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 542, compactions: 1034, counters: 1324, elections: 3240, guarded: 2014, leases: 3393, lists: 1592, locks: 1975, meetings: 508, mutexes: 1766, namespaces: 2445, numbers: 1008, partitions: 1193, permissions: 59, queues: 2472, rates: 648, registers: 5261, registry: 2663, schedules: 515, shutdowns: 49, watches: 34368}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 113ms
      commits: [badcf169a9]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 788, compactions: 1255, counters: 2065, elections: 3708, guarded: 2887, leases: 3983, lists: 2514, locks: 3006, meetings: 928, mutexes: 1871, namespaces: 3928, numbers: 1470, partitions: 1725, permissions: 51, queues: 3979, rates: 1108, registers: 8390, registry: 2475, schedules: 429, shutdowns: 57, watches: 47683}
hunts:
    - commit: a30df840ea
      first_seed: 1
      duration: 30s
      runs: 40
      failed:
        - seed: 1
          finding: 'complaint: some node: A1: a campaign without a permission: want the error "permission denied", got: campaign for election "x": a request for "x" could not be undone: user "denial-45" may not write mut'
          cause: The harness did not expect that the SDK gives up a session when a request with an unknown outcome is denied.
          fix: e6fdf182
        - seed: 9
          finding: 'complaint: F43: in the drill tenants, the manual: its roles: got [app@default], want [app] (tenants.go:114, tenants.go:22, drill.go:89)'
          cause: A failover during an import of etcd's users left a role without its permissions.
          fix: 5dc62f34
        - seed: 33
          finding: 'complaint: F43: in the drill tenants, the manual: its roles: got [app@default], want [app] (tenants.go:114, tenants.go:22, drill.go:89)'
          cause: A failover during an import of etcd's users left a role without its permissions.
          fix: 5dc62f34
      repeated: 2
      simulated: 37m24.136s
      cpu: 15m11.632s
      wall: 20m8s
      by_fault: {F01: 20, F02: 23, F03: 24, F04: 9, F05: 16, F06: 23, F07: 6, F08: 8, F09: 6, F10: 7, F11: 8, F12: 4, F13: 4, F14: 9, F15: 15, F16: 7, F17: 4, F18: 7, F19: 8, F20: 3, F21: 6, F22: 18, F28: 35, F29: 6, F31: 4, F32: 4, F33: 6, F34: 5, F35: 6, F36: 4, F37: 5, F38: 4, F39: 3, F40: 4, F41: 3, F42: 3, F43: 3, F44: 4}
      moves: 830
      operations: 481075
      waits: {drain: 22.914s, health: 337ms, moves: 501ms, restart: 5.811s}
      coverage: {cluster: 81.8, recipes: 89, rights: 83, sdk: 84.4, statemachine: 86.7, total: 84.7}
    - commit: dadb0ab200
      first_seed: 1
      duration: 30s
      runs: 27
      repeated: 0
      simulated: 26m23.655s
      cpu: 10m42.301s
      wall: 8m25s
      by_fault: {F01: 14, F02: 18, F03: 6, F04: 6, F05: 13, F06: 19, F07: 3, F08: 8, F09: 2, F10: 6, F11: 6, F12: 3, F13: 3, F14: 6, F15: 9, F16: 2, F17: 4, F18: 5, F19: 6, F20: 2, F21: 5, F22: 12, F28: 21, F29: 4, F31: 3, F32: 2, F33: 3, F34: 2, F35: 3, F36: 4, F37: 2, F38: 2, F39: 2, F40: 2, F41: 3, F42: 2, F43: 2, F44: 2}
      moves: 558
      operations: 372777
      drills: {clocks: {started: 2, completed: 2}, divergence: {started: 3, completed: 3}, drain: {started: 2, completed: 2}, etcd-maintenance: {started: 2, completed: 2}, etcd-members: {started: 2, completed: 2}, etcd-watches: {started: 2, completed: 2}, finalize: {started: 3, completed: 3}, force-cluster: {started: 2, completed: 2}, id-tokens: {started: 2, completed: 2}, large-delete: {started: 3, completed: 3}, outage: {started: 2, completed: 2}, repair: {started: 2, completed: 2}, rescue-shard: {started: 2, completed: 2}, restore-cluster: {started: 2, completed: 2}, save-stopped: {started: 2, completed: 2}, tenants: {started: 2, completed: 2}, tokens: {started: 2, completed: 2}}
      waits: {drain: 24.874s, health: 773ms, moves: 1ms, restart: 3.79s}
    - commit: 08eedc88ef
      first_seed: 1
      duration: 30s
      runs: 3
      repeated: 0
      simulated: 2m57.326s
      cpu: 37.323s
      wall: 5m18s
      by_fault: {F01: 3, F02: 2, F06: 2, F07: 2, F09: 1, F10: 2, F11: 2, F12: 1, F16: 2, F22: 2, F28: 1, F32: 1, F41: 1}
      moves: 9
      operations: 7804
      drills: {divergence: {started: 1, completed: 1}, finalize: {started: 1, completed: 1}, large-delete: {started: 1, completed: 1}}
      waits: {drain: 8.092s, health: 334ms, moves: 5ms, restart: 3.189s}
    - commit: "91755536e8"
      first_seed: 1
      duration: 30s
      runs: 50
      repeated: 0
      simulated: 2h59m50.002s
      idle: 2h10m0s
      cpu: 11m54.114s
      wall: 19m48s
      by_fault: {F01: 23, F02: 24, F03: 26, F04: 11, F05: 19, F06: 34, F07: 6, F08: 9, F09: 6, F10: 8, F11: 10, F12: 4, F13: 5, F14: 10, F15: 20, F16: 8, F17: 6, F18: 7, F19: 10, F20: 4, F21: 8, F22: 24, F28: 43, F29: 7, F31: 5, F32: 7, F33: 8, F34: 6, F35: 7, F36: 6, F37: 10, F38: 4, F39: 4, F40: 4, F41: 4, F42: 4, F43: 4, F44: 4}
      moves: 849
      operations: 587810
      drills: {clocks: {started: 4, completed: 4}, divergence: {started: 4, completed: 4}, drain: {started: 4, completed: 4}, etcd-maintenance: {started: 4, completed: 4}, etcd-members: {started: 4, completed: 4}, etcd-watches: {started: 4, completed: 4}, finalize: {started: 4, completed: 4}, force-cluster: {started: 4, completed: 4}, id-tokens: {started: 4, completed: 4}, large-delete: {started: 4, completed: 4}, old-schedule: {started: 4, completed: 4}, outage: {started: 4, completed: 4}, repair: {started: 4, completed: 4}, rescue-shard: {started: 4, completed: 4}, restore-cluster: {started: 4, completed: 4}, save-stopped: {started: 4, completed: 4}, tenants: {started: 4, completed: 4}, tokens: {started: 4, completed: 4}}
      waits: {drain: 24.872s, health: 646ms, moves: 180ms, restart: 3.802s}
    - commit: e3e324542a
      first_seed: 1001
      duration: 30s
      runs: 200
      failed:
        - seed: 1192
          finding: 'complaint: some node: A1: a nested put with its permission failed: commit a transaction: user "denial-147" may not write key "x"; ask an administrator for access (scenario_denial.go:127, scenario.go:9'
          cause: A partitioned node denied a write by its outdated copy of the permissions.
          fix: 0ba99553
      repeated: 10
      simulated: 8h45m19.987s
      idle: 5h40m0s
      cpu: 47m53.54s
      wall: 36m57s
      by_fault: {F01: 119, F02: 121, F03: 116, F04: 24, F05: 93, F06: 110, F07: 33, F08: 30, F09: 32, F10: 39, F11: 38, F12: 29, F13: 43, F14: 37, F15: 92, F16: 34, F17: 32, F18: 29, F19: 34, F20: 30, F21: 37, F22: 94, F28: 236, F29: 25, F31: 26, F32: 25, F33: 21, F34: 26, F35: 31, F36: 33, F37: 33, F38: 22, F39: 13, F40: 16, F41: 17, F42: 16, F43: 16, F44: 16}
      moves: 2829
      operations: 2321565
      drills: {clocks: {started: 16, completed: 16}, divergence: {started: 17, completed: 17}, drain: {started: 16, completed: 16}, etcd-maintenance: {started: 16, completed: 16}, etcd-members: {started: 16, completed: 16}, etcd-watches: {started: 16, completed: 16}, finalize: {started: 17, completed: 17}, force-cluster: {started: 13, completed: 13}, id-tokens: {started: 16, completed: 16}, large-delete: {started: 17, completed: 17}, old-schedule: {started: 16, completed: 16}, outage: {started: 16, completed: 16}, repair: {started: 16, completed: 16}, rescue-shard: {started: 16, completed: 16}, restore-cluster: {started: 13, completed: 13}, save-stopped: {started: 13, completed: 13}, tenants: {started: 16, completed: 16}, tokens: {started: 16, completed: 16}}
      waits: {drain: 26.994s, health: 474ms, moves: 2.08s, restart: 6.081s}
      coverage: {cluster: 83.6, recipes: 90.2, rights: 83.9, sdk: 85.2, statemachine: 88.3, total: 86.1}
    - commit: e3e324542a
      first_seed: 1201
      duration: 30s
      runs: 43
      repeated: 2
      simulated: 38m18.187s
      cpu: 7m59.334s
      wall: 6m17s
      by_fault: {F01: 30, F02: 25, F03: 18, F04: 7, F05: 12, F06: 31, F07: 3, F08: 8, F09: 10, F10: 7, F11: 7, F12: 2, F13: 10, F14: 7, F15: 32, F16: 10, F17: 11, F18: 6, F19: 13, F20: 9, F21: 4, F22: 21, F28: 38, F29: 7, F31: 5, F32: 4, F33: 10, F34: 2, F35: 7, F36: 7, F37: 5, F38: 5, F39: 4, F40: 5, F41: 3, F42: 3, F43: 3, F44: 2}
      moves: 660
      operations: 422424
      drills: {clocks: {started: 3, completed: 3}, divergence: {started: 3, completed: 3}, drain: {started: 5, completed: 5}, etcd-maintenance: {started: 2, completed: 2}, etcd-members: {started: 2, completed: 2}, etcd-watches: {started: 2, completed: 2}, finalize: {started: 3, completed: 3}, force-cluster: {started: 4, completed: 4}, id-tokens: {started: 3, completed: 3}, large-delete: {started: 3, completed: 3}, old-schedule: {started: 3, completed: 3}, outage: {started: 3, completed: 3}, repair: {started: 5, completed: 5}, rescue-shard: {started: 5, completed: 5}, restore-cluster: {started: 4, completed: 4}, save-stopped: {started: 4, completed: 4}, tenants: {started: 3, completed: 3}, tokens: {started: 3, completed: 3}}
      waits: {drain: 21.878s, health: 988ms, moves: 901ms, restart: 4.434s}
    - commit: 0ed4ab5cea
      first_seed: 2001
      duration: 30s
      runs: 201
      failed:
        - seed: 2146
          finding: 'disconnect: the session 8416031831438703 or its grant remained 628.695992ms after its client was killed, with a grace period of 72ms'
          cause: After a revocation, the report of a closed stream was rejected and sent again, which delayed a takeover.
          fix: 88e322f6
        - seed: 2191
          finding: 'disconnect: the session 8970033427314508 or its grant remained 1.48019409s after its client was killed, with a grace period of 942ms'
          cause: The leadership moved without a fault during a grace period, and the log clock lost the time since its last entry.
          fix: 6d0eebf4
        - seed: 2201
          finding: 'the simulator ended with signal: terminated:'
          cause: The run got SIGTERM when the hunt was stopped, so it has no result.
          fix: needs none
        - seed: 2200
          finding: 'the simulator ended with signal: terminated:'
          cause: The run got SIGTERM when the hunt was stopped, so it has no result.
          fix: needs none
      repeated: 9
      simulated: 7h31m45.128s
      idle: 4h30m0s
      cpu: 50m54.099s
      wall: 1h23m25s
      by_fault: {F01: 135, F02: 124, F03: 108, F04: 40, F05: 103, F06: 84, F07: 35, F08: 30, F09: 47, F10: 37, F11: 40, F12: 33, F13: 39, F14: 38, F15: 114, F16: 38, F17: 33, F18: 23, F19: 32, F20: 30, F21: 30, F22: 81, F28: 204, F29: 25, F31: 28, F32: 30, F33: 28, F34: 24, F35: 37, F36: 37, F37: 36, F38: 23, F39: 15, F40: 16, F41: 16, F42: 14, F43: 13, F44: 17}
      moves: 2310
      operations: 2433765
      drills: {clocks: {started: 14, completed: 14}, divergence: {started: 16, completed: 16}, drain: {started: 16, completed: 16}, etcd-maintenance: {started: 17, completed: 17}, etcd-members: {started: 17, completed: 17}, etcd-watches: {started: 17, completed: 17}, finalize: {started: 16, completed: 16}, force-cluster: {started: 15, completed: 15}, id-tokens: {started: 13, completed: 13}, large-delete: {started: 16, completed: 16}, old-schedule: {started: 14, completed: 14}, outage: {started: 14, completed: 14}, repair: {started: 16, completed: 16}, rescue-shard: {started: 16, completed: 16}, restore-cluster: {started: 15, completed: 15}, save-stopped: {started: 15, completed: 15}, tenants: {started: 13, completed: 13}, tokens: {started: 13, completed: 13}}
      waits: {drain: 25.7s, health: 657ms, moves: 400ms, restart: 4.329s}
    - commit: dd6607809c
      first_seed: 3001
      duration: 30s
      runs: 165
      repeated: 8
      simulated: 6h57m58.251s
      idle: 4h30m0s
      cpu: 40m53.399s
      wall: 32m4s
      by_fault: {F01: 99, F02: 99, F03: 111, F04: 24, F05: 107, F06: 78, F07: 26, F08: 30, F09: 25, F10: 35, F11: 38, F12: 33, F13: 35, F14: 27, F15: 108, F16: 31, F17: 26, F18: 28, F19: 22, F20: 25, F21: 26, F22: 73, F28: 140, F29: 21, F31: 19, F32: 22, F33: 28, F34: 22, F35: 31, F36: 27, F37: 33, F38: 18, F39: 12, F40: 13, F41: 14, F42: 13, F43: 13, F44: 12}
      moves: 2417
      operations: 1584443
      drills: {clocks: {started: 13, completed: 13}, divergence: {started: 14, completed: 14}, drain: {started: 13, completed: 13}, etcd-maintenance: {started: 12, completed: 12}, etcd-members: {started: 12, completed: 12}, etcd-watches: {started: 12, completed: 12}, finalize: {started: 14, completed: 14}, force-cluster: {started: 12, completed: 12}, id-tokens: {started: 13, completed: 13}, large-delete: {started: 14, completed: 14}, old-schedule: {started: 13, completed: 13}, outage: {started: 13, completed: 13}, repair: {started: 13, completed: 13}, rescue-shard: {started: 13, completed: 13}, restore-cluster: {started: 12, completed: 12}, save-stopped: {started: 12, completed: 12}, tenants: {started: 13, completed: 13}, tokens: {started: 13, completed: 13}}
      waits: {drain: 25.995s, health: 1.165s, moves: 1.78s, restart: 8.345s}
    - commit: c3b08196f6
      first_seed: 4001
      duration: 30s
      runs: 91
      repeated: 4
      simulated: 3h2m23.323s
      idle: 1h10m0s
      cpu: 20m0.695s
      wall: 11m7s
      by_fault: {F01: 39, F02: 46, F03: 58, F04: 12, F05: 62, F06: 57, F07: 11, F08: 19, F09: 21, F10: 15, F11: 14, F12: 24, F13: 15, F14: 17, F15: 56, F16: 15, F17: 14, F18: 16, F19: 12, F20: 17, F21: 13, F22: 55, F28: 93, F29: 14, F31: 5, F32: 10, F33: 15, F34: 13, F35: 18, F36: 13, F37: 8, F38: 9, F39: 7, F40: 8, F41: 7, F42: 7, F43: 7, F44: 8, F45: 7}
      moves: 1260
      operations: 1101428
      drills: {clocks: {started: 7, completed: 7}, divergence: {started: 7, completed: 7}, drain: {started: 8, completed: 8}, etcd-maintenance: {started: 8, completed: 8}, etcd-members: {started: 8, completed: 8}, etcd-watches: {started: 8, completed: 8}, finalize: {started: 7, completed: 7}, force-cluster: {started: 7, completed: 7}, full-node: {started: 7, completed: 7}, hung-node: {started: 7, completed: 7}, id-tokens: {started: 7, completed: 7}, large-delete: {started: 7, completed: 7}, old-schedule: {started: 7, completed: 7}, one-clock: {started: 7, completed: 7}, outage: {started: 7, completed: 7}, repair: {started: 8, completed: 8}, rescue-shard: {started: 8, completed: 8}, restore-cluster: {started: 7, completed: 7}, save-stopped: {started: 7, completed: 7}, slow-node: {started: 7, completed: 7}, standby: {started: 7, completed: 7}, tenants: {started: 7, completed: 7}, tokens: {started: 7, completed: 7}}
      waits: {drain: 25.711s, health: 551ms, moves: 3.12s, restart: 4.663s}
    - commit: 509e166837
      first_seed: 4101
      duration: 30s
      runs: 105
      failed:
        - seed: 4187
          finding: 'complaint: drain: took 39.634s after the faults, and the bound is 30s'
          cause: The harness made its final calls one after the other, which took too long with 40 ms between the nodes.
          fix: badcf169
      repeated: 4
      simulated: 4h20m42.99s
      idle: 2h10m0s
      cpu: 25m48.976s
      wall: 1h20m27s
      by_fault: {F01: 57, F02: 57, F03: 69, F04: 21, F05: 43, F06: 46, F07: 14, F08: 16, F09: 23, F10: 26, F11: 18, F12: 21, F13: 20, F14: 22, F15: 64, F16: 20, F17: 15, F18: 22, F19: 15, F20: 16, F21: 14, F22: 52, F28: 74, F29: 15, F31: 15, F32: 16, F33: 12, F34: 12, F35: 27, F36: 17, F37: 25, F38: 11, F39: 8, F40: 9, F41: 9, F42: 7, F43: 9, F44: 9, F45: 8}
      moves: 1794
      operations: 1189454
      drills: {clocks: {started: 7, completed: 7}, divergence: {started: 9, completed: 9}, drain: {started: 9, completed: 9}, etcd-maintenance: {started: 9, completed: 9}, etcd-members: {started: 9, completed: 9}, etcd-watches: {started: 9, completed: 9}, finalize: {started: 9, completed: 9}, force-cluster: {started: 8, completed: 8}, full-node: {started: 8, completed: 8}, hung-node: {started: 8, completed: 8}, id-tokens: {started: 9, completed: 9}, large-delete: {started: 9, completed: 9}, old-schedule: {started: 7, completed: 7}, one-clock: {started: 7, completed: 7}, outage: {started: 7, completed: 7}, repair: {started: 9, completed: 9}, rescue-shard: {started: 9, completed: 9}, restore-cluster: {started: 8, completed: 8}, save-stopped: {started: 8, completed: 8}, slow-node: {started: 8, completed: 8}, standby: {started: 8, completed: 8}, tenants: {started: 9, completed: 9}, tokens: {started: 9, completed: 9}}
      waits: {drain: 23.911s, health: 748ms, moves: 560ms, restart: 6.021s}
    - commit: badcf169a9
      first_seed: 4301
      duration: 30s
      runs: 151
      failed:
        - seed: 4359
          finding: 'complaint: some node: Q5: the duplicates: got [3], want [] (scenario_queue_walk.go:97, scenario_queue_walk.go:29, scenario.go:97) in queue-1978'
          cause: The harness's model lacked the rule that a kicked job gets its deduplication ID back.
          fix: f0106165
      repeated: 7
      simulated: 9h31m47.168s
      idle: 6h30m0s
      cpu: 35m3.951s
      wall: 46m14s
      by_fault: {F01: 80, F02: 79, F03: 66, F04: 32, F05: 85, F06: 74, F07: 21, F08: 19, F09: 24, F10: 30, F11: 28, F12: 24, F13: 27, F14: 19, F15: 76, F16: 26, F17: 23, F18: 27, F19: 27, F20: 27, F21: 20, F22: 79, F28: 150, F29: 19, F31: 21, F32: 16, F33: 25, F34: 16, F35: 19, F36: 26, F37: 25, F38: 16, F39: 13, F40: 12, F41: 11, F42: 11, F43: 12, F44: 12, F45: 12}
      moves: 2408
      operations: 1768732
      drills: {clocks: {started: 11, completed: 11}, divergence: {started: 11, completed: 11}, drain: {started: 12, completed: 12}, etcd-maintenance: {started: 12, completed: 12}, etcd-members: {started: 12, completed: 12}, etcd-watches: {started: 12, completed: 12}, finalize: {started: 11, completed: 11}, force-cluster: {started: 13, completed: 13}, full-node: {started: 12, completed: 12}, hung-node: {started: 12, completed: 12}, id-tokens: {started: 12, completed: 12}, large-delete: {started: 11, completed: 11}, old-schedule: {started: 11, completed: 11}, one-clock: {started: 11, completed: 11}, outage: {started: 11, completed: 11}, repair: {started: 12, completed: 12}, rescue-shard: {started: 12, completed: 12}, restore-cluster: {started: 13, completed: 13}, save-stopped: {started: 13, completed: 13}, slow-node: {started: 12, completed: 12}, standby: {started: 13, completed: 13}, tenants: {started: 12, completed: 12}, tokens: {started: 12, completed: 12}}
      waits: {drain: 10.255s, health: 1.569s, moves: 900ms, restart: 8.947s}
    - commit: 066139b4ab
      first_seed: 1
      duration: 30s
      runs: 20
      repeated: 1
      simulated: 30m13.723s
      cpu: 8m44.965s
      wall: 22m25s
      by_fault: {F01: 7, F02: 10, F03: 2, F04: 2, F05: 10, F06: 12, F07: 2, F08: 3, F09: 4, F10: 1, F11: 4, F13: 4, F14: 3, F15: 9, F16: 3, F17: 2, F18: 3, F19: 4, F20: 1, F21: 1, F22: 10, F28: 10, F29: 2, F31: 2, F32: 2, F33: 4, F34: 1, F35: 3, F36: 4, F37: 1, F38: 3, F39: 2, F40: 2, F41: 1, F42: 2, F43: 1, F44: 2, F45: 1}
      moves: 265
      operations: 344370
      drills: {aside-of-five: {started: 1, completed: 1}, aside-of-three: {started: 1, completed: 1}, clocks: {started: 2, completed: 2}, crowded-queues: {started: 1, completed: 1}, divergence: {started: 1, completed: 1}, drain: {started: 2, completed: 2}, etcd-maintenance: {started: 2, completed: 2}, etcd-members: {started: 2, completed: 2}, etcd-watches: {started: 2, completed: 2}, finalize: {started: 1, completed: 1}, force-cluster: {started: 2, completed: 2}, full-node: {started: 1, completed: 1}, full-node-and-placement: {started: 1, completed: 1}, full-node-returns: {started: 1, completed: 1}, hung-node: {started: 1, completed: 1}, id-tokens: {started: 1, completed: 1}, large-delete: {started: 1, completed: 1}, old-schedule: {started: 2, completed: 2}, one-clock: {started: 2, completed: 2}, outage: {started: 2, completed: 2}, repair: {started: 2, completed: 2}, rescue-shard: {started: 2, completed: 2}, restore-cluster: {started: 2, completed: 2}, save-stopped: {started: 2, completed: 2}, slow-node: {started: 1, completed: 1}, standby: {started: 2, completed: 2}, tenants: {started: 1, completed: 1}, tokens: {started: 1, completed: 1}}
      waits: {drain: 8.919s, health: 367ms, moves: 1ms, restart: 4.366s}
    - commit: 6d697cd249
      first_seed: 5000
      duration: 30s
      runs: 280
      failed:
        - seed: 5001
          finding: 'complaint: drain: took 1m11.953s after the faults, and the bound is 30s'
          cause: The harness drained its queues one job after the other, which took too long with 40 ms between the nodes.
          fix: a0f5ed04
        - seed: 5024
          finding: 'complaint: F45: in the drill aside-of-five, N1: the new replicas on a failed node: got 1, want 0 (aside.go:109, aside.go:110, aside.go:145)'
          cause: A node whose shards were idle did not notice that its disk hung, so it was given new replicas.
          fix: fde45cbe
        - seed: 5054
          finding: 'complaint: F45: in the drill aside-of-five, N1: the new replicas on a failed node: got 1, want 0 (aside.go:109, aside.go:110, aside.go:145)'
          cause: A node whose shards were idle did not notice that its disk hung, so it was given new replicas.
          fix: fde45cbe
        - seed: 5071
          finding: 'complaint: F45: in the drill slow-node, N1: the condition of n3 is "unconfirmed", want "slow_disk" (unwell.go:57, unwell.go:33, drill.go:90)'
          cause: The drill did not know the condition unconfirmed.
          fix: 95fba0df
        - seed: 5104
          finding: 'complaint: F45: in the drill aside-of-five, N1: the new replicas on a failed node: got 1, want 0 (aside.go:109, aside.go:110, aside.go:145)'
          cause: A node whose shards were idle did not notice that its disk hung, so it was given new replicas.
          fix: fde45cbe
        - seed: 5134
          finding: 'complaint: F45: in the drill slow-node, N1: the condition of n1 is "unconfirmed", want "slow_disk" (unwell.go:57, unwell.go:33, drill.go:90)'
          cause: The drill did not know the condition unconfirmed.
          fix: 95fba0df
        - seed: 5220
          finding: 'complaint: F45: in the drill aside-of-five, N1: the new replicas on a failed node: got 1, want 0 (aside.go:109, aside.go:110, aside.go:145)'
          cause: A node whose shards were idle did not notice that its disk hung, so it was given new replicas.
          fix: fde45cbe
        - seed: 5276
          finding: 'complaint: F45: in the drill aside-of-five, N1: the new replicas on a failed node: got 1, want 0 (aside.go:109, aside.go:110, aside.go:145)'
          cause: A node whose shards were idle did not notice that its disk hung, so it was given new replicas.
          fix: fde45cbe
      repeated: 14
      simulated: 17h48m57.427s
      idle: 11h0m0s
      cpu: 1h31m27.316s
      wall: 1h0m57s
      by_fault: {F01: 167, F02: 149, F03: 153, F04: 49, F05: 177, F06: 143, F07: 56, F08: 53, F09: 53, F10: 50, F11: 46, F12: 56, F13: 54, F14: 54, F15: 165, F16: 42, F17: 48, F18: 48, F19: 36, F20: 45, F21: 45, F22: 108, F28: 305, F29: 39, F31: 38, F32: 31, F33: 49, F34: 34, F35: 53, F36: 48, F37: 48, F38: 28, F39: 22, F40: 22, F41: 19, F42: 21, F43: 20, F44: 21, F45: 22}
      moves: 3412
      operations: 3099097
      drills: {aside-of-five: {started: 22, completed: 16}, aside-of-three: {started: 22, completed: 22}, clocks: {started: 21, completed: 21}, crowded-queues: {started: 22, completed: 22}, divergence: {started: 19, completed: 19}, drain: {started: 22, completed: 22}, etcd-maintenance: {started: 21, completed: 21}, etcd-members: {started: 21, completed: 21}, etcd-watches: {started: 21, completed: 21}, finalize: {started: 19, completed: 19}, force-cluster: {started: 22, completed: 22}, full-node: {started: 22, completed: 22}, full-node-and-placement: {started: 22, completed: 22}, full-node-returns: {started: 22, completed: 22}, hung-node: {started: 22, completed: 22}, id-tokens: {started: 20, completed: 20}, large-delete: {started: 19, completed: 19}, old-schedule: {started: 21, completed: 21}, one-clock: {started: 21, completed: 21}, outage: {started: 21, completed: 21}, repair: {started: 22, completed: 22}, rescue-shard: {started: 22, completed: 22}, restore-cluster: {started: 22, completed: 22}, save-stopped: {started: 22, completed: 22}, slow-node: {started: 22, completed: 20}, standby: {started: 22, completed: 22}, tenants: {started: 20, completed: 20}, tokens: {started: 20, completed: 20}}
      waits: {drain: 20.068s, health: 1.365s, moves: 1.501s, restart: 4.575s}
    - commit: cfefd88bf7
      first_seed: 6000
      duration: 30s
      runs: 245
      failed:
        - seed: 6016
          finding: F05 did no harm in 1 turns
          cause: The harness gave up on its only transfer of leadership just before it completed, and so counted no injection.
          fix: 0c7ea08b
        - seed: 6169
          finding: 'complaint: F40: in the drill drain, n1: its replica of shard 6 is at 0, another one was at 6 (placement.go:60) (ledger.go:42, placement.go:48, drill.go:90)'
          cause: The harness waited for the replicas of a shard that the drill had just dropped.
          fix: 6815da92
      repeated: 13
      simulated: 13h59m17.495s
      idle: 7h50m0s
      cpu: 1h44m35.139s
      wall: 1h0m27s
      by_fault: {F01: 129, F02: 103, F03: 149, F04: 40, F05: 127, F06: 138, F07: 38, F08: 37, F09: 40, F10: 43, F11: 38, F12: 39, F13: 50, F14: 45, F15: 119, F16: 41, F17: 37, F18: 40, F19: 39, F20: 41, F21: 38, F22: 110, F28: 243, F29: 33, F31: 35, F32: 30, F33: 38, F34: 29, F35: 42, F36: 41, F37: 40, F38: 20, F39: 19, F40: 18, F41: 20, F42: 19, F43: 19, F44: 18, F45: 18}
      moves: 2848
      operations: 2815252
      drills: {aside-of-five: {started: 18, completed: 18}, aside-of-three: {started: 18, completed: 18}, clocks: {started: 19, completed: 19}, crowded-queues: {started: 18, completed: 18}, divergence: {started: 20, completed: 20}, drain: {started: 18, completed: 17}, etcd-maintenance: {started: 18, completed: 18}, etcd-members: {started: 18, completed: 18}, etcd-watches: {started: 18, completed: 18}, finalize: {started: 20, completed: 20}, force-cluster: {started: 19, completed: 19}, full-node: {started: 18, completed: 18}, full-node-and-placement: {started: 18, completed: 18}, full-node-returns: {started: 18, completed: 18}, hung-node: {started: 18, completed: 18}, id-tokens: {started: 19, completed: 19}, large-delete: {started: 20, completed: 20}, old-schedule: {started: 19, completed: 19}, one-clock: {started: 19, completed: 19}, outage: {started: 19, completed: 19}, repair: {started: 18, completed: 18}, rescue-shard: {started: 18, completed: 18}, restore-cluster: {started: 19, completed: 19}, save-stopped: {started: 19, completed: 19}, slow-node: {started: 18, completed: 18}, standby: {started: 19, completed: 19}, tenants: {started: 19, completed: 19}, tokens: {started: 19, completed: 19}}
      waits: {drain: 17.722s, health: 1.432s, moves: 2.101s, restart: 4.578s}
planted:
    - tag: mutant_01
      name: a write is acknowledged before the log is synced
      fault: F05,F14,F15,F19
      simulated: true
      commit: "91755536e8"
      expected: all
      took: 1m24s
      seed: 8
      runs: 1
      by: [harness, queues, the run itself]
      proof: 'injection 0: n1 has no process; it logged last: ["{\"level\":\"fatal\",\"node\":\"n1\",\"engine\":\"logdb\",\"time\":\"2026-01-01T00:00:02.048606994Z\",\"message\":\"the Raft log cannot be written: bad file descriptor; exiting\"}"]'
    - tag: mutant_02
      name: the applied index is committed separately
      fault: F01,F02,F06,F39,F43
      simulated: true
      commit: "91755536e8"
      expected: Registers, Queues, all via etcd
      took: 3m20s
      seed: 18
      runs: 7
      by: [harness, registers, watches, compactions]
      proof: 'complaint: log of n2: {"level":"error","node":"n2","shard":2,"reason":"its hash at entry 2114 differs from the majority''s","time":"2026-01-01T00:00:27.279226217Z","message":"the replica is damaged and has been quarantined"}'
    - tag: mutant_03
      name: a follower serves linearizable reads locally
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Registers, Lists
      took: 38s
      seed: 4
      runs: 1
      by: [harness, registers, leases, queues, compactions, locks, workers, timers, data-scenarios]
      proof: 'complaint: F35: in the copy of saved-bbca80e4, there are 3 keys and were 0'
    - tag: mutant_04
      name: a leader reads without confirming its quorum
      fault: F03,F07,F16,F38
      simulated: true
      commit: "91755536e8"
      expected: Registers, Lists
      took: 4m48s
      seed: 23
      runs: 2
      by: [registers, compactions]
      proof: 'linear: answered at revision 376, although 412 was known before it was called'
    - tag: mutant_05
      name: a mutex goes to a waiter whose session has ended
      fault: F05,F10,F11
      simulated: true
      commit: "91755536e8"
      expected: Mutexes, Guarded
      took: 5m39s
      seed: 26
      runs: 1
      by: [harness, guarded]
      proof: 'complaint: drain: took 37.511s after the faults, and the bound is 30s'
    - tag: mutant_06
      name: a deposed leader's proposals take effect
      fault: F01,F03,F14,F28,F40
      simulated: true
      commit: "91755536e8"
      expected: Registers, Counters via etcd; Leases
      took: 4m2s
      seed: 21
      runs: 1
      by: [leases]
      proof: 'lease: 1.707s are left of the lease 4479001867583227341, which has at least 2.370094189s'
    - tag: mutant_07
      name: leases expire by the wall clock
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Leases, Mutexes, Elections, Registry
      took: 38s
      seed: 4
      runs: 1
      by: [leases, queues, schedules, workers, timers, data-scenarios, the run itself]
      proof: |-
        the clients cannot finish: workload: queue/2 is not drained: claim jobs of "queue/2": context deadline exceeded
        workload: opening a session to drain queue/limited: open a session: context deadline exceeded
        workload: nobody looks after what is held: open a session: context deadline exceeded
        pause schedule "schedules/all": context deadline exceeded
        put "marker": context deadline exceeded
    - tag: mutant_08
      name: the log clock restarts with each leader
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Leases, Queues
      took: 38s
      seed: 4
      runs: 1
      by: [leases, workers, timers]
      proof: 'lease: the lease 3747876877383817 is there 1.894978853s after its time, outages not counted'
    - tag: mutant_09
      name: tokens are counted per mutex, and restart
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Mutexes, Guarded
      took: 23s
      seed: 2
      runs: 1
      by: [guarded, workers]
      proof: 'locks: no order of 51 calls of "guarded/1" (job 0) from 1.897005953s on explains them'
    - tag: mutant_10
      name: a resumed watch begins one revision too late
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Watches
      took: 38s
      seed: 4
      runs: 1
      by: [registers, watches, leases]
      proof: 'linear: the acknowledged write at 1700 is lost: the log has nothing there'
    - tag: mutant_100
      name: an expired claim keeps its lane's slot
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues]
      proof: 'complaint: some node: "queue/limited" cannot be had 20s after everybody left it: context deadline exceeded'
    - tag: mutant_101
      name: one closed presence stream disconnects a session
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 15s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'disconnect: the cluster ended the session 2181634414484186 before its client''s hold-until: the session expired because it was disconnected: the nodes saw both presence streams close'
    - tag: mutant_102
      name: the server waits for half of the grace period
      fault: F01,F02,F22,F38
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 0s
      seed: 7
      runs: 5
      by: [the search ended at a failure that was unrelated]
      proof: 'injection 2: shard 2, damaged: n4,n1,n3, down: ; /sim/n4/data/sm/2-4/db-1/000061.blob: flip at 517, 1 bytes; /sim/n1/data/sm/2-1/db-1/000057.sst: zero at 45056, 4096 bytes; /sim/n3/data/sm/2-3/db-1/000075.blob: flip at 257, 1 bytes: n1: it has a problem: shard 2 has no leader known to this node; a quorum of the nodes is needed; the replica of shard 2 on n3 has a damaged file and is quarantined; it cannot be rebuilt yet, because node n4 is rebuilt first; the replica of shard 2 on n4 has a damaged file and is quarantined; it is being rebuilt'
    - tag: mutant_103
      name: a node does not report the second presence stream
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 15s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'disconnect: the session 7331545706153302 or its grant remained 864.117357ms after its client was killed, with a grace period of 51ms'
    - tag: mutant_104
      name: the SDK keeps its hold-until after a disconnect
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 23s
      seed: 2
      runs: 2
      by: [workers]
      proof: 'disconnect: the cluster ended the session 3459496477595040 before its client''s hold-until: the session expired because it was disconnected: the server has ended it'
    - tag: mutant_105
      name: the SDK attaches both presence streams at one index
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 15s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'disconnect: the session 3384896006801531 or its grant remained 615.149128ms after its client was killed, with a grace period of 58ms'
    - tag: mutant_106
      name: a denied write is proposed
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Permissions
      took: 15s
      seed: 1
      runs: 1
      by: [workers, permissions]
      proof: 'complaint: some node: a waiter is not served after 15s in a healthy cluster: "line/shared-lock/vf" in workers-0; c91 is releasing; c102 is releasing'
    - tag: mutant_107
      name: expiry is three seconds late
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Leases, Timers
      took: 38s
      seed: 4
      runs: 1
      by: [leases, workers, timers, data-scenarios]
      proof: 'lease: the lease 6810863465065433441 is there 2.748501755s after its time, outages not counted'
    - tag: mutant_108
      name: the delay of a job is ignored
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues, Timers
      took: 38s
      seed: 4
      runs: 1
      by: [queues, timers]
      proof: 'complaint: some node: Q10: job 7 was claimed during its delay (scenario_queue_walk.go:108, scenario_queue_walk.go:29, scenario.go:97) in queue-393'
    - tag: mutant_109
      name: a lock-delay is half as long
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Timers
      took: 38s
      seed: 4
      runs: 1
      by: [timers]
      proof: 'timer: M9: the lock-delay after a break of 1.82s ended within 972.613603ms'
    - tag: mutant_11
      name: a slow watch loses changes in silence
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Watches; the harness
      took: 38s
      seed: 4
      runs: 1
      by: [watches]
      proof: 'complaint: some node: D4: a slow watch got 4122 events, which are not the 5146 that were written (scenario_watches.go:75, scenario.go:97) in slow-watch-2225'
    - tag: mutant_110
      name: negative priorities count as 0
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues]
      proof: 'complaint: some node: Q3: job 3 was claimed before job 5 (scenario_queue_walk.go:112, scenario_queue_walk.go:29, scenario.go:97) in queue-398'
    - tag: mutant_111
      name: a watch without an event resumes from the present
      fault: F02,F18,F36,F44
      simulated: true
      commit: "91755536e8"
      expected: Watches
      took: 1m56s
      seed: 10
      runs: 1
      by: [watches]
      proof: 'complaint: some node: D4: the event from before the reconnection: got 3, want 2 (scenario_watches.go:40, scenario.go:97) in resumed-watch-136'
    - tag: mutant_112
      name: the backoff does not double
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Timers
      took: 38s
      seed: 4
      runs: 1
      by: [timers]
      proof: 'timer: Q7: a backoff of 1.72s ended within 891.669361ms'
    - tag: mutant_12
      name: a compaction removes the deletes at its revision
      fault: F13,F15,F22,F28,F33
      simulated: true
      commit: "91755536e8"
      expected: Watches, Compactions
      took: 9m53s
      seed: 48
      runs: 3
      by: [watches]
      proof: 'watch: watcher 38 was not told 78, but what came after it'
    - tag: mutant_13
      name: progress runs ahead of the events
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Watches
      took: 38s
      seed: 4
      runs: 3
      by: [registers, watches, leases]
      proof: 'linear: the acknowledged write at 5079 is lost: the log has nothing there'
    - tag: mutant_14
      name: compares are decided before the proposal
      fault: F12,F20,F21,F22
      simulated: true
      commit: "91755536e8"
      expected: Registers, Lists
      took: 2m19s
      seed: 13
      runs: 1
      by: [registers, lists]
      proof: 'linear: write at 296: succeeded: answered true, the log says false'
    - tag: mutant_15
      name: the SDK retries a transaction without its request ID
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Registers, Lists, Counters
      took: 15s
      seed: 1
      runs: 1
      by: [watches, counters, breaks]
      proof: 'linear: nobody wrote what is in the log at 73'
    - tag: mutant_150
      name: a claim of a large session is valid until its step
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: data-scenarios
      took: 38s
      seed: 4
      runs: 1
      by: [data-scenarios]
      proof: 'complaint: some node: T4: the keys of the session, and those written with its guards after its end: got [late=], want [] (scenario_sessions.go:147, scenario.go:97) in large-session-1622'
    - tag: mutant_151
      name: the balancer resends a POST
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: recipe-scenarios
      took: 15s
      seed: 1
      runs: 1
      by: [recipe-scenarios]
      proof: 'complaint: some node: G8: a POST arrived 3 times: Post "http://web/drop": EOF (scenario_registry.go:200, scenario.go:97) in balancer-130'
    - tag: mutant_152
      name: Follow misses the deletions before a compaction
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: data-scenarios
      took: 38s
      seed: 4
      runs: 1
      by: [data-scenarios]
      proof: 'complaint: some node: K7: the cache after it was loaded: got map[k/1/2:v14z k/2/0:v156 k/2/2:v157], want map[k/2/0:v156 k/2/2:v157] (scenario_keys.go:95, follow_keys.go:79, follow_keys.go:18) in cache-1463'
    - tag: mutant_153
      name: a JWT outlasts a logout
      fault: F02,F04,F43
      simulated: true
      commit: "91755536e8"
      expected: harness
      took: 1m42s
      seed: 9
      runs: 1
      by: [harness]
      proof: 'complaint: F43: in the drill tokens, A2: a revoked token at a node that lags: want the error "not authenticated", got: success (logins.go:137, drill.go:90)'
    - tag: mutant_154
      name: the numbers of a forced cluster do not jump to the time
      fault: F05,F06,F15,F39
      simulated: true
      commit: "91755536e8"
      expected: harness
      took: 2m5s
      seed: 11
      runs: 1
      by: [harness]
      proof: 'complaint: F39: in the drill force-cluster, R2: {token:6 job:2 id:1} was issued after {token:6 job:1 id:1} (ledger.go:73, recovery.go:119, drill.go:90)'
    - tag: mutant_16
      name: the service ignores request IDs
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Registers, Lists, Counters, Queues
      took: 15s
      seed: 1
      runs: 1
      by: [watches, elections, counters, compactions, breaks, workers, recipe-scenarios]
      proof: 'linear: nobody wrote what is in the log at 243'
    - tag: mutant_17
      name: a snapshot omits the leases
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Leases, Mutexes, Registry; the harness
      took: 23s
      seed: 2
      runs: 1
      by: [harness, watches, guarded, registry, schedules, meetings, partitions, workers, the run itself]
      proof: 'the cluster is not whole again after the faults: n1: it has a problem: replicas differ in shard 2, and there is no majority, so none is rebuilt or moved: start all its nodes, and run `conclave endpoint hash`; if there is still none, restore a backup with `conclave snapshot restore`, which loses all later writes; replicas differ in shard 4, and there is no majority, so none is rebuilt or moved: start all its nodes, and run `conclave endpoint hash`; if there is still none, restore a backup with `conclave snapshot restore`, which loses all later writes'
    - tag: mutant_18
      name: watches miss the installation of a snapshot
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Watches
      took: 38s
      seed: 4
      runs: 2
      by: [watches, schedules, the run itself]
      proof: 'injection 2: the learners do not catch up: asking n2 for ClusterService/GetStatus: Post "http://127.0.0.3:7400/conclave.v1.ClusterService/GetStatus": context deadline exceeded'
    - tag: mutant_19
      name: an ack is accepted with any receipt
      fault: F02,F04,F43
      simulated: true
      commit: "91755536e8"
      expected: Queues, Guarded
      took: 1m42s
      seed: 9
      runs: 7
      by: [queues]
      proof: 'locks: no order of 7 calls of "queue/1" (job 99) from 7.341915352s on explains them'
    - tag: mutant_20
      name: a lost holder has two successors
      fault: F01,F16,F32,F41
      simulated: true
      commit: "91755536e8"
      expected: Mutexes
      took: 29s
      seed: 3
      runs: 1
      by: [mutexes]
      proof: 'locks: no order of 128 calls of "mutex/1" (job 0) from 80.862353ms on explains them'
    - tag: mutant_201
      name: a previous value needs no read permission
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Permissions
      took: 15s
      seed: 1
      runs: 1
      by: [permissions]
      proof: 'complaint: some node: A1: a delete that returns the value with the rights "write": want the error "permission denied", got: success (scenario_denial.go:112, scenario.go:97) in denial-602'
    - tag: mutant_202
      name: a watch ignores a revocation
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Permissions
      took: 15s
      seed: 1
      runs: 1
      by: [permissions]
      proof: 'complaint: some node: a watch at https://127.0.0.2:7400 returned "secrets/vd", which was written after the permission was revoked'
    - tag: mutant_204
      name: a shared hold has no lock-delay
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Timers
      took: 38s
      seed: 4
      runs: 1
      by: [timers]
      proof: 'timer: M18: the lock-delay of a slot of 1.08s ended within 172.101101ms'
    - tag: mutant_205
      name: a lane keeps its turn
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues]
      proof: 'complaint: some node: Q18: the order of the lanes: got [b b b b b], want [b a c b a] (scenario_queue.go:85, scenario.go:97) in queue-waits-845'
    - tag: mutant_208
      name: the SDK counts an extension from its response
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Timers, Workers
      took: 38s
      seed: 4
      runs: 3
      by: [timers]
      proof: 'complaint: some node: T5: a rival has the job, and its context is live after a slow ExtendClaim (scenario_deadline.go:63, scenario_deadline.go:18, scenario.go:97) in slow-extension-1494'
    - tag: mutant_209
      name: a canceled job is reported as done
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues]
      proof: 'complaint: some node: Q21: the end of a job: got [3 done ], want [3 canceled unwanted] (scenario_queue.go:101, scenario_queue.go:115, scenario.go:97) in job-waits-632'
    - tag: mutant_21
      name: a new namespace has the keys of the last one
      fault: F03,F28,F34,F42
      simulated: true
      commit: "91755536e8"
      expected: Namespaces
      took: 6m41s
      seed: 29
      runs: 1
      by: [recipe-scenarios]
      proof: 'complaint: some node: the manual: the serving instances: got 6, want 0 (scenario_registry.go:70, scenario.go:97) in instance-6235'
    - tag: mutant_210
      name: registering again forgets an administrator's drain
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: recipe-scenarios
      took: 15s
      seed: 1
      runs: 1
      by: [recipe-scenarios]
      proof: 'complaint: some node: G6: the status after an update of that registration: got serving, want draining (scenario_registry.go:69, scenario.go:97) in instance-264'
    - tag: mutant_22
      name: of many deletes only the first has its previous version
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Watches
      took: 38s
      seed: 4
      runs: 1
      by: [watches]
      proof: 'watch: was not told what "r/000000/19/4" was before 1614'
    - tag: mutant_23
      name: a successor leads in the term of its predecessor
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Elections, Guarded
      took: 15s
      seed: 1
      runs: 1
      by: [elections, recipe-scenarios]
      proof: 'locks: no order of 98 calls of "election/1" (job 0) from 2.284319312s on explains them'
    - tag: mutant_24
      name: an instance stays when its session expires
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Registry
      took: 23s
      seed: 2
      runs: 1
      by: [registry]
      proof: 'registry: "vg" is gone from "service-1", and still seen'
    - tag: mutant_25
      name: a job is lost with its worker
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues, timers]
      proof: 'queue: job 5 was enqueued, and neither acknowledged nor found in the end'
    - tag: mutant_26
      name: a local read is older than its caller's last revision
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Registers
      took: 38s
      seed: 4
      runs: 1
      by: [registers]
      proof: 'linear: a local read at 1445 is older than 1518, as it was asked for'
    - tag: mutant_51
      name: a bucket fills beyond its burst
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Rates
      took: 15s
      seed: 1
      runs: 1
      by: [rates, recipe-scenarios]
      proof: 'rate: "own/47" had 67 tokens, above its burst of 10'
    - tag: mutant_52
      name: a bucket is forgotten while tokens are missing
      fault: F05,F10,F11
      simulated: true
      commit: "91755536e8"
      expected: Rates
      took: 0s
      seed: 26
      runs: 8
      by: [the search ended at a failure that was unrelated]
      proof: 'complaint: the scenario slow-claim: no progress (trial ended) for 1m0s in a healthy cluster'
    - tag: mutant_53
      name: buckets fill by the wall clock
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Rates
      took: 38s
      seed: 4
      runs: 1
      by: [rates]
      proof: 'rate: 2 tokens of "own/129" were refused, and 3 were left'
    - tag: mutant_54
      name: a guard checks the token but not its slot
      fault: F04,F06,F10,F18
      simulated: true
      commit: "91755536e8"
      expected: Locks
      took: 3m48s
      seed: 19
      runs: 1
      by: [locks]
      proof: 'holds: a write was taken under the guard of slot 0 of "locks/a" with the token 1553, which was over'
    - tag: mutant_55
      name: a freed slot admits no waiter
      fault: F05,F14,F15,F19
      simulated: true
      commit: "91755536e8"
      expected: Locks
      took: 1m24s
      seed: 8
      runs: 2
      by: [locks]
      proof: 'holds: the first in line of "locks/b" waited although there was room'
    - tag: mutant_56
      name: readers overtake a waiting writer
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Locks
      took: 38s
      seed: 4
      runs: 1
      by: [locks]
      proof: 'complaint: some node: M2: the holders: got [7621406294543274 8777499297876922], want [7621406294543274] (scenario_lock_walk.go:95, scenario_lock_walk.go:45, scenario.go:97) in lock-order-1269'
    - tag: mutant_57
      name: small requests to a semaphore overtake a large one
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Locks
      took: 38s
      seed: 4
      runs: 1
      by: [locks]
      proof: 'complaint: some node: M2: the holders: got [763565102607260 1689855265752593 2602896778189571], want [763565102607260 2602896778189571] (scenario_lock_walk.go:95, scenario_lock_walk.go:45, scenario.go:97) in lock-order-964'
    - tag: mutant_58
      name: a slot is granted twice
      fault: F05,F14,F15,F19
      simulated: true
      commit: "91755536e8"
      expected: Locks
      took: 1m24s
      seed: 8
      runs: 2
      by: [locks]
      proof: 'complaint: some node: M2: the holders: got [4100755898971102 4893872410023398], want [2117145770429327 4100755898971102 4893872410023398] (scenario_lock_walk.go:95, scenario_lock_walk.go:45, scenario.go:97) in lock-order-822'
    - tag: mutant_59
      name: IDs repeat after a set
      fault: F05,F14,F15,F19
      simulated: true
      commit: "91755536e8"
      expected: Numbers
      took: 1m24s
      seed: 8
      runs: 1
      by: [numbers]
      proof: 'number: the counter was at 0 after IDs up to 10 had been given'
    - tag: mutant_60
      name: a wait for a value that a counter skips never ends
      fault: F06,F15,F31,F42
      simulated: true
      commit: "91755536e8"
      expected: Numbers
      took: 3m56s
      seed: 20
      runs: 3
      by: [numbers]
      proof: 'number: somebody waits for 128, and "numbers/ids/0" is at 129'
    - tag: mutant_61
      name: a clamped add returns the requested delta
      fault: F05,F14,F15,F19
      simulated: true
      commit: "91755536e8"
      expected: Numbers
      took: 1m24s
      seed: 8
      runs: 1
      by: [numbers]
      proof: 'number: "numbers/clamped/1" was at 1 values that no change led to, and 0 outcomes are not known'
    - tag: mutant_62
      name: a bound is compared with the value before the add
      fault: F05,F14,F15,F19
      simulated: true
      commit: "91755536e8"
      expected: Numbers
      took: 1m24s
      seed: 8
      runs: 1
      by: [numbers]
      proof: 'number: an add of 4 at 10 ended at 14'
    - tag: mutant_63
      name: a new leader repeats a schedule's last job
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Schedules
      took: 23s
      seed: 2
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/paused" has the jobs 4 and 5 for one time'
    - tag: mutant_64
      name: runs that were missed without a leader are merged
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Schedules
      took: 23s
      seed: 2
      runs: 1
      by: [schedules]
      proof: 'schedule: 4 times of "schedules/all" have no job, and 0 were skipped'
    - tag: mutant_65
      name: a paused schedule keeps running
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Schedules
      took: 23s
      seed: 2
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/paused" has made jobs while it was paused'
    - tag: mutant_66
      name: an unclaimed job counts as finished
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Schedules
      took: 23s
      seed: 2
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/alone" has the job 2 before 1 was finished'
    - tag: mutant_67
      name: a round of a barrier begins when one party is missing
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Meetings
      took: 23s
      seed: 2
      runs: 1
      by: [meetings]
      proof: 'meeting: round 26 of "meetings/a" began when 2 had asked to enter'
    - tag: mutant_68
      name: a party leaves a round without waiting for the others
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Meetings
      took: 23s
      seed: 2
      runs: 1
      by: [meetings]
      proof: 'meeting: all had left, it was said, while somebody was in the round'
    - tag: mutant_69
      name: a round that should break waits for the lost party
      fault: F05,F06,F15,F39
      simulated: true
      commit: "91755536e8"
      expected: Meetings
      took: 2m5s
      seed: 11
      runs: 3
      by: [meetings]
      proof: 'meeting: 4 parties were in round 775 of "meetings/a", which is for 3'
    - tag: mutant_70
      name: a partition is reassigned before its owner releases it
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Partitions
      took: 23s
      seed: 2
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 11 of "partitions/b" for 891.762351ms'
    - tag: mutant_71
      name: a partition's guard accepts older tokens
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Partitions
      took: 23s
      seed: 2
      runs: 1
      by: [partitions]
      proof: 'partition: a write was taken at 960 under the token 708 of partition 1 of "partitions/b", which had 857 by then'
    - tag: mutant_72
      name: a lost member's partitions are not reassigned
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Partitions
      took: 23s
      seed: 2
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/a" has 6 of 16 partitions, with weight 4 of 9'
    - tag: mutant_73
      name: a member releases partitions that it still works on
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Partitions
      took: 23s
      seed: 2
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 13 of "partitions/a" for 319.443968ms'
    - tag: mutant_74
      name: members' weights are ignored
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Partitions
      took: 23s
      seed: 2
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/b" has 4 of 16 partitions, with weight 1 of 10'
    - tag: mutant_75
      name: an urgent job does not wait for the running job of its group
      fault: F05,F14,F15,F19
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 1m24s
      seed: 8
      runs: 2
      by: [queues]
      proof: 'complaint: some node: Q1: the ready, delayed, blocked, claimed, dead and done jobs: got [10 0 4 3 1 0], want [9 0 5 3 1 0] (scenario_queue_walk.go:41, scenario_queue_walk.go:31, scenario.go:97) in queue-1571'
    - tag: mutant_76
      name: closing a client turns a canceled wait into a hold
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Shutdowns
      took: 23s
      seed: 2
      runs: 1
      by: [shutdowns]
      proof: 'grant: the term "shutdowns/term/v1p" was held with the token 0 after 250'
    - tag: mutant_77
      name: a disconnected waiter believes in a grant that was broken
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Breaks
      took: 15s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the multi-lock "breaks/multi-lock/v5f" was still held 2.581593921s after its break, with a TTL of 2s'
    - tag: mutant_78
      name: a holder with a write-only role misses a break
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Breaks
      took: 15s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the multi-lock "breaks/multi-lock/va" was still held 2.663085535s after its break, with a TTL of 2s'
    - tag: mutant_79
      name: native streams never open on the etcd port
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Breaks, Watches
      took: 15s
      seed: 1
      runs: 1
      by: [breaks, workers]
      proof: 'grant: the mutex "breaks/mutex/vg" was still held 2.661317264s after its break, with a TTL of 2s'
    - tag: mutant_80
      name: a dropped batch is proposed again behind later ones
      fault: F02,F04,F43
      simulated: true
      commit: "91755536e8"
      expected: Registers, Counters via etcd
      took: 0s
      seed: 9
      runs: 35
      by: [the search ended at a failure that may be unrelated]
      proof: 'complaint: F43: in the drill tenants, import users and roles: role "app" already exists (drill.go:124, tenants.go:118) (nodes.go:81, tenants.go:118, tenants.go:22)'
    - tag: mutant_81
      name: a read uses a ReadIndex that began before it
      fault: F05,F10,F11
      simulated: true
      commit: "91755536e8"
      expected: Registers, Lists
      took: 5m39s
      seed: 26
      runs: 1
      by: [registers, counters, timers]
      proof: 'linear: answered at revision 66, although 68 was known before it was called'
    - tag: mutant_82
      name: remote data does not carry the permission floor
      fault: F02,F06,F13,F37
      simulated: true
      commit: "91755536e8"
      expected: Permissions
      took: 4m37s
      seed: 22
      runs: 1
      by: [harness, permissions]
      proof: 'complaint: drain: took 30.234s after the faults, and the bound is 30s'
    - tag: mutant_83
      name: a remote watch source may lag behind the delivered events
      fault: F01,F03,F07,F14,F35
      simulated: true
      commit: "91755536e8"
      expected: Registers, Watches
      took: 7m46s
      seed: 36
      runs: 1
      by: [registers, watches]
      proof: 'linear: the acknowledged write at 715 is lost: the log has nothing there'
    - tag: mutant_84
      name: a replica is deleted on a local read of the table
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Counters; the harness
      took: 23s
      seed: 2
      runs: 2
      by: [harness, schedules, the run itself]
      proof: 'injection 3: n1 is not back: node n1 does not serve: n1 is not ready: Get "http://127.0.0.2:7400/readyz": dial tcp 127.0.0.2:7400: connect: connection refused; it logged last: [{"level":"info","node":"n1","name":"n1","cluster":"7fd5b567c280990b","replica":1,"peer_url":"http://127.0.0.2:7401","time":"2026-01-01T00:00:16.982401794Z","message":"node started"} {"level":"info","node":"n1","limit_bytes":0,"source":"none","parts":{"gc_headroom":50331648,"log_buffer":8388608,"memtable":40763392,"queue":67108864,"recent_records":60817408,"requests":268435456,"state":0,"tables":94371840,"unapplied_log":134217728,"watch_buffer":16777216},"time":"2026-01-01T00:00:16.988875677Z","message":"memory budget"} {"level":"error","node":"n1","time":"2026-01-01T00:00:17.018356488Z","message":"cannot start shard 4: node removed"} {"level":"info","node":"n1","shard":2,"index":964,"time":"2026-01-01T00:00:17.955212418Z","message":"replaced the state with a snapshot from the leader"} conclave: cannot start shard 4: node removed]'
    - tag: mutant_85
      name: a replica ID is reused
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: the harness
      took: 23s
      seed: 2
      runs: 1
      by: [harness, schedules, the run itself]
      proof: 'injection 0: n4 is not back: node n4 does not serve: n4 is not ready: Get "http://127.0.0.5:7400/readyz": dial tcp 127.0.0.5:7400: connect: connection refused; it logged last: [{"level":"info","node":"n4","shard":4,"count":1,"leases":[6603317510533331],"time":"2026-01-01T00:00:05.696874337Z","message":"leases expired: their sessions were disconnected"} {"level":"error","node":"n4","time":"2026-01-01T00:00:05.868563098Z","message":"cannot start shard 2: node removed"} {"level":"info","node":"n4","shard":4,"count":1,"leases":[6726467348189603],"time":"2026-01-01T00:00:06.042704017Z","message":"leases expired: their sessions were disconnected"} {"level":"info","node":"n4","shard":4,"count":1,"leases":[2590566807033787],"time":"2026-01-01T00:00:06.956852949Z","message":"leases expired: their sessions did not renew them"} conclave: cannot start shard 2: node removed]'
    - tag: mutant_86
      name: a late withdrawal deletes the key of a live etcd lock
      fault: F02,F03,F09,F22,F35
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 2m56s
      seed: 17
      runs: 11
      by: [workers]
      proof: 'grant: the etcd-lock "line/etcd-lock/vhz" had two holders without a break, with the tokens 2688 and 2694'
    - tag: mutant_87
      name: a grant that is withheld after a revocation stays held
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 15s
      seed: 1
      runs: 1
      by: [permissions]
      proof: 'complaint: some node: denied-wait-308 was stuck for 40s in a healthy cluster: A2: waiting for the removal of a denied wait and of its grant failed: context canceled (scenario_trial.go:102, scenario_trial.go:91, scenario_trial.go:97) (scenario_trial.go:97, scenario_denial.go:88, scenario.go:97)'
    - tag: mutant_88
      name: a failed downgrade takes effect
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Workers
      took: 38s
      seed: 4
      runs: 5
      by: [workers]
      proof: 'grant: the changing-lock "line/changing-lock/vas" had two holders without a break, with the tokens 26 and 32'
    - tag: mutant_89
      name: a learner applies what its sole voter has not stored
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Registers; the harness
      took: 38s
      seed: 4
      runs: 1
      by: [registers, watches, leases]
      proof: 'linear: the acknowledged write at 1363 is lost: the log has nothing there'
    - tag: mutant_90
      name: a limit rejects a resent wait
      fault: F05,F10,F11
      simulated: true
      commit: "91755536e8"
      expected: Counters; the harness
      took: 0s
      seed: 26
      runs: 6
      by: [the search ended at a failure that was unrelated]
      proof: 'complaint: the scenario slow-claim: no progress (trial ended) for 1m0s in a healthy cluster'
    - tag: mutant_91
      name: a limit rejects a worker's session
      fault: F02,F18,F36,F44
      simulated: true
      commit: "91755536e8"
      expected: Counters; the harness
      took: 1m56s
      seed: 10
      runs: 11
      by: [harness]
      proof: 'complaint: F36: a new worker failed at a limit (size quota): open a session: the request had no effect, because namespace "backlog-25842bbc" uses 5313 bytes and is over its size quota of 1; finish jobs, delete and compact, or raise --max-size'
    - tag: mutant_92
      name: the status omits the memory limit
      fault: F17,F21,F22,F28,F34
      simulated: true
      commit: "91755536e8"
      expected: Counters; the harness
      took: 2m11s
      seed: 12
      runs: 11
      by: [harness]
      proof: 'complaint: status of n1: no write has succeeded for 2.567637123s, and nothing needs attention'
    - tag: mutant_93
      name: a revert overwrites a concurrent write
      fault: F06,F37,F41,F42
      simulated: true
      commit: "91755536e8"
      expected: Counters; the harness
      took: 8m53s
      seed: 41
      runs: 13
      by: [harness]
      proof: 'complaint: F37: after the revert of undone-1937652e, key "245" is "value 245" and was "newer"'
    - tag: mutant_94
      name: a takeover leaves the instance with its former session
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: "91755536e8"
      expected: Registry
      took: 23s
      seed: 2
      runs: 1
      by: [the run itself]
      proof: 'the simulator ended with exit status 2: panic: recipes: lease 4016309597353229 owns instance "v8r" of "service-0", which lease 0 registered [recovered, repanicked]'
    - tag: mutant_95
      name: one job more than the limit runs
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues]
      proof: 'queue-limits: Q16: 5 jobs ran at a limit of 4'
    - tag: mutant_96
      name: one job more than a lane's limit runs
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues]
      proof: 'queue-limits: Q16: 3 jobs of lane "a" ran at a limit of 2'
    - tag: mutant_97
      name: a pause with an end stops no claim
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues, timers]
      proof: 'queue-limits: Q16: 5 jobs were claimed during a pause'
    - tag: mutant_98
      name: a grant after a wait takes no token
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues]
      proof: 'queue-limits: Q19: 23 jobs were claimed in 1.345863547s at a rate of 8 per second'
    - tag: mutant_99
      name: an extension ignores the time limit
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: "91755536e8"
      expected: Queues
      took: 38s
      seed: 4
      runs: 1
      by: [queues, timers]
      proof: 'complaint: some node: job 8 is claimed for 798ms, and reaches its time limit of 1s in 1ms'
    - tag: mutant_nosync
      name: 'control: nothing is ever synced'
      fault: F05,F14,F15,F19
      control: true
      simulated: true
      commit: "91755536e8"
      expected: all
      took: 1m24s
      seed: 8
      runs: 1
      by: [harness, queues, the run itself]
      proof: |-
        injection 2: n1 is not back: node n1 does not serve: n1 is not ready: 503 Service Unavailable: [+]data_corruption ok
        [+]serializable_read ok
        [-]linearizable_read failed: shard 1 has no leader known to this node; a quorum of the nodes is needed; this node is not part of its cluster yet
        [+]non_learner ok; it logged last: [{"level":"info","node":"n1","name":"n1","cluster":"8f9a531e0379f331","replica":1,"peer_url":"https://127.0.0.2:7401","time":"2026-01-01T00:00:09.947497784Z","message":"node started"} {"level":"info","node":"n1","limit_bytes":536870912,"source":"--memory-limit","parts":{"gc_headroom":134217728,"log_buffer":8388608,"memtable":29097984,"queue":33554432,"recent_records":33554432,"requests":33554432,"state":110729620,"tables":134217728,"unapplied_log":134217728,"watch_buffer":4194304},"time":"2026-01-01T00:00:09.947497809Z","message":"memory budget"} {"level":"warn","node":"n1","shard":2,"damaged_files":"/sim/n1/data/damaged","time":"2026-01-01T00:00:09.996595018Z","message":"the replica was rebuilt from the majority; check the disk"} {"level":"warn","node":"n1","shard":4,"damaged_files":"/sim/n1/data/damaged","time":"2026-01-01T00:00:10.040490537Z","message":"the replica was rebuilt from the majority; check the disk"} {"level":"fatal","node":"n1","engine":"raft","time":"2026-01-01T00:00:10.058412616Z","message":"the Raft log on disk is unreliable: invalid commitTo index 2090, lastIndex() 2079; exiting, and the next start checks it"}]
