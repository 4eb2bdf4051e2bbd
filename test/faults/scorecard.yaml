runs: 6
passed: 6
hours: 0.1
faults: [F01, F02, F03, F04, F05, F06, F07, F08, F09, F10, F11, F12, F13, F14, F15, F16, F17, F18, F19, F20, F21, F22, F23, F24, F25, F26, F27, F28, F29, F30, F31, F32]
kills_of_one: 1
kills_of_all: 1
power_losses_of_one: 1
power_losses_of_all: 1
outage:
    times: 0
    p50: 0
    p99: 0
    max: 0
control:
    lost: 21
    updates: 2021
    guarded_lost: 0
    guarded_updates: 2000
rows:
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 2
      recovery: 188ms
      commits: [b0a06c8c29]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 69, compactions: 105, counters: 207, elections: 718, guarded: 323, leases: 1268, lists: 190, locks: 316, meetings: 61, mutexes: 245, namespaces: 594, numbers: 162, partitions: 189, permissions: 10, queues: 273, rates: 76, registers: 802, registry: 533, schedules: 114, shutdowns: 6, watches: 6747}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 1
      recovery: 225ms
      commits: [b0a06c8c29]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 101, compactions: 153, counters: 270, elections: 812, guarded: 380, leases: 1280, lists: 330, locks: 427, meetings: 181, mutexes: 355, namespaces: 566, numbers: 229, partitions: 243, permissions: 14, queues: 490, rates: 152, registers: 1092, registry: 617, schedules: 123, shutdowns: 11, watches: 6905}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 256ms
      commits: [b0a06c8c29]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 112, compactions: 139, counters: 230, elections: 668, guarded: 382, leases: 1723, lists: 281, locks: 400, meetings: 76, mutexes: 301, namespaces: 535, numbers: 159, partitions: 244, permissions: 12, queues: 346, rates: 88, registers: 874, registry: 535, schedules: 114, shutdowns: 12, watches: 8403}
    - fault: all
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 33
      recovery: 1.125s
      commits: [b0a06c8c29]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 1108, compactions: 2314, counters: 3278, elections: 6184, guarded: 3459, leases: 5267, lists: 3644, locks: 3903, meetings: 1363, mutexes: 2730, namespaces: 4523, numbers: 2515, partitions: 2190, permissions: 130, queues: 6130, rates: 1638, registers: 13804, registry: 5534, schedules: 1145, shutdowns: 98, watches: 90867}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 280ms
      commits: [b0a06c8c29]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 420, compactions: 590, counters: 992, elections: 2363, guarded: 1290, leases: 1898, lists: 1142, locks: 1527, meetings: 484, mutexes: 1064, namespaces: 1729, numbers: 779, partitions: 789, permissions: 44, queues: 1917, rates: 500, registers: 4070, registry: 1985, schedules: 364, shutdowns: 40, watches: 28096}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 425ms
      commits: [b0a06c8c29]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 396, compactions: 690, counters: 1052, elections: 2933, guarded: 1677, leases: 3488, lists: 1342, locks: 1716, meetings: 298, mutexes: 1240, namespaces: 1901, numbers: 800, partitions: 833, permissions: 59, queues: 1832, rates: 472, registers: 4298, registry: 2423, schedules: 483, shutdowns: 43, watches: 33503}
hunts:
    - commit: 42068ba686
      first_seed: 1000101
      duration: 2m0s
      runs: 25
      failed: [1000118]
      repeated: 4
      simulated: 56m27.83s
      cpu: 24m32.732s
      wall: 21m1s
      by_fault: {F01: 9, F02: 29, F03: 36, F04: 20, F05: 26, F06: 13, F07: 25, F08: 56, F09: 48, F10: 28, F11: 33, F12: 54, F13: 48, F14: 60, F15: 29, F16: 6, F17: 7, F18: 19, F19: 4, F20: 30, F21: 7, F22: 32, F31: 29, F32: 18, F33: 3, F34: 30, F35: 34, F36: 48, F37: 105}
      moves: 1796
      operations: 260345
      waits: {drain: 7.55s, health: 421ms, moves: 1.481s, restart: 6.226s}
    - commit: 02df198dab
      first_seed: 1000201
      duration: 2m0s
      runs: 95
      failed: [1000291]
      repeated: 15
      simulated: 3h38m23.912s
      cpu: 1h13m30.017s
      wall: 50m23s
      by_fault: {F01: 111, F02: 106, F03: 178, F04: 102, F05: 160, F06: 148, F07: 143, F08: 127, F09: 116, F10: 167, F11: 56, F12: 62, F13: 105, F14: 60, F15: 145, F16: 120, F17: 33, F18: 108, F19: 82, F20: 83, F21: 91, F22: 72, F28: 236, F29: 55, F31: 82, F32: 69, F33: 88, F34: 41, F35: 139, F36: 83, F37: 117}
      moves: 3028
      operations: 2670676
      waits: {drain: 13.813s, health: 1.121s, moves: 761ms, restart: 7.651s}
    - commit: 29d13cac39
      first_seed: 1000301
      duration: 2m0s
      runs: 41
      failed: [1000319, 1000329]
      repeated: 7
      simulated: 1h34m37.67s
      cpu: 32m29.416s
      wall: 23m46s
      by_fault: {F01: 65, F02: 52, F03: 25, F04: 65, F05: 13, F06: 39, F07: 102, F08: 68, F09: 68, F10: 31, F11: 25, F12: 53, F13: 104, F14: 33, F15: 37, F16: 48, F17: 50, F18: 66, F19: 33, F20: 32, F21: 32, F22: 31, F28: 168, F29: 22, F31: 27, F32: 29, F33: 40, F34: 26, F35: 91, F36: 25, F37: 34}
      moves: 1342
      operations: 391810
      waits: {drain: 6.68s, health: 347ms, moves: 601ms, restart: 6.357s}
    - commit: 23e2b4b320
      first_seed: 1000401
      duration: 2m0s
      runs: 294
      failed: [1000688, 1000690]
      repeated: 49
      simulated: 11h17m16.769s
      cpu: 3h52m44.743s
      wall: 2h30m33s
      by_fault: {F01: 343, F02: 348, F03: 319, F04: 448, F05: 322, F06: 345, F07: 287, F08: 303, F09: 291, F10: 319, F11: 381, F12: 213, F13: 315, F14: 356, F15: 246, F16: 337, F17: 262, F18: 300, F19: 236, F20: 218, F21: 357, F22: 255, F28: 754, F29: 226, F31: 222, F32: 197, F33: 268, F34: 272, F35: 393, F36: 281, F37: 302}
      moves: 7866
      operations: 6887588
      waits: {drain: 23.264s, health: 1.012s, moves: 665ms, restart: 8.143s}
    - commit: bba4cd0d1c
      first_seed: 1000801
      duration: 2m0s
      runs: 59
      repeated: 9
      simulated: 2h15m35.032s
      cpu: 56m24.473s
      wall: 39m5s
      by_fault: {F01: 108, F02: 87, F03: 69, F04: 33, F05: 90, F06: 33, F07: 89, F08: 52, F09: 61, F10: 119, F11: 23, F12: 64, F13: 124, F14: 142, F15: 22, F16: 78, F17: 28, F18: 124, F19: 25, F20: 118, F21: 36, F22: 8, F28: 115, F29: 51, F31: 29, F32: 34, F33: 73, F34: 82, F35: 38, F36: 97, F37: 21}
      moves: 3074
      operations: 458919
      waits: {drain: 11.57s, health: 524ms, moves: 520ms, restart: 7.697s}
    - commit: 8d36791867
      first_seed: 1000901
      duration: 2m0s
      runs: 113
      failed: [1000982]
      repeated: 19
      simulated: 4h24m17.042s
      cpu: 1h52m30.317s
      wall: 1h13m56s
      by_fault: {F01: 144, F02: 97, F03: 133, F04: 72, F05: 121, F06: 158, F07: 133, F08: 50, F09: 100, F10: 149, F11: 65, F12: 203, F13: 129, F14: 130, F15: 106, F16: 178, F17: 116, F18: 276, F19: 137, F20: 117, F21: 64, F22: 144, F28: 244, F29: 75, F31: 71, F32: 66, F33: 158, F34: 84, F35: 105, F36: 63, F37: 72}
      moves: 5348
      operations: 2477529
      waits: {drain: 15.209s, health: 842ms, moves: 2.001s, restart: 6.249s}
