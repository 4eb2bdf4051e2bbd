package rpc

import (
	"math"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

func (c *check) acquireMutex(req *conclavev1.AcquireMutexRequest) {
	c.name("name", req.GetName())
	c.lease("lease_id", req.GetLeaseId())
	c.wait(req.GetWait(), req.GetWaitForever())
	c.duration("lock_delay", req.GetLockDelay(), 0, maxLockDelay)
	c.card(req.GetCard())
	c.keeps(req.GetKeeps())
	c.separate(req)
	c.timeLimit("time_limit", req.GetTimeLimit())
}

func (c *check) campaign(req *conclavev1.CampaignRequest) {
	c.name("name", req.GetName())
	c.lease("lease_id", req.GetLeaseId())
	c.value("value", req.GetValue(), maxSmallBytes)
	c.priority(req.GetPriority())
	c.wait(req.GetWait(), req.GetWaitForever())
	c.card(req.GetCard())
	c.separate(req)
	c.timeLimit("time_limit", req.GetTimeLimit())
}

func (c *check) priority(priority int32) {
	between(c, "priority", priority, -maxAbsPriority, maxAbsPriority)
}

func (c *check) enqueue(req *conclavev1.EnqueueRequest) {
	c.name("queue", req.GetQueue())
	c.value("body", req.GetBody(), maxValueBytes)
	c.priority(req.GetPriority())
	c.duration("delay", req.GetDelay(), 0, maxJobDelay)
	c.optionalName("group", req.GetGroup())
	if req.GetAnyOrder() && req.GetGroup() == "" {
		c.invalid("any_order", "requires a group")
	}
	c.optionalName("lane", req.GetLane())
	c.timeLimit("timeout", req.GetTimeout())
	c.optionalName("dedup_id", req.GetDedupId())
	between(c, "max_attempts", req.GetMaxAttempts(), 0, maxAttempts)
	c.duration("backoff.initial", req.GetBackoff().GetInitial(), 0, maxTTL)
	c.duration("backoff.max", req.GetBackoff().GetMax(), time.Millisecond, maxTTL)
	c.duration("retain", req.GetRetain(), 0, maxJobDelay)
	c.labels("headers", jobmeta.LimitedHeaders(req.GetHeaders()))
	key := req.GetHeaders()[jobmeta.KeyHeader]
	if c.text("headers values", key, maxMapBytes); req.GetDedupByKey() && key == "" {
		c.invalid("dedup_by_key", "requires the header "+jobmeta.KeyHeader)
	}
}

func (c *check) claimJobs(req *conclavev1.ClaimJobsRequest) {
	c.name("queue", req.GetQueue())
	c.lease("lease_id", req.GetLeaseId())
	if req.GetMax() < 0 || req.GetMax() > maxPage {
		c.invalid("max", "must be 0 (for 1) to %d, not %d", maxPage, req.GetMax())
	}
	if ahead := req.GetAhead(); ahead < 0 || ahead > req.GetMax() {
		c.invalid("ahead", "must be 0 to max, which is %d, not %d", req.GetMax(), ahead)
	} else if ahead > 0 && (!req.GetConfirms() || req.GetWait() != nil || req.GetWaitForever()) {
		c.invalid("ahead", "requires confirms, and no wait")
	}
	c.duration("claim_for", req.GetClaimFor(), minTTL, maxTTL)
	c.wait(req.GetWait(), req.GetWaitForever())
	c.card(req.GetCard())
}

func (c *check) jobID(field string, id uint64) {
	if id == 0 {
		c.invalid(field, "is required: the ID of a job")
	}
}

func (c *check) ackJob(req *conclavev1.AckJobRequest) {
	c.claim(req)
	c.value("result", req.GetResult(), maxSmallBytes)
}

func (c *check) nackJob(req *conclavev1.NackJobRequest) {
	c.claim(req)
	c.duration("delay", req.GetDelay(), 0, maxJobDelay)
	c.utf8("reason", req.GetReason())
	c.utf8("stack", req.GetStack())
}

// claim validates the fields that identify a claimed job.
func (c *check) claim(req interface {
	GetQueue() string
	GetJobId() uint64
	GetReceipt() int64
}) {
	c.name("queue", req.GetQueue())
	c.jobID("job_id", req.GetJobId())
	c.token("receipt", req.GetReceipt())
}

func (c *check) registerInstance(req *conclavev1.RegisterInstanceRequest) {
	if n := len(req.GetFormerLeaseIds()); n > maxFormerLeases {
		c.invalid("former_lease_ids", "may have at most %d entries, not %d", maxFormerLeases, n)
		return
	}
	for _, id := range req.GetFormerLeaseIds() {
		c.lease("former_lease_ids", id)
	}
	i := req.GetInstance()
	if i == nil {
		c.invalid("instance", "is required")
		return
	}
	c.name("instance.service", i.GetService())
	c.name("instance.id", i.GetId())
	c.optionalName("instance.address", i.GetAddress())
	if !callable(i.GetAddress()) {
		c.invalid("instance.address", "is %q, which nobody can call; use the host and port at which other machines reach the instance", i.GetAddress())
	}
	c.labels("instance.metadata", i.GetMetadata())
	between(c, "instance.weight", i.GetWeight(), 0, maxWeight)
	c.optionalName("instance.zone", i.GetZone())
	known(c, "instance.status", i.GetStatus(), conclavev1.InstanceStatus_name)
	c.lease("instance.lease_id", i.GetLeaseId())
	c.utf8("instance.check_error", i.GetCheckError())
	c.card(i.GetCard())
}

func (c *check) updateInstance(req *conclavev1.UpdateInstanceRequest) {
	c.name("service", req.GetService())
	c.name("id", req.GetId())
	c.optionalLease("lease_id", req.GetLeaseId())
	known(c, "status", req.GetStatus(), conclavev1.InstanceStatus_name)
	between(c, "weight", req.GetWeight(), 0, maxWeight)
	c.labels("metadata", req.GetMetadata())
	c.utf8("check_error", req.GetCheckError())
}

// listing validates the fields that listings share.
func (c *check) listing(req interface {
	GetNamespace() string
	GetPrefix() string
	GetAfter() string
	GetLimit() int32
}) {
	c.namespace(req.GetNamespace())
	c.optionalName("prefix", req.GetPrefix())
	c.optionalName("after", req.GetAfter())
	c.page("limit", req.GetLimit())
}

// callable reports whether an address is more than one to listen on, such as ":80", "0.0.0.0:80" or a port of 0.
func callable(address string) bool {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		address = u.Host
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return !net.ParseIP(address).IsUnspecified()
	}
	if number, err := strconv.Atoi(port); err == nil && (number < 1 || number > math.MaxUint16) {
		return false
	}
	return host != "" && !strings.Contains(host, " ") && !net.ParseIP(host).IsUnspecified()
}
