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
    lost: 44
    updates: 3295
    guarded_lost: 0
    guarded_updates: 3251
rows:
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 80ms
      commits: [1b35ef596c]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 258, compactions: 309, counters: 515, elections: 1484, guarded: 848, leases: 1907, lists: 617, locks: 884, meetings: 258, mutexes: 894, namespaces: 1277, numbers: 371, partitions: 566, permissions: 19, queues: 881, rates: 244, registers: 2119, registry: 854, schedules: 171, shutdowns: 19, watches: 12375}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 85ms
      commits: [1b35ef596c]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 205, compactions: 390, counters: 610, elections: 1295, guarded: 867, leases: 1299, lists: 769, locks: 845, meetings: 252, mutexes: 820, namespaces: 1292, numbers: 373, partitions: 480, permissions: 14, queues: 961, rates: 299, registers: 2452, registry: 830, schedules: 164, shutdowns: 16, watches: 13145}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 5
      recovery: 74ms
      commits: [1b35ef596c]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 282, compactions: 392, counters: 691, elections: 1431, guarded: 979, leases: 2154, lists: 778, locks: 964, meetings: 316, mutexes: 651, namespaces: 1628, numbers: 511, partitions: 757, permissions: 20, queues: 1337, rates: 352, registers: 2713, registry: 975, schedules: 179, shutdowns: 23, watches: 16593}
    - fault: all
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 33
      recovery: 221ms
      commits: [1b35ef596c]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 1490, compactions: 2912, counters: 4511, elections: 8170, guarded: 4489, leases: 6351, lists: 4936, locks: 5126, meetings: 1618, mutexes: 3915, namespaces: 6913, numbers: 3084, partitions: 3330, permissions: 114, queues: 8410, rates: 2237, registers: 19158, registry: 6105, schedules: 1095, shutdowns: 169, watches: 116762}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 471ms
      commits: [1b35ef596c]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 662, compactions: 1054, counters: 1691, elections: 3387, guarded: 1999, leases: 2971, lists: 1896, locks: 2283, meetings: 852, mutexes: 1723, namespaces: 2931, numbers: 1248, partitions: 1305, permissions: 53, queues: 3258, rates: 917, registers: 7216, registry: 2441, schedules: 431, shutdowns: 49, watches: 44965}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 185ms
      commits: [1b35ef596c]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 634, compactions: 944, counters: 1517, elections: 3205, guarded: 2063, leases: 3299, lists: 1802, locks: 2242, meetings: 756, mutexes: 1776, namespaces: 2753, numbers: 1146, partitions: 1244, permissions: 48, queues: 2964, rates: 792, registers: 6222, registry: 2166, schedules: 392, shutdowns: 46, watches: 50259}
hunts:
    - commit: da2bfa5c75
      first_seed: 1001401
      duration: 2m0s
      runs: 41
      repeated: 4
      simulated: 1h28m30.312s
      cpu: 22m57.555s
      wall: 53m28s
      by_fault: {F01: 24, F02: 63, F03: 63, F04: 92, F05: 41, F06: 103, F07: 75, F08: 18, F09: 43, F10: 36, F11: 52, F12: 17, F13: 57, F14: 81, F15: 104, F16: 4, F17: 55, F18: 56, F19: 19, F20: 53, F21: 42, F22: 15, F28: 92, F29: 10, F31: 11, F32: 23, F33: 20, F34: 13, F35: 20, F36: 35, F37: 25}
      moves: 3763
      operations: 651851
      waits: {drain: 16.401s, health: 394ms, moves: 0s, restart: 3.586s}
    - commit: 58748fbe4b
      first_seed: 1001501
      duration: 2m0s
      runs: 15
      repeated: 0
      simulated: 33m4.874s
      cpu: 6m54.072s
      wall: 29m3s
      by_fault: {F02: 11, F03: 9, F04: 31, F05: 11, F06: 57, F07: 8, F09: 21, F10: 10, F11: 11, F12: 15, F14: 23, F15: 26, F16: 36, F17: 16, F18: 27, F19: 16, F20: 16, F22: 21, F28: 62, F29: 11, F32: 3, F33: 32, F34: 3, F35: 5, F36: 7, F37: 9}
      moves: 249
      operations: 319583
      waits: {drain: 12.639s, health: 249ms, moves: 1ms, restart: 5.861s}
    - commit: 36fa80037e
      first_seed: 1001601
      duration: 2m0s
      runs: 32
      repeated: 0
      simulated: 1h13m13.313s
      cpu: 17m50.872s
      wall: 26m17s
      by_fault: {F01: 39, F02: 63, F03: 45, F04: 22, F05: 56, F06: 41, F07: 24, F08: 45, F09: 18, F10: 6, F11: 31, F12: 30, F13: 33, F14: 13, F15: 20, F16: 49, F17: 15, F18: 27, F19: 16, F20: 34, F21: 26, F22: 32, F28: 38, F29: 26, F31: 25, F32: 23, F33: 40, F34: 2, F35: 17, F36: 56, F37: 36}
      moves: 679
      operations: 453835
      waits: {drain: 12.482s, health: 418ms, moves: 4ms, restart: 8.336s}
    - commit: 36fa80037e
      first_seed: 1001701
      duration: 2m0s
      runs: 50
      repeated: 0
      simulated: 1h49m44.067s
      cpu: 24m11.708s
      wall: 29m20s
      by_fault: {F01: 45, F02: 45, F03: 84, F04: 111, F05: 42, F06: 95, F07: 38, F08: 59, F09: 18, F10: 49, F11: 92, F12: 46, F13: 56, F14: 72, F15: 136, F16: 23, F17: 28, F18: 85, F19: 90, F20: 31, F21: 46, F22: 84, F28: 107, F29: 6, F31: 23, F32: 30, F33: 36, F34: 26, F35: 62, F36: 23, F37: 33}
      moves: 1023
      operations: 513749
      waits: {drain: 11.139s, health: 406ms, moves: 2ms, restart: 3.631s}
    - commit: 36fa80037e
      first_seed: 1001801
      duration: 2m0s
      runs: 42
      repeated: 0
      simulated: 1h30m9.241s
      cpu: 27m11.526s
      wall: 15m5s
      by_fault: {F01: 20, F02: 83, F03: 38, F04: 53, F05: 37, F06: 33, F07: 33, F08: 44, F09: 32, F10: 70, F11: 60, F12: 39, F13: 38, F14: 113, F15: 21, F16: 58, F17: 46, F18: 47, F19: 19, F20: 25, F21: 10, F22: 47, F28: 89, F29: 29, F31: 21, F32: 22, F33: 63, F34: 19, F35: 34, F36: 59, F37: 32}
      moves: 4083
      operations: 1619620
      waits: {drain: 12.317s, health: 942ms, moves: 1ms, restart: 7.416s}
    - commit: 20bbd0799e
      first_seed: 1003501
      duration: 30s
      runs: 30
      repeated: 0
      simulated: 21m22.093s
      cpu: 4m3.691s
      wall: 2m15s
      by_fault: {F01: 21, F02: 3, F03: 5, F04: 5, F05: 11, F06: 12, F07: 5, F08: 28, F09: 6, F10: 14, F11: 2, F12: 1, F13: 20, F14: 8, F15: 8, F16: 14, F17: 15, F18: 2, F19: 7, F20: 12, F21: 5, F22: 7, F28: 6, F29: 4, F31: 13, F32: 3, F33: 7, F34: 4, F35: 5, F36: 13, F37: 9}
      moves: 319
      operations: 89461
      waits: {drain: 11.328s, health: 884ms, moves: 4ms, restart: 7.841s}
    - commit: 20bbd0799e
      first_seed: 1001901
      duration: 2m0s
      runs: 139
      repeated: 1
      simulated: 5h10m14.265s
      cpu: 1h11m54.513s
      wall: 1h28m16s
      by_fault: {F01: 214, F02: 158, F03: 258, F04: 125, F05: 209, F06: 210, F07: 197, F08: 100, F09: 183, F10: 108, F11: 195, F12: 116, F13: 257, F14: 188, F15: 134, F16: 130, F17: 85, F18: 197, F19: 79, F20: 186, F21: 185, F22: 101, F28: 176, F29: 95, F31: 91, F32: 81, F33: 158, F34: 30, F35: 167, F36: 138, F37: 131}
      moves: 4695
      operations: 4005731
      waits: {drain: 23.778s, health: 940ms, moves: 221ms, restart: 7.317s}
    - commit: 20bbd0799e
      first_seed: 1002101
      duration: 1m0s
      runs: 121
      repeated: 1
      simulated: 2h30m54.948s
      cpu: 33m21.634s
      wall: 17m59s
      by_fault: {F01: 116, F02: 84, F03: 78, F04: 68, F05: 69, F06: 63, F07: 67, F08: 107, F09: 85, F10: 78, F11: 85, F12: 50, F13: 81, F14: 74, F15: 77, F16: 57, F17: 87, F18: 73, F19: 36, F20: 83, F21: 28, F22: 65, F28: 123, F29: 40, F31: 26, F32: 41, F33: 49, F34: 54, F35: 68, F36: 59, F37: 102}
      moves: 3493
      operations: 1807391
      waits: {drain: 15.217s, health: 369ms, moves: 5ms, restart: 5.582s}
    - commit: 20bbd0799e
      first_seed: 1002301
      duration: 30s
      runs: 771
      repeated: 7
      simulated: 9h23m18.1s
      cpu: 2h1m43.922s
      wall: 1h5m52s
      by_fault: {F01: 245, F02: 214, F03: 193, F04: 231, F05: 236, F06: 264, F07: 252, F08: 267, F09: 220, F10: 243, F11: 192, F12: 253, F13: 272, F14: 232, F15: 219, F16: 236, F17: 264, F18: 249, F19: 168, F20: 161, F21: 177, F22: 188, F28: 410, F29: 141, F31: 124, F32: 128, F33: 183, F34: 182, F35: 226, F36: 230, F37: 278}
      moves: 10431
      operations: 3615611
      waits: {drain: 23.685s, health: 887ms, moves: 2.62s, restart: 7.535s}
    - commit: 1b35ef596c
      first_seed: 1004001
      duration: 30s
      runs: 303
      repeated: 6
      simulated: 3h39m57.812s
      cpu: 46m53.418s
      wall: 1h6m46s
      by_fault: {F01: 105, F02: 109, F03: 74, F04: 99, F05: 83, F06: 90, F07: 109, F08: 96, F09: 121, F10: 109, F11: 129, F12: 102, F13: 113, F14: 110, F15: 68, F16: 74, F17: 107, F18: 87, F19: 57, F20: 39, F21: 76, F22: 63, F28: 175, F29: 50, F31: 57, F32: 54, F33: 89, F34: 60, F35: 53, F36: 91, F37: 98}
      moves: 4074
      operations: 1493439
      waits: {drain: 22.883s, health: 790ms, moves: 2.221s, restart: 7.58s}
planted:
    - tag: mutant_01
      name: a write is acknowledged before the log is synced
      fault: F15
      simulated: true
      commit: e8d63a02c7
      expected: all
      took: 4s
      seed: 1
      runs: 1
      by: [harness, queues]
      proof: 'complaint: restart: took 1m0s after the faults, and the bound is 15s'
    - tag: mutant_02
      name: the applied index is committed separately
      fault: F02
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Queues, all via etcd
      took: 53s
      seed: 3
      runs: 3
      by: [harness]
      proof: 'hashes: shard 1 at index 288 is 175211e4159077b2 on n2 and 5e3550db9740a665 on n1'
    - tag: mutant_03
      name: a follower serves linearizable reads locally
      fault: F06
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Lists
      took: 4s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: answered at revision 472, although 482 was known before it was called'
    - tag: mutant_04
      name: a leader reads without confirming its quorum
      fault: F03
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Lists
      took: 3s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: answered at revision 473, although 504 was known before it was called'
    - tag: mutant_05
      name: a mutex goes to a waiter whose session has ended
      fault: F10
      simulated: true
      commit: e8d63a02c7
      expected: Mutexes, Guarded
      took: 4s
      seed: 1
      runs: 1
      by: [harness, mutexes, guarded]
      proof: 'complaint: drain: took 40.175s after the faults, and the bound is 30s'
    - tag: mutant_06
      name: a deposed leader's proposals take effect
      fault: F03
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Counters via etcd; Leases
      took: 5s
      seed: 1
      runs: 1
      by: [watches, leases]
      proof: 'lease: the lease 4836987952611213 was gone 11.421456ms before its time'
    - tag: mutant_07
      name: leases expire by the wall clock
      fault: F13
      simulated: true
      commit: e8d63a02c7
      expected: Leases, Mutexes, Elections, Registry
      took: 12s
      seed: 1
      runs: 1
      by: [leases, mutexes, elections, registry]
      proof: 'lease: the lease 7697635888608582 was gone 2.321052421s before its time'
    - tag: mutant_08
      name: the log clock restarts with each leader
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Leases, Queues
      took: 4s
      seed: 1
      runs: 1
      by: [leases]
      proof: 'lease: the lease 1099511627788 is there 1.196391902s after its time, outages not counted'
    - tag: mutant_09
      name: tokens are counted per mutex, and restart
      fault: F28
      simulated: true
      commit: e8d63a02c7
      expected: Mutexes, Guarded
      took: 7s
      seed: 1
      runs: 1
      by: [mutexes, guarded]
      proof: 'refusals: acquired was refused as "LOST", which it cannot be'
    - tag: mutant_10
      name: a resumed watch begins one revision too late
      fault: F12
      simulated: true
      commit: e8d63a02c7
      expected: Watches
      took: 4s
      seed: 1
      runs: 1
      by: [registers, watches]
      proof: 'linear: the acknowledged write at 1053 is lost: the log has nothing there'
    - tag: mutant_100
      name: an expired claim keeps its lane's slot
      fault: F01
      simulated: true
      commit: da2bfa5c75
      expected: Queues
      took: 3s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'complaint: some node: "queue/limited" cannot be had 20s after everybody left it: context deadline exceeded'
    - tag: mutant_12
      name: a compaction removes the deletes at its revision
      fault: F22
      simulated: true
      commit: e8d63a02c7
      expected: Watches, Compactions
      took: 4s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: watcher 43 was not told 469, but what came after it'
    - tag: mutant_13
      name: progress runs ahead of the events
      fault: F18
      simulated: true
      commit: e8d63a02c7
      expected: Watches
      took: 10s
      seed: 2
      runs: 2
      by: [watches]
      proof: 'watch: watcher 59 was not told 4514, but what came after it'
    - tag: mutant_14
      name: compares are decided before the proposal
      fault: F12
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Lists
      took: 5s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: a refused write is in the log at 2519'
    - tag: mutant_15
      name: the SDK retries a transaction without its request ID
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Lists, Counters
      took: 13s
      seed: 2
      runs: 2
      by: [counters]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 1849'
    - tag: mutant_16
      name: the service ignores request IDs
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Lists, Counters, Queues
      took: 7s
      seed: 1
      runs: 1
      by: [registers]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 3884'
    - tag: mutant_17
      name: a snapshot omits the leases
      fault: F22
      simulated: true
      commit: e8d63a02c7
      expected: Leases, Mutexes, Registry; the harness
      took: 16s
      seed: 1
      runs: 1
      by: [watches, leases, mutexes, registry]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 1988'
    - tag: mutant_18
      name: watches miss the installation of a snapshot
      fault: F22
      simulated: true
      commit: e8d63a02c7
      expected: Watches
      took: 5s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: watcher 20 was not told 382, but what came after it'
    - tag: mutant_19
      name: an ack is accepted with any receipt
      fault: F10
      simulated: true
      commit: e8d63a02c7
      expected: Queues, Guarded
      took: 16s
      seed: 3
      runs: 3
      by: [queues]
      proof: 'locks: no order of 3 calls of "queue/0" (job 371) from 15.13675806s on explains them'
    - tag: mutant_20
      name: a lost holder has two successors
      fault: F10
      simulated: true
      commit: e8d63a02c7
      expected: Mutexes
      took: 2s
      seed: 1
      runs: 1
      by: [mutexes]
      proof: 'locks: no order of 100 calls of "mutex/1" (job 0) from 2.511749ms on explains them'
    - tag: mutant_21
      name: a new namespace has the keys of the last one
      fault: F28
      simulated: true
      commit: e8d63a02c7
      expected: Namespaces
      took: 3s
      seed: 1
      runs: 1
      by: [watches, namespaces]
      proof: 'linear: nobody wrote what is in the log at 2'
    - tag: mutant_22
      name: of many deletes only the first has its previous version
      fault: F28
      simulated: true
      commit: e8d63a02c7
      expected: Watches
      took: 4s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: was not told what "r/000000/93/4" was before 44'
    - tag: mutant_23
      name: a successor leads in the term of its predecessor
      fault: F10
      simulated: true
      commit: e8d63a02c7
      expected: Elections, Guarded
      took: 2s
      seed: 1
      runs: 1
      by: [elections]
      proof: 'locks: no order of 89 calls of "election/1" (job 0) from 2.621797ms on explains them'
    - tag: mutant_24
      name: an instance stays when its session expires
      fault: F10
      simulated: true
      commit: e8d63a02c7
      expected: Registry
      took: 13s
      seed: 9
      runs: 9
      by: [registry]
      proof: 'registry: "vc" is gone from "service-0", and still seen'
    - tag: mutant_25
      name: a job is lost with its worker
      fault: F10
      simulated: true
      commit: e8d63a02c7
      expected: Queues
      took: 2s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'queue: job 30 was enqueued, and neither acknowledged nor found in the end'
    - tag: mutant_26
      name: a local read is older than its caller's last revision
      fault: F06
      simulated: true
      commit: e8d63a02c7
      expected: Registers
      took: 3s
      seed: 1
      runs: 1
      by: [registers]
      proof: 'linear: a local read at 443 is older than 601, as it was asked for'
    - tag: mutant_51
      name: a bucket fills beyond its burst
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Rates
      took: 9s
      seed: 1
      runs: 1
      by: [rates]
      proof: 'rate: "own/7" had 50 tokens, above its burst of 10'
    - tag: mutant_52
      name: a bucket is forgotten while tokens are missing
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Rates
      took: 3s
      seed: 2
      runs: 2
      by: [rates]
      proof: 'rate: "own/4" had 10 tokens so soon after 4 were left'
    - tag: mutant_53
      name: buckets fill by the wall clock
      fault: F13
      simulated: true
      commit: e8d63a02c7
      expected: Rates
      took: 1s
      seed: 1
      runs: 1
      by: [rates]
      proof: 'rate: 3 tokens of "own/6" were refused, and 3 were left'
    - tag: mutant_54
      name: a guard checks the token but not its slot
      fault: F10
      simulated: true
      commit: e8d63a02c7
      expected: Locks
      took: 2s
      seed: 1
      runs: 1
      by: [locks]
      proof: 'holds: a write was taken under the guard of slot 0 of "locks/slots" with the token 284, which was over'
    - tag: mutant_55
      name: a freed slot admits no waiter
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Locks
      took: 5s
      seed: 2
      runs: 2
      by: [locks]
      proof: 'holds: the first in line of "locks/b" waited although there was room'
    - tag: mutant_56
      name: readers overtake a waiting writer
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Locks
      took: 3s
      seed: 1
      runs: 1
      by: [locks]
      proof: 'holds: somebody who came later got "locks/b" before the token 495'
    - tag: mutant_57
      name: small requests to a semaphore overtake a large one
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Locks
      took: 2s
      seed: 1
      runs: 1
      by: [locks]
      proof: 'holds: somebody who came later got "locks/slots" before the token 572'
    - tag: mutant_58
      name: a slot is granted twice
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Locks
      took: 6s
      seed: 2
      runs: 2
      by: [the run itself]
      proof: 'the simulator ended with exit status 2: panic: recipes: lease 6982232853823888 owns slot 1 of mutex "locks/c", which lease 0 holds [recovered, repanicked]'
    - tag: mutant_59
      name: IDs repeat after a set
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Numbers
      took: 2s
      seed: 1
      runs: 1
      by: [numbers]
      proof: 'number: the counter was at 0 after IDs up to 206 had been given'
    - tag: mutant_60
      name: a wait for a value that a counter skips never ends
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Numbers
      took: 3s
      seed: 2
      runs: 2
      by: [numbers]
      proof: 'number: somebody waits for 602, and "numbers/ids/0" is at 604'
    - tag: mutant_61
      name: a clamped add returns the requested delta
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Numbers
      took: 2s
      seed: 1
      runs: 1
      by: [numbers]
      proof: 'number: "numbers/clamped/1" was at 4 values that no change led to, and 0 outcomes are not known'
    - tag: mutant_62
      name: a bound is compared with the value before the add
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Numbers
      took: 3s
      seed: 2
      runs: 2
      by: [numbers]
      proof: 'number: an add of 4 took "numbers/seats/0" from 10 to 14, beyond its bounds'
    - tag: mutant_63
      name: a new leader repeats a schedule's last job
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Schedules
      took: 2s
      seed: 1
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/alone" has the jobs 2 and 3 for one time'
    - tag: mutant_64
      name: runs that were missed without a leader are merged
      fault: F02
      simulated: true
      commit: e8d63a02c7
      expected: Schedules
      took: 16s
      seed: 13
      runs: 13
      by: [schedules]
      proof: 'schedule: 15 times of "schedules/serial" have no job, and 14 were skipped'
    - tag: mutant_65
      name: a paused schedule keeps running
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Schedules
      took: 1s
      seed: 1
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/paused" has made jobs while it was paused'
    - tag: mutant_66
      name: an unclaimed job counts as finished
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Schedules
      took: 2s
      seed: 1
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/alone" has the job 2 before 1 was finished'
    - tag: mutant_67
      name: a round of a barrier begins when one party is missing
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Meetings
      took: 2s
      seed: 1
      runs: 1
      by: [meetings]
      proof: 'meeting: round 4 of "meetings/b" began when 2 had asked to enter'
    - tag: mutant_68
      name: a party leaves a round without waiting for the others
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Meetings
      took: 2s
      seed: 1
      runs: 1
      by: [meetings]
      proof: 'meeting: all had left, it was said, while somebody was in the round'
    - tag: mutant_69
      name: a round that should break waits for the lost party
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Meetings
      took: 3s
      seed: 2
      runs: 2
      by: [meetings]
      proof: 'meeting: 4 parties were in round 12 of "meetings/b", which is for 3'
    - tag: mutant_70
      name: a partition is reassigned before its owner releases it
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 12 of "partitions/b" for 101.61109ms'
    - tag: mutant_71
      name: a partition's guard accepts older tokens
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a write was taken at 171 under the token 144 of partition 12 of "partitions/b", which had 169 by then'
    - tag: mutant_72
      name: a lost member's partitions are not reassigned
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Partitions
      took: 3s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/a" has 6 of 16 partitions, with weight 4 of 9'
    - tag: mutant_73
      name: a member releases partitions that it still works on
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 12 of "partitions/b" for 164.800525ms'
    - tag: mutant_74
      name: members' weights are ignored
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/a" has 4 of 16 partitions, with weight 1 of 10'
    - tag: mutant_75
      name: an urgent job does not wait for the running job of its group
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Queues
      took: 11s
      seed: 3
      runs: 3
      by: [queues]
      proof: 'queue: job 460 was claimed while job 459 of its group was for another 1.104038ms'
    - tag: mutant_76
      name: closing a client turns a canceled wait into a hold
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Shutdowns
      took: 2s
      seed: 1
      runs: 1
      by: [shutdowns]
      proof: 'grant: the term "shutdowns/term/v3" was held with the token 0'
    - tag: mutant_77
      name: a disconnected waiter believes in a grant that was broken
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Breaks
      took: 2s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the term "breaks/term/v3" was still held 2.501605079s after its break, with a TTL of 2s'
    - tag: mutant_78
      name: a holder with a write-only role misses a break
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Breaks
      took: 5s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the shared-lock "breaks/shared-lock/v7" was still held 2.501463426s after its break, with a TTL of 2s'
    - tag: mutant_79
      name: native streams never open on the etcd port
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Breaks, Watches
      took: 17s
      seed: 1
      runs: 1
      by: [watches, breaks]
      proof: 'complaint: SDK clients on the etcd port: no progress (watch event) for 1m0s in a healthy cluster'
    - tag: mutant_80
      name: a dropped batch is proposed again behind later ones
      fault: F05
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Counters via etcd
      took: 53s
      seed: 9
      runs: 9
      by: [registers, counters]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 5805'
    - tag: mutant_81
      name: a read uses a ReadIndex that began before it
      fault: F11
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Lists
      took: 4s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: answered at revision 468, although 469 was known before it was called'
    - tag: mutant_82
      name: remote data does not carry the permission floor
      fault: F08
      simulated: true
      commit: e8d63a02c7
      expected: Permissions
      took: 7s
      seed: 1
      runs: 1
      by: [permissions]
      proof: 'complaint: some node: a watch at https://127.0.0.6:7400 returned "secrets/v2", which was written after the permission was revoked'
    - tag: mutant_83
      name: a remote watch source may lag behind the delivered events
      fault: F07
      simulated: true
      commit: e8d63a02c7
      expected: Registers, Watches
      took: 1m27s
      seed: 5
      runs: 5
      by: [watches]
      proof: 'watch: watcher 113 was not told 4590, but what came after it'
    - tag: mutant_84
      name: a replica is deleted on a local read of the table
      fault: F22
      simulated: true
      commit: e8d63a02c7
      expected: Counters; the harness
      took: 13s
      seed: 3
      runs: 3
      by: [harness]
      proof: 'hashes: no more than 0 of 3 replicas of shard 2 were compared'
    - tag: mutant_85
      name: a replica ID is reused
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: the harness
      took: 3m17s
      seed: 3
      runs: 3
      by: [queues, schedules]
      proof: 'queue: job 298 was enqueued, and neither acknowledged nor found in the end'
    - tag: mutant_86
      name: a late withdrawal deletes the key of a live etcd lock
      fault: F06
      simulated: true
      commit: e8d63a02c7
      expected: Workers
      took: 20s
      seed: 11
      runs: 11
      by: [workers]
      proof: 'grant: the etcd-lock "line/etcd-lock/v4" had two holders without a break, with the tokens 158 and 161'
    - tag: mutant_87
      name: a grant that is withheld after a revocation stays held
      fault: F11
      simulated: true
      commit: e8d63a02c7
      expected: Workers
      took: 6s
      seed: 2
      runs: 2
      by: [workers]
      proof: 'complaint: line/multi-lock/v3: the wait of a live session ended with ALREADY_HELD: lock mutex "line/multi-lock/v3": this session already holds the mutex; use its current token'
    - tag: mutant_88
      name: a failed downgrade takes effect
      fault: F11
      simulated: true
      commit: e8d63a02c7
      expected: Workers
      took: 16s
      seed: 7
      runs: 7
      by: [workers]
      proof: 'grant: the changing-lock "line/changing-lock/v2" had two holders without a break, with the tokens 11 and 13'
    - tag: mutant_89
      name: a learner applies what its sole voter has not stored
      fault: F31
      simulated: true
      commit: e8d63a02c7
      expected: Registers; the harness
      took: 5s
      seed: 1
      runs: 1
      by: [registers, watches]
      proof: 'linear: revision 954 has not the effects of its write'
    - tag: mutant_90
      name: a limit rejects a resent wait
      fault: F36
      simulated: true
      commit: e8d63a02c7
      expected: Counters; the harness
      took: 2s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: F36: a resent wait failed at a limit (size quota): the waiter was not told of its grant'
    - tag: mutant_91
      name: a limit rejects a worker's session
      fault: F36
      simulated: true
      commit: e8d63a02c7
      expected: Counters; the harness
      took: 2s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: F36: a new worker failed at a limit (size quota): open a session: the request had no effect, because namespace "backlog-66cc52da" uses 13107 bytes and is over its size quota of 1; finish jobs, delete and compact, or raise --max-size'
    - tag: mutant_92
      name: the status omits the memory limit
      fault: F34
      simulated: true
      commit: e8d63a02c7
      expected: Counters; the harness
      took: 4s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: status of n3: no write has succeeded for 2.504501229s, and nothing needs attention'
    - tag: mutant_93
      name: a revert overwrites a concurrent write
      fault: F37
      simulated: true
      commit: e8d63a02c7
      expected: Counters; the harness
      took: 10s
      seed: 3
      runs: 3
      by: [harness]
      proof: 'complaint: F37: after the revert of undone-57e46c05, key "285" is "value 285" and was "newer"'
    - tag: mutant_94
      name: a takeover leaves the instance with its former session
      fault: F01
      simulated: true
      commit: e8d63a02c7
      expected: Registry
      took: 1s
      seed: 1
      runs: 1
      by: [the run itself]
      proof: 'the simulator ended with exit status 2: panic: recipes: lease 1330531014340590 owns instance "ve" of "service-1", which lease 1099511627796 registered [recovered, repanicked]'
    - tag: mutant_95
      name: one job more than the limit runs
      fault: F01
      simulated: true
      commit: da2bfa5c75
      expected: Queues
      took: 4s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'complaint: some node: 5 jobs are claimed at a limit of 4'
    - tag: mutant_96
      name: one job more than a lane's limit runs
      fault: F01
      simulated: true
      commit: da2bfa5c75
      expected: Queues
      took: 4s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'complaint: some node: lane "b" counts 3 claimed jobs, not at most 2'
    - tag: mutant_97
      name: a pause with an end stops no claim
      fault: F01
      simulated: true
      commit: da2bfa5c75
      expected: Queues
      took: 17s
      seed: 3
      runs: 3
      by: [queues]
      proof: 'complaint: some node: 2 jobs were claimed during a pause'
    - tag: mutant_98
      name: a grant after a wait takes no token
      fault: F01
      simulated: true
      commit: da2bfa5c75
      expected: Queues
      took: 7s
      seed: 2
      runs: 2
      by: [queues]
      proof: 'complaint: some node: 121 jobs were claimed in 13.338230297s at a rate of 8 per second'
    - tag: mutant_99
      name: an extension ignores the time limit
      fault: F01
      simulated: true
      commit: da2bfa5c75
      expected: Queues
      took: 3s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'complaint: some node: job 8 is claimed for 186ms, and reaches its time limit of 1s in 1ms'
    - tag: mutant_nosync
      name: 'control: nothing is ever synced'
      fault: F15
      control: true
      simulated: true
      commit: e8d63a02c7
      expected: all
      took: 5s
      seed: 1
      runs: 1
      by: [harness, queues, schedules]
      proof: 'complaint: restart: took 1m0s after the faults, and the bound is 15s'
