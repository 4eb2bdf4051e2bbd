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
planted:
    - tag: mutant_04
      name: a leader reads without confirming its quorum
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Registers, Lists
      took: 1m24s
      seed: 4
      runs: 3
      by: [registers, leases]
      proof: 'linear: answered at revision 3847, although 3848 was known before it was called'
    - tag: mutant_06
      name: a deposed leader's proposals take effect
      fault: F01,F03,F14,F28,F40
      simulated: true
      commit: dadb0ab200
      expected: Registers, Counters via etcd; Leases
      took: 7m51s
      seed: 21
      runs: 1
      by: [watches, leases]
      proof: 'lease: the lease 8277178467921459 was gone 829.657972ms before its time'
    - tag: mutant_105
      name: the SDK attaches both presence streams at one index
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: dadb0ab200
      expected: Workers
      took: 33s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'disconnect: the session 7442242478040850 or its grant remained 669.90633ms after its client was killed, with a grace period of 56ms'
    - tag: mutant_106
      name: a denied write is proposed
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: dadb0ab200
      expected: Permissions
      took: 33s
      seed: 1
      runs: 1
      by: [workers, permissions]
      proof: 'complaint: some node: a waiter is not served after 15s in a healthy cluster: "line/shared-lock/v9" in workers-0; c83 is releasing; c99 is waiting; c108 is waiting'
    - tag: mutant_107
      name: expiry is three seconds late
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Leases, Timers
      took: 1m24s
      seed: 4
      runs: 1
      by: [leases, workers, timers, data-scenarios]
      proof: 'lease: the lease 3720345161403387 is there 2.441323136s after its time, outages not counted'
    - tag: mutant_108
      name: the delay of a job is ignored
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Queues, Timers
      took: 1m24s
      seed: 4
      runs: 1
      by: [queues, timers]
      proof: 'queue: Q10: job 24 with a delay of 102ms was claimed within 13.485749ms'
    - tag: mutant_109
      name: a lock-delay is half as long
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Timers
      took: 1m24s
      seed: 4
      runs: 1
      by: [timers]
      proof: 'timer: M9: the lock-delay after a break of 1.04s ended within 557.242248ms'
    - tag: mutant_13
      name: progress runs ahead of the events
      fault: F04,F06,F10,F18
      simulated: true
      commit: dadb0ab200
      expected: Watches
      took: 7m32s
      seed: 19
      runs: 2
      by: [watches]
      proof: 'watch: watcher 5 was not told 165, but what came after it'
    - tag: mutant_15
      name: the SDK retries a transaction without its request ID
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: dadb0ab200
      expected: Registers, Lists, Counters
      took: 33s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'linear: nobody wrote what is in the log at 67'
    - tag: mutant_18
      name: watches miss the installation of a snapshot
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Watches
      took: 1m24s
      seed: 4
      runs: 1
      by: [watches, schedules]
      proof: 'watch: watcher 25 was not told 257, but what came after it'
    - tag: mutant_26
      name: a local read is older than its caller's last revision
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Registers
      took: 1m24s
      seed: 4
      runs: 1
      by: [registers]
      proof: 'linear: a local read at 1 is older than 1626, as it was asked for'
    - tag: mutant_53
      name: buckets fill by the wall clock
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Rates
      took: 1m24s
      seed: 4
      runs: 1
      by: [rates]
      proof: 'rate: 3 tokens of "own/131" were refused, and 4 were left'
    - tag: mutant_80
      name: a dropped batch is proposed again behind later ones
      fault: ""
      simulated: true
      commit: dadb0ab200
      expected: Registers, Counters via etcd
      took: 0s
      seed: 0
      runs: 25
      by: []
      proof: ""
    - tag: mutant_81
      name: a read uses a ReadIndex that began before it
      fault: F06,F13,F28,F31,F35
      simulated: true
      commit: dadb0ab200
      expected: Registers, Lists
      took: 1m24s
      seed: 4
      runs: 1
      by: [registers, timers]
      proof: 'linear: answered at revision 2171, although 2172 was known before it was called'
    - tag: mutant_82
      name: remote data does not carry the permission floor
      fault: F02,F06,F13,F37
      simulated: true
      commit: dadb0ab200
      expected: Permissions
      took: 8m42s
      seed: 22
      runs: 1
      by: [permissions]
      proof: 'complaint: some node: a watch at https://127.0.0.5:7400 returned "secrets/vbi", which was written after the permission was revoked'
    - tag: mutant_83
      name: a remote watch source may lag behind the delivered events
      fault: ""
      simulated: true
      commit: dadb0ab200
      expected: Registers, Watches
      took: 0s
      seed: 0
      runs: 25
      by: []
      proof: ""
    - tag: mutant_84
      name: a replica is deleted on a local read of the table
      fault: F02,F07,F11,F22,F28
      simulated: true
      commit: dadb0ab200
      expected: Counters; the harness
      took: 48s
      seed: 2
      runs: 1
      by: [harness]
      proof: 'hashes: no more than 0 of 3 replicas of shard 2 were compared'
    - tag: mutant_86
      name: a late withdrawal deletes the key of a live etcd lock
      fault: F01,F06,F09,F10,F12
      simulated: true
      commit: dadb0ab200
      expected: Workers
      took: 33s
      seed: 1
      runs: 1
      by: [workers]
      proof: 'grant: the etcd-campaign "line/etcd-campaign/vts" had two holders without a break, with the tokens 1419 and 1496'
    - tag: mutant_89
      name: a learner applies what its sole voter has not stored
      fault: F06,F15,F31,F42
      simulated: true
      commit: dadb0ab200
      expected: Registers; the harness
      took: 7m42s
      seed: 20
      runs: 2
      by: [schedules]
      proof: 'schedule: "schedules/paused" has made 47 jobs, and 0 were found'
