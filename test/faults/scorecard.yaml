runs: 118
passed: 118
hours: 3.2
faults: [F01, F02, F03, F04, F05, F06, F07, F08, F09, F10, F11, F12, F13, F14, F15, F16, F17, F18, F19, F20, F21, F22, F23, F24, F25, F26, F27, F28, F29, F30]
kills_of_one: 471
kills_of_all: 115
power_losses_of_one: 295
power_losses_of_all: 235
outage:
    times: 340
    p50: 923
    p99: 1231
    max: 1237
control:
    lost: 1431
    updates: 113852
    guarded_lost: 0
    guarded_updates: 112543
rows:
    - fault: F01
      profile: open
      workloads: 12
      runs: 4
      passed: 4
      injections: 435
      recovery: 1.08s
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F01 --seed 6 --nodes 3 --duration 7m0s --profile open --every 200ms --hold 300ms
      operations: {compactions: 32513, counters: 63614, elections: 40328, guarded: 16591, leases: 54802, lists: 60495, mutexes: 10213, namespaces: 55079, queues: 110454, registers: 304916, registry: 35168, watches: 1199918}
    - fault: F02
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 82
      recovery: 2.04s
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F02 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms
      operations: {compactions: 3827, counters: 8097, elections: 4281, guarded: 1685, leases: 11190, lists: 7493, mutexes: 854, namespaces: 6074, queues: 14811, registers: 36727, registry: 5258, watches: 184676}
    - fault: F03
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 80
      recovery: 1.141s
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F03 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 8001, counters: 16632, elections: 9271, guarded: 5715, leases: 17964, lists: 18321, mutexes: 3658, namespaces: 10963, queues: 28801, registers: 95947, registry: 7049, watches: 354876}
    - fault: F04
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 94
      recovery: 3.355s
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F04 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1s
      operations: {compactions: 3265, counters: 6103, elections: 4505, guarded: 1967, leases: 9871, lists: 5265, mutexes: 1159, namespaces: 4561, queues: 9957, registers: 27111, registry: 4477, watches: 130150}
    - fault: F05
      profile: open
      workloads: 12
      runs: 5
      passed: 5
      injections: 97
      recovery: 349ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536, 9a69d8b158]
      again: go run ./test/faults run --fault F05 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms
      operations: {compactions: 23362, counters: 44235, elections: 35844, guarded: 18376, leases: 41750, lists: 43992, mutexes: 13481, namespaces: 34306, queues: 74601, registers: 219612, registry: 22673, watches: 804637}
    - fault: F06
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 74
      recovery: 1.185s
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F06 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 6782, counters: 14744, elections: 7770, guarded: 5248, leases: 18750, lists: 18037, mutexes: 3421, namespaces: 6126, queues: 25439, registers: 94658, registry: 5740, watches: 367427}
    - fault: F06,F07,F08,F09,F10
      profile: open
      workloads: 12
      runs: 2
      passed: 2
      injections: 20
      recovery: 74ms
      commits: [8154733ba8, 9a69d8b158]
      again: go run ./test/faults run --fault F06,F07,F08,F09,F10 --seed 1 --nodes 3 --duration 1m0s --profile open --injections 10 --every 300ms --hold 1.5s
      operations: {compactions: 3667, counters: 7784, elections: 4401, guarded: 3548, leases: 10625, lists: 9404, mutexes: 2487, namespaces: 3726, queues: 13049, registers: 48494, registry: 2770, watches: 150715}
    - fault: F07
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 61
      recovery: 244ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F07 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 9394, counters: 19673, elections: 11252, guarded: 8912, leases: 22971, lists: 25120, mutexes: 5991, namespaces: 9496, queues: 32447, registers: 135346, registry: 6411, watches: 477353}
    - fault: F08
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 99
      recovery: 267ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F08 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 19556, counters: 40793, elections: 28104, guarded: 18688, leases: 37993, lists: 45052, mutexes: 13136, namespaces: 24251, queues: 69936, registers: 233099, registry: 14478, watches: 827637}
    - fault: F09
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 75
      recovery: 1.704s
      commits: [90b3f89b58, 8154733ba8+, 3f21fa2536]
      again: go run ./test/faults run --fault F09 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 6020, counters: 13096, elections: 6213, guarded: 4078, leases: 14916, lists: 14493, mutexes: 2370, namespaces: 5634, queues: 23450, registers: 73915, registry: 5120, watches: 308074}
    - fault: F10
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 99
      recovery: 3.268s
      commits: [90b3f89b58, 8154733ba8+, 3f21fa2536]
      again: go run ./test/faults run --fault F10 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 900ms
      operations: {compactions: 5037, counters: 9837, elections: 5793, guarded: 3204, leases: 13171, lists: 11335, mutexes: 2119, namespaces: 6135, queues: 15648, registers: 55812, registry: 4704, watches: 179459}
    - fault: F11
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 81
      recovery: 269ms
      commits: [90b3f89b58, 8154733ba8+, 3f21fa2536]
      again: go run ./test/faults run --fault F11 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 9401, counters: 17926, elections: 15659, guarded: 7670, leases: 17500, lists: 15408, mutexes: 6631, namespaces: 16828, queues: 30768, registers: 75524, registry: 11159, watches: 318304}
    - fault: F12
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 85
      recovery: 176ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F12 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 10267, counters: 20462, elections: 17094, guarded: 8421, leases: 19206, lists: 18365, mutexes: 6818, namespaces: 16640, queues: 37428, registers: 92157, registry: 10757, watches: 392060}
    - fault: F13
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 193
      recovery: 286ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F13 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms
      operations: {compactions: 20577, counters: 40354, elections: 37235, guarded: 19352, leases: 33562, lists: 36981, mutexes: 15665, namespaces: 39304, queues: 68810, registers: 179633, registry: 21870, watches: 729106}
    - fault: F14
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 267
      recovery: 204ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F14 --seed 6 --nodes 3 --duration 5m30s --profile open --every 200ms --hold 300ms
      operations: {compactions: 25260, counters: 50134, elections: 33323, guarded: 15137, leases: 40585, lists: 45817, mutexes: 9009, namespaces: 38235, queues: 87642, registers: 222925, registry: 25760, watches: 863255}
    - fault: F15
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 207
      recovery: 172ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F15 --seed 6 --nodes 3 --duration 4m0s --profile open --every 200ms
      operations: {compactions: 8043, counters: 15896, elections: 7724, guarded: 1937, leases: 16244, lists: 13639, mutexes: 1238, namespaces: 12611, queues: 26995, registers: 65719, registry: 12016, watches: 301725}
    - fault: F16
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 47
      recovery: 144ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F16 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 800ms
      operations: {compactions: 10089, counters: 19332, elections: 16469, guarded: 7460, leases: 18719, lists: 16691, mutexes: 6238, namespaces: 18673, queues: 33890, registers: 85030, registry: 10909, watches: 350576}
    - fault: F17
      profile: open
      workloads: 12
      runs: 5
      passed: 5
      injections: 132
      recovery: 9.574s
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536, 1072c86684]
      again: go run ./test/faults run --fault F17 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 27532, counters: 25461, elections: 23388, guarded: 11451, leases: 38966, lists: 45375, mutexes: 21420, namespaces: 11048, queues: 34987, registers: 212603, registry: 16583, watches: 142649}
    - fault: F18
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 83
      recovery: 167ms
      commits: [90b3f89b58, 596b000de8, 3f21fa2536]
      again: go run ./test/faults run --fault F18 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.2s
      operations: {compactions: 7230, counters: 15727, elections: 12133, guarded: 6636, leases: 16116, lists: 14547, mutexes: 3842, namespaces: 12771, queues: 29863, registers: 70260, registry: 7935, watches: 301063}
    - fault: F19
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 81
      recovery: 1.061s
      commits: [90b3f89b58, 2ba1d2d93e, 3f21fa2536]
      again: go run ./test/faults run --fault F19 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms
      operations: {compactions: 18306, counters: 35063, elections: 27114, guarded: 16956, leases: 36347, lists: 42624, mutexes: 11843, namespaces: 19244, queues: 58517, registers: 213279, registry: 14331, watches: 654251}
    - fault: F20
      profile: open
      workloads: 12
      runs: 5
      passed: 5
      injections: 49
      recovery: 109ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536, 9a69d8b158]
      again: go run ./test/faults run --fault F20 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 800ms
      operations: {compactions: 16967, counters: 33861, elections: 27802, guarded: 14909, leases: 33224, lists: 33225, mutexes: 11251, namespaces: 22842, queues: 59239, registers: 168908, registry: 14281, watches: 655226}
    - fault: F21
      profile: open
      workloads: 12
      runs: 5
      passed: 5
      injections: 93
      recovery: 279ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536, 9a69d8b158]
      again: go run ./test/faults run --fault F21 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms
      operations: {compactions: 20610, counters: 39804, elections: 31477, guarded: 18912, leases: 42658, lists: 47599, mutexes: 12842, namespaces: 20860, queues: 66094, registers: 237634, registry: 15963, watches: 778742}
    - fault: F22
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 45
      recovery: 200ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F22 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.5s
      operations: {compactions: 12608, counters: 24167, elections: 19795, guarded: 11562, leases: 23616, lists: 25616, mutexes: 8013, namespaces: 15379, queues: 40944, registers: 127691, registry: 11674, watches: 430993}
    - fault: F23
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 94
      recovery: 207ms
      commits: [e6ffb53701, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F23 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 900ms
      operations: {compactions: 13220, counters: 26088, elections: 21923, guarded: 10793, leases: 22952, lists: 23496, mutexes: 8066, namespaces: 23218, queues: 44919, registers: 118155, registry: 13516, watches: 469723}
    - fault: F24
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 221
      recovery: 202ms
      commits: [90b3f89b58, 1978fc4ab4, 3f21fa2536]
      again: go run ./test/faults run --fault F24 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 900ms
      operations: {compactions: 26678, counters: 54871, elections: 48791, guarded: 26722, leases: 43061, lists: 50249, mutexes: 21750, namespaces: 50724, queues: 95214, registers: 252701, registry: 28553, watches: 1104853}
    - fault: F25
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 180
      recovery: 233ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F25 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms
      operations: {compactions: 28293, counters: 55672, elections: 51398, guarded: 26323, leases: 43271, lists: 50154, mutexes: 21864, namespaces: 54378, queues: 94293, registers: 253584, registry: 29543, watches: 1081666}
    - fault: F26
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 66
      recovery: 116ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F26 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms
      operations: {compactions: 20037, counters: 38378, elections: 31101, guarded: 16955, leases: 36259, lists: 42047, mutexes: 11761, namespaces: 26570, queues: 64568, registers: 207279, registry: 18512, watches: 716305}
    - fault: F27
      profile: open
      workloads: 12
      runs: 5
      passed: 5
      injections: 111
      recovery: 769ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536, 1072c86684, 7ba0e04fbc]
      again: go run ./test/faults run --fault F27 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 1.5s
      operations: {compactions: 14648, counters: 28056, elections: 23447, guarded: 11625, leases: 30630, lists: 27271, mutexes: 7880, namespaces: 21487, queues: 48352, registers: 142667, registry: 15500, watches: 596987}
    - fault: F28
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 129
      recovery: 684ms
      commits: [90b3f89b58, 8154733ba8, 3f21fa2536]
      again: go run ./test/faults run --fault F28 --seed 6 --nodes 3 --duration 1m0s --profile open --every 200ms --hold 900ms
      operations: {compactions: 8895, counters: 16523, elections: 11840, guarded: 5965, leases: 18793, lists: 15938, mutexes: 3635, namespaces: 12128, queues: 28814, registers: 79022, registry: 8256, watches: 305288}
    - fault: F30
      profile: production
      workloads: 20
      runs: 1
      passed: 1
      injections: 30
      recovery: 154ms
      commits: [5496ea4930]
      again: go run ./test/faults run --fault F30 --seed 2 --nodes 3 --duration 2m30s
      operations: {breaks: 2661, compactions: 8045, counters: 14553, elections: 20179, guarded: 13095, leases: 13846, lists: 16441, locks: 14168, meetings: 5608, mutexes: 10298, namespaces: 16089, numbers: 7029, partitions: 8656, queues: 26454, rates: 6108, registers: 64873, registry: 10042, schedules: 1395, shutdowns: 193, watches: 359801}
    - fault: all
      profile: open
      workloads: 18
      runs: 1
      passed: 1
      injections: 217
      recovery: 1.873s
      commits: [15bb7906eb]
      again: go run ./test/faults run --fault all --seed 31 --nodes 3 --duration 20m0s --profile open
      operations: {compactions: 31771, counters: 59699, elections: 48680, guarded: 23672, leases: 47767, lists: 46291, locks: 28406, meetings: 15989, mutexes: 18848, namespaces: 37175, numbers: 31731, partitions: 19893, queues: 87090, rates: 28510, registers: 230753, registry: 45615, schedules: 6459, watches: 982015}
    - fault: all
      profile: production
      workloads: 20
      runs: 7
      passed: 7
      injections: 451
      recovery: 923ms
      commits: [fdf6cebbb3, 20afaa94ae]
      again: go run ./test/faults run --fault all --seed 2501 --nodes 3 --duration 5m0s
      operations: {breaks: 21928, compactions: 48179, counters: 85665, elections: 130140, guarded: 84639, leases: 93524, lists: 98828, locks: 88712, meetings: 32208, mutexes: 63405, namespaces: 124384, numbers: 47337, partitions: 51441, queues: 156256, rates: 38085, registers: 392728, registry: 87574, schedules: 12019, shutdowns: 1856, watches: 2070199}
    - fault: clock,load,mixed
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 71
      recovery: 488ms
      commits: [8154733ba8, 9a69d8b158]
      again: go run ./test/faults run --fault clock,load,mixed --seed 7 --nodes 5 --duration 1m0s --profile open --every 200ms --hold 600ms
      operations: {compactions: 7119, counters: 13306, elections: 11597, guarded: 5695, leases: 13589, lists: 11969, mutexes: 4587, namespaces: 12700, queues: 23488, registers: 58330, registry: 7680, watches: 226239}
    - fault: disk
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 44
      recovery: 199ms
      commits: [8154733ba8, 9a69d8b158]
      again: go run ./test/faults run --fault disk --seed 7 --nodes 5 --duration 1m0s --profile open --every 200ms --hold 600ms
      operations: {compactions: 7038, counters: 12666, elections: 10300, guarded: 4984, leases: 14247, lists: 12172, mutexes: 4385, namespaces: 10618, queues: 22284, registers: 59329, registry: 6817, watches: 222752}
    - fault: network
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 163
      recovery: 1.212s
      commits: [8154733ba8, 9a69d8b158]
      again: go run ./test/faults run --fault network --seed 7 --nodes 5 --duration 1m0s --profile open --every 200ms --hold 600ms
      operations: {compactions: 5642, counters: 11206, elections: 8000, guarded: 4092, leases: 12346, lists: 9668, mutexes: 3169, namespaces: 11109, queues: 20349, registers: 49600, registry: 6430, watches: 217351}
    - fault: process
      profile: open
      workloads: 12
      runs: 3
      passed: 3
      injections: 63
      recovery: 195ms
      commits: [8154733ba8, 9a69d8b158]
      again: go run ./test/faults run --fault process --seed 7 --nodes 5 --duration 1m0s --profile open --every 200ms --hold 600ms
      operations: {compactions: 6346, counters: 12307, elections: 9251, guarded: 4814, leases: 13956, lists: 11700, mutexes: 2819, namespaces: 10684, queues: 22514, registers: 57354, registry: 6975, watches: 224508}
planted:
    - tag: mutant_01
      name: acknowledge before the log is synced
      fault: F15
      expected: all
      took: 14s
      seed: 1
      runs: 1
      by: [harness, queues]
      proof: 'complaint: F15: the process of n2 ended by itself (exit status 1); it said last: conclave: cannot start: cannot open the Raft log in nodes/n2/mnt/data: pebble:'
    - tag: mutant_02
      name: the applied index is a commit of its own
      fault: F02
      expected: Registers, Queues, all via etcd
      took: 31s
      seed: 1
      runs: 1
      by: [registers, lists, watches, leases, guarded, elections, queues, counters, registry, compactions]
      proof: 'linear: two acknowledged writes at revision 15134'
    - tag: mutant_03
      name: a follower answers linearizable reads by itself
      fault: F06
      expected: Registers, Lists
      took: 31s
      seed: 1
      runs: 1
      by: [registers, lists, leases, guarded, elections, counters, registry, namespaces, compactions]
      proof: 'linear: answered at revision 380, although 417 was known before it was called'
    - tag: mutant_04
      name: a leader reads without asking a majority
      fault: F03
      expected: Registers, Lists
      took: 34s
      seed: 1
      runs: 1
      by: [registers, lists, leases, elections, counters, registry, namespaces, compactions]
      proof: 'linear: answered at revision 4293, although 4338 was known before it was called'
    - tag: mutant_05
      name: a mutex goes to a waiter whose session has ended
      fault: F10
      expected: Mutexes, Guarded
      took: 1m57s
      seed: 1
      runs: 1
      by: [mutexes, guarded, queues]
      proof: 'complaint: some node: "mutex/0" cannot be had 20s after everybody left it: lock mutex "mutex/0": context deadline exceeded'
    - tag: mutant_06
      name: what a deposed leader proposed counts
      fault: F03
      expected: Registers, Counters via etcd; Leases
      took: 33s
      seed: 1
      runs: 1
      by: [registers, watches, leases]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 5512'
    - tag: mutant_07
      name: leases live by the wall clock
      fault: F13
      expected: Leases, Mutexes, Elections, Registry
      took: 1m55s
      seed: 1
      runs: 1
      by: [watches, leases, mutexes, guarded, queues, registry]
      proof: 'lease: the lease 3860710156137390 was gone 94.838995ms before its time'
    - tag: mutant_08
      name: time begins anew with each leader
      fault: F01
      expected: Leases, Queues
      took: 36s
      seed: 1
      runs: 1
      by: [leases, registry]
      proof: 'lease: the lease 3004716705730020082 is there 1.157553262s after its time, outages not counted'
    - tag: mutant_09
      name: tokens are counted by each mutex, and begin again
      fault: F28
      expected: Mutexes, Guarded
      took: 35s
      seed: 1
      runs: 1
      by: [mutexes, guarded]
      proof: 'locks: no order of 132 calls of "mutex/0" (job 0) from 422.873094ms on explains them'
    - tag: mutant_10
      name: a resumed watch begins one revision too late
      fault: F12
      expected: Watches
      took: 31s
      seed: 1
      runs: 1
      by: [watches, counters, namespaces]
      proof: 'linear: revision 7991 puts {Key:n/0 Value:v6mm Created:114 Modified:7991 Version:85 Lease:0}, which after what was before is {Key:n/0 Value:v6mm Created:114 Mod'
    - tag: mutant_11
      name: a slow watch loses changes in silence
      fault: F27
      expected: Watches; the harness
      took: 31s
      seed: 1
      runs: 1
      by: [harness]
      proof: 'complaint: F27: a watch that was not read for 1.793s, while there were 1111 writes, told 0 of the 16 changes of the acknowledged revision 516, and then of 1114'
    - tag: mutant_12
      name: a compaction takes the deletes of its revision along
      fault: F22
      expected: Watches, Compactions
      took: 36s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: watcher 33 was not told 181, but what came after it'
    - tag: mutant_13
      name: progress runs ahead of the events
      fault: F18
      expected: Watches
      took: 33s
      seed: 1
      runs: 1
      by: [registers, watches, leases, guarded, queues, counters, compactions]
      proof: 'linear: the acknowledged write at 2411 is lost: the log has nothing there'
    - tag: mutant_14
      name: compares are decided before the proposal
      fault: F12
      expected: Registers, Lists
      took: 30s
      seed: 1
      runs: 1
      by: [registers, lists, namespaces]
      proof: 'linear: write at 150: succeeded: answered true, the log says false'
    - tag: mutant_15
      name: the SDK sends a transaction again without its id
      fault: F01
      expected: Registers, Lists, Counters
      took: 33s
      seed: 1
      runs: 1
      by: [lists, guarded, queues, counters]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 10678'
    - tag: mutant_16
      name: the service ignores request ids
      fault: F01
      expected: Registers, Lists, Counters, Queues
      took: 32s
      seed: 1
      runs: 1
      by: [registers, watches, leases, mutexes, guarded, elections, queues, counters, namespaces]
      proof: 'linear: a write that was answered with another revision or outcome is in the log at 5757'
    - tag: mutant_17
      name: a snapshot leaves the leases out
      fault: F22
      expected: Leases, Mutexes, Registry; the harness
      took: 37s
      seed: 1
      runs: 1
      by: [harness, registers, lists, watches, leases, mutexes, guarded, elections, queues, counters, registry, compactions]
      proof: 'hashes: shard 2 at index 2228 is 25ef889f58b22bfa on n2 and 61584e4771616913 on n1'
    - tag: mutant_18
      name: watches are not told of a replaced state
      fault: F22
      expected: Watches
      took: 35s
      seed: 1
      runs: 1
      by: [watches, namespaces]
      proof: 'linear: revision 9 deletes "k/12", which was not there'
    - tag: mutant_19
      name: an ack is taken with any receipt
      fault: F10
      expected: Queues, Guarded
      took: 30s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'locks: no order of 4 calls of "queue/0" (job 57) from 2.074861074s on explains them'
    - tag: mutant_20
      name: a lost holder is followed by two
      fault: F10
      expected: Mutexes
      took: 31s
      seed: 1
      runs: 1
      by: [mutexes, guarded]
      proof: 'locks: no order of 157 calls of "mutex/0" (job 0) from 214.284191ms on explains them'
    - tag: mutant_21
      name: a new namespace has the keys of the last one
      fault: F28
      expected: Namespaces
      took: 51s
      seed: 1
      runs: 1
      by: [watches, namespaces]
      proof: 'linear: nobody wrote what is in the log at 2'
    - tag: mutant_22
      name: of many deletes only the first has its previous version
      fault: F28
      expected: Watches
      took: 35s
      seed: 1
      runs: 1
      by: [watches]
      proof: 'watch: was not told what "r/hot/4/1" was before 839'
    - tag: mutant_23
      name: a successor leads in the term of its predecessor
      fault: F10
      expected: Elections, Guarded
      took: 30s
      seed: 1
      runs: 1
      by: [elections]
      proof: 'locks: no order of 110 calls of "election/0" (job 0) from 405.816498ms on explains them'
    - tag: mutant_24
      name: an instance stays when its session expires
      fault: F10
      expected: Registry
      took: 35s
      seed: 1
      runs: 1
      by: [registry]
      proof: 'registry: "vvd" is gone from "service-1", and still seen'
    - tag: mutant_25
      name: a job is gone with the worker that had it
      fault: F10
      expected: Queues
      took: 30s
      seed: 1
      runs: 1
      by: [queues]
      proof: 'queue: job 24 was enqueued, and neither acknowledged nor found in the end'
    - tag: mutant_26
      name: a local read goes back behind what its caller has seen
      fault: F06
      expected: Registers
      took: 32s
      seed: 1
      runs: 1
      by: [registers]
      proof: 'linear: a local read at 24 is older than 33, as it was asked for'
    - tag: mutant_70
      name: a partition is given away before its owner lets go of it
      fault: F01
      commit: fcbf8f93e6
      expected: Partitions
      took: 38s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 9 of "partitions/b" for 197.848029ms'
    - tag: mutant_71
      name: the guard of a partition takes older tokens
      fault: F01
      commit: 85cdb4e72b
      expected: Partitions
      took: 39s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a write was taken at 1595 under the token 787 of partition 8 of "partitions/b", which had 1414 by then'
    - tag: mutant_72
      name: what a lost member had is given to nobody
      fault: F01
      commit: fcbf8f93e6
      expected: Partitions
      took: 41s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/a" has 6 of 16 partitions, with weight 4 of 9'
    - tag: mutant_73
      name: a member lets go of partitions that it still works on
      fault: F01
      commit: fcbf8f93e6
      expected: Partitions
      took: 40s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: two members worked on partition 9 of "partitions/a" for 91.805561ms'
    - tag: mutant_74
      name: the weights of members count for nothing
      fault: F01
      commit: fcbf8f93e6
      expected: Partitions
      took: 40s
      seed: 1
      runs: 1
      by: [partitions]
      proof: 'partition: a member of "partitions/a" has 4 of 16 partitions, with weight 1 of 10'
    - tag: mutant_76
      name: closing a client turns a canceled wait into a hold
      fault: F01
      commit: c4f4e5fad7
      expected: Shutdowns
      took: 1m44s
      seed: 2
      runs: 2
      by: [shutdowns]
      proof: 'grant: the term "shutdowns/term/vpt" was held with the token 0'
    - tag: mutant_77
      name: a disconnected waiter believes in a grant that was broken
      fault: F01
      commit: c4f4e5fad7
      expected: Breaks
      took: 48s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the shared-lock "breaks/shared-lock/v1jx" was still held 2.826763094s after its break, with a TTL of 2s'
    - tag: mutant_78
      name: a holder with a write-only role misses a break
      fault: F01
      commit: c4f4e5fad7
      expected: Breaks
      took: 37s
      seed: 1
      runs: 1
      by: [breaks]
      proof: 'grant: the semaphore "breaks/semaphore/v1y" was still held 2.550706142s after its break, with a TTL of 2s'
    - tag: mutant_79
      name: native streams never open on the etcd port
      fault: F01
      commit: c4f4e5fad7
      expected: Breaks, Watches
      took: 3m6s
      seed: 1
      runs: 1
      by: [watches, leases, elections, registry, partitions, breaks]
      proof: 'complaint: SDK clients on the etcd port: no progress (watch event) for 1m0s in a healthy cluster'
    - tag: mutant_nosync
      name: 'control: nothing is ever synced'
      fault: F15
      control: true
      expected: all
      took: 16s
      seed: 1
      runs: 1
      by: [harness, queues]
      proof: 'complaint: F15: the process of n1 ended by itself (exit status 1); it said last: conclave: cannot start: cannot open the Raft log in nodes/n1/mnt/data: pebble:'
