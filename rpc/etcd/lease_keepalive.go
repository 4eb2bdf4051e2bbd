package etcd

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	// renewTogether is how many renewals of a stream are committed together, and
	// waitingRenewals how many wait while others are.
	renewTogether   = 1000
	waitingRenewals = 256
	// renewTimeout is how long etcd tries to renew a lease.
	renewTimeout = 7 * time.Second
	// renewPause is how long to wait before a renewal is retried.
	renewPause = 50 * time.Millisecond
	// routineAfter is the silence after which a stream's next renewals count as routine. etcd's clients send theirs
	// from a timer, whereas a caller that waits for each response continues at once.
	routineAfter = 250 * time.Millisecond
)

// LeaseKeepAlive renews leases on request. Requests that arrive during a renewal are
// renewed together next, so a stream of many leases costs hardly more commits than one of
// a single lease.
func (s leaseServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	ctx, where, done, err := s.streaming(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	asked := make(chan *pb.LeaseKeepAliveRequest, waitingRenewals)
	ended := make(chan error, 1)
	go func() { // ends with the stream at the latest
		ended <- receive(ctx, stream.Recv, asked)
		close(asked)
	}()
	var leases []int64
	var responded time.Time
	for {
		if leases, err = nextRenewals(ctx, asked, leases[:0]); err != nil {
			return s.explain(ctx, err)
		}
		if len(leases) == 0 { // nothing more comes
			if err := <-ended; err != nil || ctx.Err() == nil {
				return err
			}
			return s.explain(ctx, ctx.Err())
		}
		results, err := s.renew(ctx, where, leases, !responded.IsZero() && time.Since(responded) >= routineAfter)
		if err != nil {
			return s.explain(ctx, err)
		}
		for i, result := range results {
			res := &pb.LeaseKeepAliveResponse{
				ID: leases[i],
				// The revision of the renewal: a later revocation has a later one.
				Header: s.header(where.Shard, result.GetRevision()),
			}
			if renewed := result.GetRenewLease(); renewed != nil {
				res.TTL = wholeSeconds(renewed.GetTtlMs())
			}
			if err := stream.Send(res); err != nil {
				return err
			}
		}
		responded = time.Now()
	}
}

// nextRenewals waits for a request and returns it with those that have also arrived. It
// returns none at the end of the stream.
func nextRenewals(ctx context.Context, asked <-chan *pb.LeaseKeepAliveRequest, leases []int64) ([]int64, error) {
	select {
	case req, open := <-asked:
		if !open {
			return leases, nil
		}
		leases = append(leases, req.GetID())
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for len(leases) < renewTogether {
		select {
		case req, open := <-asked:
			if !open {
				return leases, nil
			}
			leases = append(leases, req.GetID())
		default:
			return leases, nil
		}
	}
	return leases, nil
}

// renew renews leases together. The result of a missing lease is a refusal; other refusals
// are errors.
func (s leaseServer) renew(ctx context.Context, where api.Namespace, leases []int64, routine bool) ([]*logv1.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	results := make([]*logv1.Result, len(leases))
	open := make([]int, len(leases)) // places in leases
	for i := range leases {
		open[i] = i
	}
	var failed error
	for len(open) > 0 && failed == nil {
		commands := make([]*logv1.Command, len(open))
		for i, at := range open {
			commands[i] = &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_RenewLease{
				RenewLease: &logv1.RenewLease{LeaseId: leases[at], Routine: routine},
			}}
		}
		var again []int
		s.cluster.ProposeAll(ctx, where.Shard, commands, func(decided []api.Outcome) {
			for _, o := range decided {
				at := open[o.Index]
				reason := o.Result.GetRefusal().GetReason()
				switch {
				case errors.Is(o.Err, api.ErrOutcomeUnknown) && ctx.Err() == nil:
					again = append(again, at) // renewing twice is renewing
				case o.Err != nil:
					failed = o.Err
				case o.Result.GetRefusal() != nil && reason != logv1.Reason_REASON_LEASE_NOT_FOUND:
					failed = &api.RefusedError{Refusal: o.Result.GetRefusal()}
				default:
					results[at] = o.Result
				}
			}
		})
		if open = again; len(open) > 0 {
			pause.For(ctx, renewPause)
		}
	}
	return results, failed
}
