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
    lost: 51
    updates: 3224
    guarded_lost: 0
    guarded_updates: 3175
rows:
    - fault: F05
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 116ms
      commits: [f68f4b05fa]
      again: go run ./test/faults run --fault F05 --seed 8 --nodes 3 --duration 12s --every 500ms --hold 400ms
      operations: {breaks: 249, compactions: 331, counters: 593, elections: 1300, guarded: 827, leases: 2101, lists: 626, locks: 841, meetings: 227, mutexes: 678, namespaces: 1195, numbers: 377, partitions: 488, permissions: 18, queues: 909, rates: 254, registers: 2177, registry: 853, schedules: 171, shutdowns: 20, watches: 12869}
    - fault: F20
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 3
      recovery: 49ms
      commits: [f68f4b05fa]
      again: go run ./test/faults run --fault F20 --seed 3 --nodes 3 --duration 12s --every 200ms --hold 500ms
      operations: {breaks: 349, compactions: 525, counters: 833, elections: 1910, guarded: 1131, leases: 1918, lists: 961, locks: 1278, meetings: 546, mutexes: 893, namespaces: 1747, numbers: 673, partitions: 794, permissions: 24, queues: 1686, rates: 474, registers: 3357, registry: 1146, schedules: 198, shutdowns: 20, watches: 23220}
    - fault: F21
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 5
      recovery: 134ms
      commits: [f68f4b05fa]
      again: go run ./test/faults run --fault F21 --seed 5 --nodes 3 --duration 12s --every 200ms --hold 300ms
      operations: {breaks: 352, compactions: 466, counters: 731, elections: 1502, guarded: 1034, leases: 2306, lists: 868, locks: 1122, meetings: 354, mutexes: 705, namespaces: 1660, numbers: 495, partitions: 833, permissions: 23, queues: 1414, rates: 370, registers: 2952, registry: 1106, schedules: 197, shutdowns: 28, watches: 16274}
    - fault: all
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 33
      recovery: 495ms
      commits: [f68f4b05fa]
      again: go run ./test/faults run --fault all --seed 1 --nodes 3 --duration 10m0s --injections 32 --every 300ms --hold 600ms --delay 2ms
      operations: {breaks: 1706, compactions: 3170, counters: 4820, elections: 7989, guarded: 4710, leases: 6654, lists: 5131, locks: 5305, meetings: 1977, mutexes: 3589, namespaces: 7586, numbers: 3364, partitions: 3302, permissions: 126, queues: 8731, rates: 2400, registers: 20352, registry: 6168, schedules: 1422, shutdowns: 132, watches: 134304}
    - fault: clock,load,mixed
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 18
      recovery: 205ms
      commits: [f68f4b05fa]
      again: go run ./test/faults run --fault clock,load,mixed --seed 4 --nodes 3 --duration 1m30s --injections 16 --every 200ms --hold 300ms
      operations: {breaks: 653, compactions: 1011, counters: 1720, elections: 3377, guarded: 1860, leases: 3205, lists: 1873, locks: 2143, meetings: 946, mutexes: 1660, namespaces: 3211, numbers: 1268, partitions: 1465, permissions: 59, queues: 3129, rates: 916, registers: 7106, registry: 2389, schedules: 429, shutdowns: 50, watches: 43122}
    - fault: mistakes
      profile: production
      workloads: 21
      runs: 1
      passed: 1
      injections: 14
      recovery: 204ms
      commits: [f68f4b05fa]
      again: go run ./test/faults run --fault mistakes --seed 1 --nodes 3 --duration 3m0s --injections 14 --every 200ms --hold 400ms
      operations: {breaks: 669, compactions: 1219, counters: 1881, elections: 3692, guarded: 2613, leases: 3278, lists: 2307, locks: 2590, meetings: 825, mutexes: 2040, namespaces: 3324, numbers: 1253, partitions: 1250, permissions: 55, queues: 3336, rates: 890, registers: 7688, registry: 2317, schedules: 452, shutdowns: 56, watches: 42064}
hunts:
    - commit: f68f4b05fa
      first_seed: 1010001
      duration: 30s
      runs: 426
      repeated: 8
      simulated: 5h14m8.471s
      cpu: 57m14.052s
      wall: 38m48s
      by_fault: {F01: 97, F02: 125, F03: 160, F04: 120, F05: 140, F06: 141, F07: 124, F08: 113, F09: 120, F10: 138, F11: 103, F12: 131, F13: 131, F14: 135, F15: 151, F16: 142, F17: 124, F18: 109, F19: 90, F20: 105, F21: 128, F22: 112, F28: 279, F29: 64, F31: 92, F32: 71, F33: 116, F34: 67, F35: 118, F36: 113, F37: 184}
      moves: 4356
      operations: 1971051
      waits: {drain: 22.262s, health: 970ms, moves: 2.1s, restart: 6.206s}
    - commit: f68f4b05fa
      first_seed: 1010501
      duration: 30s
      runs: 399
      failed: [1010858]
      repeated: 7
      simulated: 4h51m32.69s
      cpu: 43m3.967s
      wall: 1h1m33s
      by_fault: {F01: 95, F02: 107, F03: 104, F04: 131, F05: 129, F06: 144, F07: 107, F08: 143, F09: 122, F10: 156, F11: 117, F12: 122, F13: 127, F14: 174, F15: 110, F16: 122, F17: 113, F18: 118, F19: 59, F20: 66, F21: 105, F22: 99, F28: 245, F29: 65, F31: 79, F32: 75, F33: 133, F34: 83, F35: 140, F36: 111, F37: 120}
      moves: 3486
      operations: 2036689
      waits: {drain: 24.137s, health: 1.532s, moves: 1.8s, restart: 7.519s}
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
