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
    lost: 38
    updates: 2722
    guarded_lost: 0
    guarded_updates: 2686
rows:
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 122ms
      commits: [adf226ab16]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 200, compactions: 347, counters: 486, elections: 1262, guarded: 797, leases: 1873, lists: 569, locks: 875, meetings: 177, mutexes: 687, namespaces: 1191, numbers: 366, partitions: 433, permissions: 18, queues: 826, rates: 253, registers: 2015, registry: 875, schedules: 164, shutdowns: 19, watches: 12461}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 2
      recovery: 137ms
      commits: [adf226ab16]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 197, compactions: 415, counters: 646, elections: 1277, guarded: 874, leases: 1980, lists: 718, locks: 765, meetings: 248, mutexes: 587, namespaces: 1269, numbers: 390, partitions: 547, permissions: 14, queues: 1059, rates: 279, registers: 2676, registry: 744, schedules: 149, shutdowns: 15, watches: 14830}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 4
      recovery: 96ms
      commits: [adf226ab16]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 211, compactions: 251, counters: 427, elections: 943, guarded: 651, leases: 2153, lists: 454, locks: 561, meetings: 143, mutexes: 416, namespaces: 1009, numbers: 235, partitions: 341, permissions: 13, queues: 613, rates: 159, registers: 1387, registry: 647, schedules: 126, shutdowns: 18, watches: 11476}
    - fault: all
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 33
      recovery: 529ms
      commits: [adf226ab16]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 1204, compactions: 2475, counters: 3751, elections: 6549, guarded: 4140, leases: 5673, lists: 4391, locks: 4056, meetings: 1173, mutexes: 3237, namespaces: 5699, numbers: 2484, partitions: 2345, permissions: 119, queues: 6482, rates: 1703, registers: 15488, registry: 5374, schedules: 1045, shutdowns: 115, watches: 91277}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 838ms
      commits: [adf226ab16]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 536, compactions: 741, counters: 1273, elections: 2749, guarded: 1696, leases: 2683, lists: 1416, locks: 1990, meetings: 672, mutexes: 1416, namespaces: 2059, numbers: 958, partitions: 984, permissions: 49, queues: 2507, rates: 650, registers: 5253, registry: 2192, schedules: 415, shutdowns: 45, watches: 38812}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 129ms
      commits: [adf226ab16]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 577, compactions: 965, counters: 1491, elections: 2941, guarded: 2147, leases: 3374, lists: 1778, locks: 2248, meetings: 706, mutexes: 1730, namespaces: 2788, numbers: 1056, partitions: 1176, permissions: 46, queues: 2669, rates: 750, registers: 5903, registry: 2198, schedules: 398, shutdowns: 46, watches: 34871}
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
    - commit: adf226ab16
      first_seed: 1001101
      duration: 2m0s
      runs: 57
      repeated: 2
      simulated: 2h11m38.094s
      cpu: 31m55.348s
      wall: 45m10s
      by_fault: {F01: 29, F02: 70, F03: 44, F04: 119, F05: 104, F06: 68, F07: 53, F08: 30, F09: 39, F10: 42, F11: 25, F12: 84, F13: 113, F14: 102, F15: 114, F16: 44, F17: 59, F18: 32, F19: 31, F20: 59, F21: 62, F22: 45, F28: 266, F29: 33, F31: 31, F32: 28, F33: 29, F34: 47, F35: 89, F36: 59, F37: 122}
      moves: 1696
      operations: 1711210
      waits: {drain: 12.95s, health: 798ms, moves: 2ms, restart: 7.273s}
    - commit: 5a583c5f94
      first_seed: 1001201
      duration: 2m0s
      runs: 110
      failed: [1001261]
      repeated: 5
      simulated: 4h13m4.706s
      cpu: 56m19.133s
      wall: 1h23m12s
      by_fault: {F01: 125, F02: 136, F03: 150, F04: 123, F05: 75, F06: 245, F07: 121, F08: 121, F09: 98, F10: 159, F11: 111, F12: 158, F13: 157, F14: 211, F15: 151, F16: 66, F17: 152, F18: 67, F19: 81, F20: 62, F21: 138, F22: 85, F28: 252, F29: 46, F31: 76, F32: 62, F33: 86, F34: 80, F35: 108, F36: 76, F37: 70}
      moves: 1724
      operations: 3205073
      waits: {drain: 21.911s, health: 752ms, moves: 1.381s, restart: 8.087s}
planted:
    - tag: mutant_01
      name: acknowledge before the log is synced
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
      name: the applied index is a commit of its own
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
      name: a follower answers linearizable reads by itself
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
      name: a leader reads without asking a majority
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
      name: what a deposed leader proposed counts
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
      name: leases live by the wall clock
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
      name: tokens are counted by each mutex, and begin again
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
      name: a compaction takes the deletes of its revision along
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
      name: the SDK sends a transaction again without its id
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
      name: the service ignores request ids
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
      name: a snapshot leaves the leases out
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
      name: watches are not told of a replaced state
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
      name: an ack is taken with any receipt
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
      name: a lost holder is followed by two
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
      name: a job is gone with the worker that had it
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
      name: a local read goes back behind what its caller has seen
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
      name: a guard asks for a token and not for its slot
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
      name: a place that is left lets nobody in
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
      name: readers pass a writer that waits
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
      name: small takes of a semaphore pass a large one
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
      name: a slot is given twice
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
      name: IDs are given twice after a set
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
      name: who waits for a value that a counter passes waits for ever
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
      name: a clamped add answers what was asked for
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
      name: a new leader makes the last job again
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
      name: times without a leader get one job together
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
      name: a schedule that is paused goes on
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
      name: a job that nobody has taken yet counts as finished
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
      name: who leaves a round does not wait for the others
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
      name: a round that is to break waits for the lost party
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
      name: a partition is given away before its owner lets go of it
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
      name: the guard of a partition takes older tokens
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
      name: what a lost member had is given to nobody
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
      name: a member lets go of partitions that it still works on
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
      name: the weights of members count for nothing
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
      name: an urgent job does not wait for the one of its group that runs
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
      name: a read is answered by a ReadIndex that began before it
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
      name: a remote source may be behind what was passed on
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
