package rpc

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/security/openports"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/internal/text/names"
)

// The thresholds are those of deploy/monitoring/alerts.yaml.
const (
	certificateNotice = 14 * 24 * time.Hour
	caNotice          = 30 * 24 * time.Hour
	nearPercent       = 80
)

// A move is stuck after moveNotice if its target does not count, and after longMove in any case.
const (
	moveNotice = 10 * time.Second
	longMove   = 30 * time.Minute
)

// lagNotice exceeds the lag of a learner that keeps up, even during an election.
const lagNotice = 5 * time.Second

// unwell has the warning for each condition of a member.
var unwell = map[condition.Condition]string{
	condition.SlowDisk:    "members whose disk is much slower than the others': {}; they give up their shards, so check their disks",
	condition.SlowCPU:     "members that wait for a CPU much longer than the others: {}; they give up their shards, so check their CPU limits and other processes",
	condition.SlowNetwork: "members that are much farther from a quorum than the others: {}; they give up their shards, so check their network unless that is intended",
	condition.Stale:       "members that have stepped aside because they cannot keep up: {}; check their disks and peer connections, and restart no other node until they return",
	condition.Unconfirmed: "members that cannot confirm that they are current: {}; check their disks, and their links to each of the other members",
	condition.LowDisk:     "members that have stepped aside because they are low on disk space: {}; delete other files there or enlarge the disk, and restart no other node until they return",
}

// warnings collects the subjects of each message, so that many nodes or shards share a line.
type warnings struct {
	messages []string
	subjects map[string][]string
}

// add adds a subject to a message. The first {} in the message stands for all its subjects.
func (w *warnings) add(message string, subject any) {
	if w.subjects[message] == nil {
		w.messages = append(w.messages, message)
	}
	w.subjects[message] = append(w.subjects[message], fmt.Sprint(subject))
}

// clusterWarnings returns what needs attention although the cluster still serves.
func clusterWarnings(members []cluster.Member, placement api.Placement, alarms []cluster.QuotaAlarm, authenticated bool, memoryAdvice func(cluster.Member) string) []string {
	w := warnings{subjects: make(map[string][]string)}
	var versions []string
	for _, m := range members {
		w.addMember(m, memoryAdvice(m))
		if open := openports.Open(m.Status.GetOpenPorts(), authenticated); len(open) > 0 {
			w.add(fmt.Sprintf("{} gives anyone on the network full access at %s: see docs/security.md", strings.Join(open, ", ")), m.Node.GetName())
		}
		switch lag, known := lagOf(m); {
		case !m.Node.GetLearner():
		case placement.Replicas > 0:
			w.add("learners that get no data, because placement is enabled: {}; they cannot serve as a standby", m.Node.GetName())
		case m.Status.GetFitness() != nil && (!known || lag > lagNotice):
			w.add("learners that are behind or cut off: {}; check their link to the voters, or fail over as in docs/standby.md", m.Node.GetName())
		}
		if version := m.Version(); version != "" && !slices.Contains(versions, version) {
			versions = append(versions, version)
		}
	}
	w.addSmallLimits(members)
	if len(versions) > 1 {
		w.add("the members run different versions: {}; finish the upgrade, or roll it back", strings.Join(versions, ", "))
	}
	for _, shard := range placement.Shards {
		if shard.Blocked != "" && shard.Leader != "" { // no leader is a problem
			w.add("the repair or move of shard {} is blocked: "+shard.Blocked, shard.ID)
		}
		for _, r := range shard.Replicas {
			if r.Role == "joining" && !r.Since.IsZero() && time.Since(r.Since) > moveNotice && (!r.Reachable || time.Since(r.Since) > longMove) {
				w.add("the move of shard {} to "+r.Node+" is stuck: check that node, and `conclave shard list`", shard.ID)
			}
		}
	}
	return slices.Concat(w.lines(), quotaWarnings(alarms), placement.Warnings)
}

// quotaWarnings returns the warnings about the quotas of namespaces.
func quotaWarnings(alarms []cluster.QuotaAlarm) []string {
	w := warnings{subjects: make(map[string][]string)}
	for _, alarm := range alarms {
		if alarm.OverSize {
			w.add("namespaces over their size quota: {}", alarm.Name)
		} else if alarm.RejectsJobs {
			w.add("namespaces whose size quota rejects new jobs: {}", alarm.Name)
		} else if alarm.NearSize {
			w.add("namespaces near their size quota: {}", alarm.Name)
		}
		if alarm.Throttled {
			w.add("namespaces over their write quota: {}", alarm.Name)
		}
	}
	return w.lines()
}

func (w *warnings) lines() (lines []string) {
	for _, message := range w.messages {
		lines = append(lines, strings.Replace(message, "{}", names.List(w.subjects[message]), 1))
	}
	return lines
}

func (w *warnings) addMember(m cluster.Member, memoryAdvice string) {
	name, status := m.Node.GetName(), m.Status
	if !m.Reachable {
		w.add("members that do not respond: {}", name)
	}
	switch c, fitness := api.ConditionOf(status), status.GetFitness(); {
	case c == condition.Well, m.Node.GetLearner() && (c == condition.Stale || c == condition.Unconfirmed):
	case fitness.GetMissingBytes() > 0 && !c.Aside():
		w.add(fmt.Sprintf("{} is not current, and is low on disk space: free %d MiB on the disk of %s, so that it can catch up",
			fitness.GetMissingBytes()>>20+1, fitness.GetLowDir()), name)
	case fitness.GetMissingBytes() > 0:
		w.add(fmt.Sprintf("{} has stepped aside because it is low on disk space: free %d MiB on the disk of %s, and restart no other node until it returns",
			fitness.GetMissingBytes()>>20+1, fitness.GetLowDir()), name)
	default:
		w.add(cmp.Or(unwell[c], "members that are unwell: {}"), name)
	}
	if m.Node.GetLearner() && (status.GetNoSpace() || status.GetMemoryPressure() != 0) {
		w.add("learners at their limit of memory, disk space or quota: {}; writes continue, so raise the limit before they fail", name)
	}
	if m.Node.GetDraining() {
		w.add("drained members: {}; remove them, or run `conclave member drain NAME --undo`", name)
	}
	if status.GetRecentRebuilds() > 0 {
		w.add("members that have rebuilt damaged data in the last 24 hours: {}; check their disks and memory", name)
	}
	if offset := m.ClockOffset; offset.Abs() > cluster.ClockTolerance {
		direction := "ahead of"
		if offset < 0 {
			direction = "behind"
		}
		advice := "check its time synchronization"
		if m.TimeGuessed {
			advice = "no quorum of clocks agrees, so check the time synchronization of all nodes"
		}
		w.add(fmt.Sprintf("the clock of {} is %v %s the cluster time; %s", offset.Abs().Round(time.Second), direction, advice), name)
	}
	var state, memory int64
	for _, shard := range status.GetShards() {
		state, memory = state+shard.GetStateBytes(), memory+shard.GetMemoryBytes()
	}
	limit := status.GetQuotaBytes()
	switch nearQuota := limit > 0 && state > limit/100*nearPercent; {
	case status.GetNoSpace(), !api.Active(status):
	case nearQuota && status.GetNearNoSpace():
		w.add("members near their quota: {}; new jobs are rejected, so compact and defragment, purge done and dead jobs, or raise --quota-backend-bytes", name)
	case nearQuota:
		w.add("members near their quota: {}; compact and defragment, or raise --quota-backend-bytes", name)
	case status.GetNearNoSpace():
		w.add("members with little free disk space: {}; new jobs are rejected, so free some space", name)
	case status.GetFreeBytes() > 0 && status.GetFreeBytes() < status.GetMinFreeBytes()*3/2:
		w.add("members with little free disk space: {}; free some space before they step aside", name)
	}
	if status.GetRejectsClients() {
		w.add("members that have rejected clients in the last minute: {}; reduce their connections, watches and waits, or raise --memory-limit and the limit of open files", name)
	}
	if status.GetRejectsLarge() {
		w.add("members that have rejected a delete or a result for lack of disk space: {}; free some space, or delete in batches", name)
	}
	if limit := status.GetMemoryLimitBytes(); limit > 0 && memory > limit/100*nearPercent && status.GetMemoryPressure() == 0 {
		w.add("members near their memory limit: {}; "+memoryAdvice, name)
	}
	w.addExpiry("certificate", name, status.GetCertificateExpiresMs(), certificateNotice)
	w.addExpiry("CA certificate", name, status.GetCaExpiresMs(), caNotice)
}

// addSmallLimits names the members that would reach their memory limit long before another one does.
func (w *warnings) addSmallLimits(members []cluster.Member) {
	var largest int64
	for _, m := range members {
		if m.Status != nil && !m.Node.GetLearner() {
			largest = max(largest, cmp.Or(m.Status.GetMemoryLimitBytes(), math.MaxInt64))
		}
	}
	for _, m := range members {
		if limit := m.Status.GetMemoryLimitBytes(); limit > 0 && limit < largest/100*nearPercent {
			w.add("members with a lower memory limit than others: {}; the lowest limit of a voter applies to its shards, so give all nodes the same", m.Node.GetName())
		}
	}
}

func (w *warnings) addExpiry(what, member string, ms int64, notice time.Duration) {
	if end := time.UnixMilli(ms); ms != 0 && time.Until(end) < notice {
		w.add(fmt.Sprintf("a %s of {} %s: renew it", what, expiry(end)), member)
	}
}

func expiry(end time.Time) string {
	verb := "expires"
	if time.Until(end) < 0 {
		verb = "expired"
	}
	return verb + " at " + end.UTC().Format("2006-01-02 15:04 UTC")
}

// clientWarnings returns a line for the client certificates that are due, if there are any.
func clientWarnings(due []secure.ClientUse) []string {
	var users []string
	for _, use := range due {
		users = append(users, strconv.Quote(use.User))
	}
	if len(due) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("users whose client certificate needs renewal: %s; the first one %s; run `conclave cert renew`, and reconnect their clients",
		names.List(users), expiry(due[0].Expires))}
}
