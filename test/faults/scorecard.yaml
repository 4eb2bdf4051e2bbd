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
hunts:
    - commit: d3ee1bf54e
      first_seed: 1011501
      duration: 30s
      runs: 543
      repeated: 10
      simulated: 6h41m32.157s
      cpu: 58m33.438s
      wall: 44m4s
      by_fault: {F01: 205, F02: 168, F03: 119, F04: 184, F05: 150, F06: 149, F07: 167, F08: 179, F09: 192, F10: 171, F11: 148, F12: 158, F13: 168, F14: 179, F15: 151, F16: 170, F17: 154, F18: 181, F19: 153, F20: 131, F21: 128, F22: 135, F28: 340, F29: 105, F31: 90, F32: 85, F33: 109, F34: 122, F35: 160, F36: 180, F37: 179}
      moves: 5431
      operations: 2489725
      waits: {drain: 25.787s, health: 1.749s, moves: 862ms, restart: 7.586s}
    - commit: d3ee1bf54e
      first_seed: 1012101
      duration: 30s
      runs: 1421
      repeated: 28
      simulated: 17h22m25.761s
      cpu: 2h22m3.181s
      wall: 2h21m22s
      by_fault: {F01: 451, F02: 372, F03: 368, F04: 413, F05: 482, F06: 468, F07: 424, F08: 497, F09: 352, F10: 488, F11: 372, F12: 394, F13: 487, F14: 514, F15: 436, F16: 434, F17: 395, F18: 451, F19: 316, F20: 314, F21: 343, F22: 312, F28: 863, F29: 255, F31: 231, F32: 242, F33: 381, F34: 286, F35: 417, F36: 434, F37: 504}
      moves: 16836
      operations: 6910866
      waits: {drain: 25.328s, health: 1.123s, moves: 2.92s, restart: 8.263s}
planted:
    - tag: mutant_01
      name: a write is acknowledged before the log is synced
      fault: F15
      simulated: true
      commit: d3ee1bf54e
      expected: all
      took: 3s
      seed: 1
      runs: 1
      by: [harness, queues]
      proof: 'complaint: restart: took 1m0s after the faults, and the bound is 15s'
    - tag: mutant_02
      name: the applied index is committed separately
      fault: F02
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Queues, all via etcd
      took: 53s
      seed: 4
      runs: 4
      by: [harness]
      proof: 'complaint: log of n3: {"level":"error","node":"n3","shard":1,"reason":"its hash at entry 189 differs from the majority''s","time":"2026-01-01T00:00:34.909051069Z","message":"the replica is damaged and has been quarantined"}'
    - tag: mutant_03
      name: a follower serves linearizable reads locally
      fault: F06
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Lists
      took: 3s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: answered at revision 475, although 484 was known before it was called'
    - tag: mutant_04
      name: a leader reads without confirming its quorum
      fault: F03
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Lists
      took: 3s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: answered at revision 478, although 532 was known before it was called'
    - tag: mutant_05
      name: a mutex goes to a waiter whose session has ended
      fault: F10
      simulated: true
      commit: d3ee1bf54e
      expected: Mutexes, Guarded
      took: 6s
      seed: 1
      runs: 1
      by: [mutexes, guarded]
      proof: 'complaint: SDK clients on the client port: no progress (acquired) for 1m0s in a healthy cluster'
    - tag: mutant_06
      name: a deposed leader's proposals take effect
      fault: F03
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Counters via etcd; Leases
      took: 4s
      seed: 1
      runs: 1
      by: [watches, leases]
      proof: 'lease: the lease 5031374300112430 was gone 916.52713ms before its time'
    - tag: mutant_07
      name: leases expire by the wall clock
      fault: F13
      simulated: true
      commit: d3ee1bf54e
      expected: Leases, Mutexes, Elections, Registry
      took: 8s
      seed: 1
      runs: 1
      by: [leases, registry]
      proof: 'lease: the lease 3921960342833283 was gone 2.400984779s before its time'
    - tag: mutant_08
      name: the log clock restarts with each leader
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Leases, Queues
      took: 4s
      seed: 1
      runs: 1
      by: [leases]
      proof: 'lease: the lease 1099511627789 is there 1.19640598s after its time, outages not counted'
    - tag: mutant_09
      name: tokens are counted per mutex, and restart
      fault: F28
      simulated: true
      commit: d3ee1bf54e
      expected: Mutexes, Guarded
      took: 4s
      seed: 1
      runs: 1
      by: [mutexes, guarded]
      proof: 'refusals: acquired was refused as "LOST", which it cannot be'
    - tag: mutant_10
      name: a resumed watch begins one revision too late
      fault: F12
      simulated: true
      commit: d3ee1bf54e
      expected: Watches
      took: 3s
      seed: 1
      runs: 1
      by: [registers, watches]
      proof: 'linear: the acknowledged write at 880 is lost: the log has nothing there'
    - tag: mutant_100
      name: an expired claim keeps its lane's slot
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 3s
      seed: 1
      runs: 1
      by: [queues]
      proof: |-
        complaint: some node: "queue/limited" cannot be had 20s after everybody left it: count the jobs of "queue/limited": context deadline exceeded
        list the lanes of "queue/limited": context deadline exceeded
    - tag: mutant_101
      name: one closed presence stream disconnects a session
      fault: F01
      simulated: true
      commit: "2499058183"
      expected: Workers
      took: 4s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'disconnect: the cluster ended the session 2684868394825513 before its client''s hold-until: the session expired because it was disconnected: the nodes saw both presence streams close'
    - tag: mutant_102
      name: the server waits for half of the grace period
      fault: F01
      simulated: true
      commit: "2499058183"
      expected: Workers
      took: 4s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'grant: the semaphore "line/semaphore/v3" had two holders without a break, with the tokens 8 and 9'
    - tag: mutant_103
      name: a node does not report the second presence stream
      fault: F01
      simulated: true
      commit: "2499058183"
      expected: Workers
      took: 4s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'disconnect: the session 2171507878910931 or its grant remained 1.05031164s after its client was killed, with a grace period of 55ms'
    - tag: mutant_104
      name: the SDK keeps its hold-until after a disconnect
      fault: F01
      simulated: true
      commit: "2499058183"
      expected: Workers
      took: 4s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'grant: the semaphore "line/semaphore/v3" had two holders without a break, with the tokens 8 and 12'
    - tag: mutant_105
      name: the SDK attaches both presence streams at one index
      fault: F01
      simulated: true
      commit: "2499058183"
      expected: Workers
      took: 7s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'disconnect: the session 1955719229983641 or its grant remained 945.261147ms after its client was killed, with a grace period of 66ms'
    - tag: mutant_11
      name: a slow watch loses changes in silence
      fault: F27
      commit: d3ee1bf54e
      expected: Watches; the harness
      took: 1m29s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: F27: a watch that was not read during 739 writes told 0 of the 16 changes of the acknowledged revision 397, and then of 742'
    - tag: mutant_12
      name: a compaction removes the deletes at its revision
      fault: F22
      simulated: true
      commit: d3ee1bf54e
      expected: Watches, Compactions
      took: 3s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: watcher 108 was not told 1507, but what came after it'
    - tag: mutant_13
      name: progress runs ahead of the events
      fault: F18
      simulated: true
      commit: d3ee1bf54e
      expected: Watches
      took: 21s
      seed: 4
      runs: 4
      by: [registers, watches]
      proof: 'linear: the acknowledged write at 364 is lost: the log has nothing there'
    - tag: mutant_14
      name: compares are decided before the proposal
      fault: F12
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Lists
      took: 3s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: a refused write is in the log at 2512'
    - tag: mutant_15
      name: the SDK retries a transaction without its request ID
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Lists, Counters
      took: 10s
      seed: 2
      runs: 2
      by: [registers]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 8115'
    - tag: mutant_16
      name: the service ignores request IDs
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Lists, Counters, Queues
      took: 5s
      seed: 1
      runs: 1
      by: [registers, watches]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 1586'
    - tag: mutant_17
      name: a snapshot omits the leases
      fault: F22
      simulated: true
      commit: d3ee1bf54e
      expected: Leases, Mutexes, Registry; the harness
      took: 9s
      seed: 1
      runs: 1
      by: [harness, watches, leases, mutexes, registry]
      proof: 'hashes: shard 2 at index 8106 is 2835a5045ee91736 on n2 and c6c3c3985ca056f8 on n1'
    - tag: mutant_18
      name: watches miss the installation of a snapshot
      fault: F22
      simulated: true
      commit: d3ee1bf54e
      expected: Watches
      took: 4s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: watcher 20 was not told 375, but what came after it'
    - tag: mutant_19
      name: an ack is accepted with any receipt
      fault: F10
      simulated: true
      commit: d3ee1bf54e
      expected: Queues, Guarded
      took: 6s
      seed: 2
      runs: 2
      by: [queues]
      proof: 'locks: no order of 5 calls of "queue/0" (job 69) from 6.117625959s on explains them'
    - tag: mutant_20
      name: a lost holder has two successors
      fault: F10
      simulated: true
      commit: d3ee1bf54e
      expected: Mutexes
      took: 2s
      seed: 1
      runs: 1
      by: [mutexes]
      proof: 'locks: no order of 105 calls of "mutex/0" (job 0) from 2.576835ms on explains them'
    - tag: mutant_21
      name: a new namespace has the keys of the last one
      fault: F28
      simulated: true
      commit: d3ee1bf54e
      expected: Namespaces
      took: 2s
      seed: 1
      runs: 1
      by: [watches, namespaces]
      proof: 'linear: nobody wrote what is in the log at 1767225611328001'
    - tag: mutant_22
      name: of many deletes only the first has its previous version
      fault: F28
      simulated: true
      commit: d3ee1bf54e
      expected: Watches
      took: 3s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: was not told what "r/000000/93/4" was before 57'
    - tag: mutant_23
      name: a successor leads in the term of its predecessor
      fault: F10
      simulated: true
      commit: d3ee1bf54e
      expected: Elections, Guarded
      took: 2s
      seed: 1
      runs: 1
      by: [elections]
      proof: 'locks: no order of 93 calls of "election/1" (job 0) from 2.758336ms on explains them'
    - tag: mutant_24
      name: an instance stays when its session expires
      fault: F10
      simulated: true
      commit: d3ee1bf54e
      expected: Registry
      took: 8s
      seed: 9
      runs: 9
      by: [registry]
      proof: 'registry: "v4" is gone from "service-0", and still seen'
    - tag: mutant_25
      name: a job is lost with its worker
      fault: F10
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 2s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'queue: job 22 was enqueued, and neither acknowledged nor found in the end'
    - tag: mutant_26
      name: a local read is older than its caller's last revision
      fault: F06
      simulated: true
      commit: d3ee1bf54e
      expected: Registers
      took: 2s
      seed: 1
      runs: 1
      by: [registers]
      proof: 'linear: a local read at 689 is older than 774, as it was asked for'
    - tag: mutant_51
      name: a bucket fills beyond its burst
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Rates
      took: 7s
      seed: 1
      runs: 1
      by: [rates]
      proof: 'rate: "own/2" had 13 tokens, above its burst of 10'
    - tag: mutant_52
      name: a bucket is forgotten while tokens are missing
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Rates
      took: 2s
      seed: 2
      runs: 2
      by: [rates]
      proof: 'rate: "own/4" had 10 tokens so soon after 1 were left'
    - tag: mutant_53
      name: buckets fill by the wall clock
      fault: F13
      simulated: true
      commit: d3ee1bf54e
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
      commit: d3ee1bf54e
      expected: Locks
      took: 1s
      seed: 1
      runs: 1
      by: [locks]
      proof: 'holds: a write was taken under the guard of slot 1 of "locks/c" with the token 248, which was over'
    - tag: mutant_55
      name: a freed slot admits no waiter
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Locks
      took: 4s
      seed: 2
      runs: 2
      by: [locks]
      proof: 'holds: the first in line of "locks/slots" waited although there was room'
    - tag: mutant_56
      name: readers overtake a waiting writer
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Locks
      took: 2s
      seed: 1
      runs: 1
      by: [locks]
      proof: 'holds: somebody who came later got "locks/b" before the token 71'
    - tag: mutant_57
      name: small requests to a semaphore overtake a large one
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Locks
      took: 8s
      seed: 3
      runs: 3
      by: [locks]
      proof: 'holds: somebody who came later got "locks/slots" before the token 566'
    - tag: mutant_58
      name: a slot is granted twice
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Locks
      took: 2s
      seed: 1
      runs: 1
      by: [the run itself]
      proof: 'the simulator ended with exit status 2: panic: recipes: lease 4811866781669185 owns slot 1 of mutex "locks/b", which lease 0 holds [recovered, repanicked]'
    - tag: mutant_59
      name: IDs repeat after a set
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Numbers
      took: 1s
      seed: 1
      runs: 1
      by: [numbers]
      proof: 'number: the counter was at 13 after IDs up to 21 had been given'
    - tag: mutant_60
      name: a wait for a value that a counter skips never ends
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Numbers
      took: 1s
      seed: 1
      runs: 1
      by: [numbers]
      proof: 'number: somebody waits for 200, and "numbers/ids/1" is at 201'
    - tag: mutant_61
      name: a clamped add returns the requested delta
      fault: F01
      simulated: true
      commit: d3ee1bf54e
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
      commit: d3ee1bf54e
      expected: Numbers
      took: 1s
      seed: 1
      runs: 1
      by: [numbers]
      proof: 'number: an add of 4 took "numbers/seats/1" from 11 to 15, beyond its bounds'
    - tag: mutant_63
      name: a new leader repeats a schedule's last job
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Schedules
      took: 1s
      seed: 1
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/paused" has the jobs 4 and 5 for one time'
    - tag: mutant_64
      name: runs that were missed without a leader are merged
      fault: F02
      simulated: true
      commit: d3ee1bf54e
      expected: Schedules
      took: 3s
      seed: 2
      runs: 2
      by: [schedules]
      proof: 'schedule: 1 times of "schedules/all" have no job, and 0 were skipped'
    - tag: mutant_65
      name: a paused schedule keeps running
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Schedules
      took: 2s
      seed: 1
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/paused" has made jobs while it was paused'
    - tag: mutant_66
      name: an unclaimed job counts as finished
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Schedules
      took: 1s
      seed: 1
      runs: 1
      by: [schedules]
      proof: 'schedule: "schedules/alone" has the job 2 before 1 was finished'
    - tag: mutant_67
      name: a round of a barrier begins when one party is missing
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Meetings
      took: 2s
      seed: 1
      runs: 1
      by: [meetings]
      proof: 'meeting: round 3 of "meetings/b" began when 2 had asked to enter'
    - tag: mutant_68
      name: a party leaves a round without waiting for the others
      fault: F01
      simulated: true
      commit: d3ee1bf54e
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
      commit: d3ee1bf54e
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
      commit: d3ee1bf54e
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 12 of "partitions/b" for 733.356651ms'
    - tag: mutant_71
      name: a partition's guard accepts older tokens
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a write was taken at 142 under the token 96 of partition 2 of "partitions/b", which had 137 by then'
    - tag: mutant_72
      name: a lost member's partitions are not reassigned
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/a" has 6 of 16 partitions, with weight 4 of 9'
    - tag: mutant_73
      name: a member releases partitions that it still works on
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 7 of "partitions/b" for 451.317507ms'
    - tag: mutant_74
      name: members' weights are ignored
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Partitions
      took: 2s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/b" has 4 of 16 partitions, with weight 1 of 10'
    - tag: mutant_75
      name: an urgent job does not wait for the running job of its group
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 5s
      seed: 2
      runs: 2
      by: [queues]
      proof: 'queue: job 74 was claimed while job 76 of its group was for another 4.539236ms'
    - tag: mutant_76
      name: closing a client turns a canceled wait into a hold
      fault: F01
      simulated: true
      commit: d3ee1bf54e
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
      commit: d3ee1bf54e
      expected: Breaks
      took: 2s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the term "breaks/term/v1" was still held 2.50132919s after its break, with a TTL of 2s'
    - tag: mutant_78
      name: a holder with a write-only role misses a break
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Breaks
      took: 4s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the shared-lock "breaks/shared-lock/v7" was still held 2.502113229s after its break, with a TTL of 2s'
    - tag: mutant_79
      name: native streams never open on the etcd port
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Breaks, Watches
      took: 12s
      seed: 1
      runs: 1
      by: [watches, breaks]
      proof: 'complaint: SDK clients on the etcd port: no progress (watch event) for 1m0s in a healthy cluster'
    - tag: mutant_80
      name: a dropped batch is proposed again behind later ones
      fault: F05
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Counters via etcd
      took: 29s
      seed: 7
      runs: 7
      by: [watches]
      proof: 'linear: nobody deleted what the log says was deleted at 1467'
    - tag: mutant_81
      name: a read uses a ReadIndex that began before it
      fault: F11
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Lists
      took: 3s
      seed: 1
      runs: 1
      by: [registers, lists]
      proof: 'linear: answered at revision 427, although 433 was known before it was called'
    - tag: mutant_82
      name: remote data does not carry the permission floor
      fault: F08
      simulated: true
      commit: d3ee1bf54e
      expected: Permissions
      took: 6s
      seed: 1
      runs: 1
      by: [permissions]
      proof: 'complaint: some node: a watch at https://127.0.0.3:7400 returned "secrets/v2", which was written after the permission was revoked'
    - tag: mutant_83
      name: a remote watch source may lag behind the delivered events
      fault: F07
      simulated: true
      commit: d3ee1bf54e
      expected: Registers, Watches
      took: 8s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: watcher 97 was not told 1977, but what came after it'
    - tag: mutant_84
      name: a replica is deleted on a local read of the table
      fault: F22
      simulated: true
      commit: d3ee1bf54e
      expected: Counters; the harness
      took: 2s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'hashes: no more than 0 of 3 replicas of shard 2 were compared'
    - tag: mutant_85
      name: a replica ID is reused
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: the harness
      took: 12s
      seed: 1
      runs: 1
      by: [harness, schedules]
      proof: 'hashes: no more than 0 of 3 replicas of shard 2 were compared'
    - tag: mutant_86
      name: a late withdrawal deletes the key of a live etcd lock
      fault: F06
      simulated: true
      commit: d3ee1bf54e
      expected: Workers
      took: 15s
      seed: 12
      runs: 12
      by: [workers]
      proof: 'grant: the etcd-lock "line/etcd-lock/v2" had two holders without a break, with the tokens 95 and 103'
    - tag: mutant_87
      name: a grant that is withheld after a revocation stays held
      fault: F11
      simulated: true
      commit: d3ee1bf54e
      expected: Workers
      took: 9s
      seed: 4
      runs: 4
      by: [workers]
      proof: 'complaint: line/term/v3: the wait of a live session ended with ALREADY_HELD: campaign for election "line/term/v3": this session is already the leader; use its current token'
    - tag: mutant_88
      name: a failed downgrade takes effect
      fault: F11
      simulated: true
      commit: d3ee1bf54e
      expected: Workers
      took: 2s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'grant: the changing-lock "line/changing-lock/v4" had two holders without a break, with the tokens 159 and 162'
    - tag: mutant_89
      name: a learner applies what its sole voter has not stored
      fault: F31
      simulated: true
      commit: d3ee1bf54e
      expected: Registers; the harness
      took: 6s
      seed: 1
      runs: 1
      by: [registers, watches]
      proof: 'linear: read at 961: ["r/hot/3/", "r/hot/30"): answered 6 keys "r/hot/3/0"="v15l"@937 v4 "r/hot/3/1"="v11q"@847 v2 "r/hot/3/3"="v131"@869 v9, the log says 6 keys "r/hot/3/0"="v15l"@937 v4 "r/hot/3/1"="v11q"@847 v2 "r/hot/3/3"="v15m"@938 v10'
    - tag: mutant_90
      name: a limit rejects a resent wait
      fault: F36
      simulated: true
      commit: d3ee1bf54e
      expected: Counters; the harness
      took: 1s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: F36: a resent wait failed at a limit (size quota): the waiter was not told of its grant'
    - tag: mutant_91
      name: a limit rejects a worker's session
      fault: F36
      simulated: true
      commit: d3ee1bf54e
      expected: Counters; the harness
      took: 1s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: F36: a new worker failed at a limit (size quota): open a session: the request had no effect, because namespace "backlog-66cc52da" uses 13618 bytes and is over its size quota of 1; finish jobs, delete and compact, or raise --max-size'
    - tag: mutant_92
      name: the status omits the memory limit
      fault: F34
      simulated: true
      commit: d3ee1bf54e
      expected: Counters; the harness
      took: 3s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: status of n3: no write has succeeded for 2.503594652s, and nothing needs attention'
    - tag: mutant_93
      name: a revert overwrites a concurrent write
      fault: F37
      simulated: true
      commit: d3ee1bf54e
      expected: Counters; the harness
      took: 7s
      seed: 3
      runs: 3
      by: [harness]
      proof: 'complaint: F37: after the revert of undone-57e46c05, key "285" is "value 285" and was "newer"'
    - tag: mutant_94
      name: a takeover leaves the instance with its former session
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Registry
      took: 1s
      seed: 1
      runs: 1
      by: [the run itself]
      proof: 'the simulator ended with exit status 2: panic: recipes: lease 3580748201215280 owns instance "vj" of "service-1", which lease 1099511627797 registered [recovered, repanicked]'
    - tag: mutant_95
      name: one job more than the limit runs
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 3s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'complaint: some node: 5 jobs are claimed at a limit of 4'
    - tag: mutant_96
      name: one job more than a lane's limit runs
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 2s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'complaint: some node: lane "b" counts 3 claimed jobs, not at most 2'
    - tag: mutant_97
      name: a pause with an end stops no claim
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 11s
      seed: 3
      runs: 3
      by: [queues]
      proof: 'complaint: some node: 3 jobs were claimed during a pause'
    - tag: mutant_98
      name: a grant after a wait takes no token
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 5s
      seed: 2
      runs: 2
      by: [queues]
      proof: 'complaint: some node: 121 jobs were claimed in 13.336853448s at a rate of 8 per second'
    - tag: mutant_99
      name: an extension ignores the time limit
      fault: F01
      simulated: true
      commit: d3ee1bf54e
      expected: Queues
      took: 2s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'complaint: some node: job 8 is claimed for 184ms, and reaches its time limit of 1s in 1ms'
    - tag: mutant_nosync
      name: 'control: nothing is ever synced'
      fault: F15
      control: true
      simulated: true
      commit: d3ee1bf54e
      expected: all
      took: 5s
      seed: 1
      runs: 1
      by: [harness, queues, schedules]
      proof: 'complaint: restart: took 1m0s after the faults, and the bound is 15s'
