package conformance

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// partitionCases are about the form with one call for each partition, and about finding a key's owner. Of four
// partitions, a second member takes 2 and 3.
var partitionCases = map[string]func(*rig){
	// Guarantee V9
	"Partitions/OnlyMovedOnesStop": func(r *rig) {
		each, before := r.each(4, nil)
		leave := r.joinRival(4, 1)
		r.awaitRival("2-3")
		for range 2 {
			end := each.event("ended")
			r.require(end.Job >= 2, "partition %d was stopped, although it stays", end.Job)
			r.require(end.Held, "the guard of partition %d failed before its call had ended", end.Job)
		}
		leave()
		for partition, token := range each.starts(2) {
			r.require(partition >= 2 && token > before[partition], "partition %d starts again with token %d", partition, token)
		}
		each.never("ended")
		reads := r.Calls("GetGroup")
		r.require(reads[len(reads)-1].Request.(*conclavev1.GetGroupRequest).GetAfterRevision() > 0, "the member reads its whole share again")
		each.cancel()
		each.response()
		r.until("the member to leave", func() bool { return len(r.members()) == 0 })
	},
	"Partitions/SlowCallDelaysOnlyItself": func(r *rig) {
		each, _ := r.each(4, fields{"slow": 3})
		r.joinRival(4, 1)
		r.staysWithRival("2")
		r.do("resume", fields{"of": each})
		r.awaitRival("2-3")
	},
	"Partitions/SlowStopDelaysOnlyItself": func(r *rig) {
		each, _ := r.each(4, fields{"slow": 0})
		r.joinRival(4, 1)
		r.awaitRival("2-3")
		each.cancel()
		r.staysWithRival("1-3")
		r.require(!each.ended(), "the loop has ended before its call")
		r.do("resume", fields{"of": each})
		r.awaitRival("0-3")
	},
	"Partitions/WithdrawnMove": func(r *rig) {
		each, before := r.each(4, fields{"slow": 3})
		leave := r.joinRival(4, 1)
		r.awaitRival("2")
		leave()
		r.require(each.event("started").Job == 2, "a partition runs twice at once")
		r.elapse(500 * time.Millisecond)
		_, arrived := r.driver.take(each.id, "started")
		r.require(arrived != nil, "a partition runs twice at once")
		r.do("resume", fields{"of": each})
		r.require(each.starts(1)[3] == before[3], "the slow partition does not start again with its token")
	},
	// A member that joined sooner would be given a partition that it cannot run.
	"Partitions/LostSession": func(r *rig) {
		each, before := r.each(2, fields{"slow": 1})
		joins := r.Count("JoinGroup")
		r.revoke(r.members()[0].Lease)
		each.event("ended")
		r.elapse(4 * time.Second) // closing a session waits up to 2 s for its blocks
		r.require(r.Count("JoinGroup") == joins, "the member has joined again while a call was running")
		r.do("resume", fields{"of": each})
		for partition, token := range each.starts(2) {
			r.require(token > before[partition], "partition %d starts again with token %d", partition, token)
		}
	},
	"Partitions/CutOff": func(r *rig) {
		each, _ := r.each(4, fields{"ttl_ms": ttl})
		r.Freeze()
		r.joinRival(4, 1)
		r.awaitRival("0-3")
		for range 4 {
			_, arrived := r.driver.take(each.id, "signaled")
			r.require(arrived == nil, "the successor started before the calls were signaled")
		}
	},
	"Partitions/FailedCallIsRestarted": func(r *rig) {
		each := r.start("each", fields{"name": resource, "count": 2, "slow": -1, "fail": 0, "ttl_ms": longTTL})
		var began time.Time
		calls := map[int64]int{}
		for calls[0] < 6 {
			start := each.event("started")
			if calls[start.Job]++; began.IsZero() {
				began = start.arrived
			}
			r.require(calls[0] < 6 || start.arrived.Sub(began) > 300*time.Millisecond, "the call is restarted without a backoff")
		}
		r.require(calls[1] == 1, "the other partition was started %d times", calls[1])
	},
	// Between two shares, only the grant of the membership makes a renewal find the break.
	"Partitions/BreakBetweenShares": func(r *rig) {
		each, _ := r.each(4, fields{"ttl_ms": ttl})
		member, reads := r.members()[0].Lease, r.Count("GetGroup")
		r.Handle("GetGroup", (*proxy.Call).Hang)
		r.joinRival(4, 1)
		r.until("a read of the new share", func() bool { return r.Count("GetGroup") > reads })
		r.must(r.root.Group(resource).Break(r.brief(), member, "deploy 42", "ada"))
		r.awaitRival("0-3")
		for range 4 {
			_, arrived := r.driver.take(each.id, "signaled")
			r.require(arrived == nil, "the successor started before the calls were signaled")
		}
		each.fails("BROKEN")
	},
	"Partitions/CheckSeesARebalance": func(r *rig) {
		r.start("share", fields{"name": resource, "count": 4, "ttl_ms": longTTL}).event("started")
		r.joinRival(4, 1)
		r.awaitRival("2-3")
	},
	// Guarantee V10
	"Partitions/Owners": func(r *rig) {
		owners := r.start("owners", fields{"name": resource, "count": 2})
		expect := func(value string, partitions ...int64) {
			for _, want := range partitions {
				got := owners.event("owner")
				r.require(got.Job == want && got.Value == value && got.Held == (value != "") && got.Held == (got.Token > 0),
					"got %+v, want the owner %q of partition %d", got, value, want)
			}
		}
		expect("", 0, 1)
		each, _ := r.each(2, fields{"value": "10.0.0.7:80"})
		expect("10.0.0.7:80", 0, 1)
		r.start("owners", fields{"name": resource, "count": 3}).fails("PARTITIONS_DIFFER")

		// A new stream has what was missed, and repeats nothing.
		moved, resume := context.WithCancel(r.ctx)
		defer resume()
		r.Handle("ObserveGroup", func(c *proxy.Call) {
			<-moved.Done()
			c.Pass()
		})
		r.Calls("ObserveGroup")[0].Cut()
		leave := r.joinRival(2, 1)
		r.awaitRival("1")
		resume()
		expect("rival", 1)
		leave()
		expect("10.0.0.7:80", 1)
		each.cancel()
		expect("", 0, 1)
	},
	"Partitions/OfAKey": func(r *rig) {
		page, err := os.ReadFile(checkout + "/docs/contributing/client-protocol.md")
		r.must(err)
		vectors := regexp.MustCompile("(?m)^\\| `(\".*\")` \\| (\\d+) \\| (\\d+) \\|$").FindAllStringSubmatch(string(page), -1)
		r.require(len(vectors) >= 5, "the protocol has %d test vectors", len(vectors))
		for _, v := range vectors {
			got := r.do("locate", fields{"key": json.RawMessage(v[1]), "count": json.RawMessage(v[2])}).Job
			r.require(strconv.FormatInt(got, 10) == v[3], "the key %s is in partition %d of %s, want %s", v[1], got, v[2], v[3])
		}
		r.start("locate", fields{"key": "k", "count": 0}).fails()
	},
	"Partitions/SurrogateKey": func(r *rig) {
		r.start("locate", fields{"key": json.RawMessage(`"a\ud800"`), "count": 7}).fails()
	},
}

// each makes the driver the only member, and returns the token of each partition.
func (r *rig) each(count int, with fields) (*operation, map[int64]int64) {
	all := fields{"name": resource, "count": count, "slow": -1, "fail": -1, "ttl_ms": longTTL}
	maps.Copy(all, with)
	each := r.start("each", all)
	return each, each.starts(count)
}

// starts returns the tokens of the next calls, by their partitions.
func (o *operation) starts(n int) map[int64]int64 {
	tokens := make(map[int64]int64)
	for range n {
		start := o.event("started")
		tokens[start.Job] = start.Token
	}
	o.require(len(tokens) == n, "a partition was started twice")
	return tokens
}

// weigh sets the weight with which the driver joins.
func (r *rig) weigh(weight uint32) {
	r.Handle("JoinGroup", func(c *proxy.Call) {
		req := proto.CloneOf(c.Request.(*conclavev1.JoinGroupRequest))
		req.Weight = weight
		c.Rewrite(req)
		c.Pass()
	})
}

// joinRival makes root a member, until leave is called.
func (r *rig) joinRival(count, weight int) (leave func()) {
	ctx, cancel := context.WithCancel(r.ctx)
	left := make(chan struct{})
	go func() {
		defer close(left)
		_ = r.root.Partitions(resource, count, conclave.Weight(weight), conclave.MemberValue("rival"), conclave.WithTTL(longTTL)).DoEach(ctx, func(ctx context.Context, _ conclave.Partition) error {
			<-ctx.Done()
			return nil
		}) // a case notices that it has no partitions
	}()
	return func() {
		cancel()
		r.await("the rival to leave", left)
	}
}

func (r *rig) ofRival() string {
	all := r.members()
	if i := slices.IndexFunc(all, func(m conclave.GroupMember) bool { return string(m.Value) == "rival" }); i >= 0 {
		return all[i].Partitions.String()
	}
	return ""
}

func (r *rig) awaitRival(partitions string) {
	r.until("the rival to have the partitions "+partitions, func() bool { return r.ofRival() == partitions })
}

// staysWithRival requires that root gets some partitions, and no others.
func (r *rig) staysWithRival(partitions string) {
	r.awaitRival(partitions)
	r.elapse(500 * time.Millisecond)
	r.require(r.ofRival() == partitions, "a partition has moved while its call was running")
}
