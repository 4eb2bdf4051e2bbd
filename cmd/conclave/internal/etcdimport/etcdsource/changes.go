package etcdsource

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
)

const (
	// progressEvery is how often the watch is asked for its progress.
	progressEvery = time.Second
	// maxBatch is how many revisions are passed on together.
	maxBatch = 1000
)

// callerError wraps an error of the caller's function, to tell it from a failure of etcd.
type callerError struct{ err error }

func (e callerError) Error() string { return e.err.Error() }

// Changes implements migrate.Origin. If a stream breaks, it continues at the next member,
// after the last revision that was passed on.
func (e *Etcd) Changes(ctx context.Context, after int64, emit func(migrate.Progress) error) error {
	var p delay
	last, noted := after, false
	for {
		m := e.pick()
		before := last
		err := e.follow(ctx, m, last, func(progress migrate.Progress) error {
			if err := emit(progress); err != nil {
				return callerError{err}
			}
			if n := len(progress.Revisions); n > 0 {
				last = int64(progress.Revisions[n-1].Revision)
			}
			last = max(last, progress.Through)
			return nil
		})
		var ended callerError
		switch {
		case errors.As(err, &ended):
			return ended.err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case isCompacted(err), !passing(err) && !errors.Is(err, errBroken):
			return e.explain(ctx, m, err)
		}
		e.failOver(m)
		if last > before {
			p, noted = delay{}, false
		} else if p.last >= time.Second/2 && !noted {
			noted = true
			e.config.Note(fmt.Sprintf("%v; retrying until it responds", e.explain(ctx, m, err)))
		}
		if err := emit(migrate.Progress{}); err != nil {
			return err
		}
		if !p.sleep(ctx) {
			return context.Cause(ctx)
		}
	}
}

// errBroken means that a stream ended without a useful reason.
var errBroken = errors.New("the watch ended")

// follow watches at one member.
func (e *Etcd) follow(ctx context.Context, m *member, after int64, emit func(migrate.Progress) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	authorized, err := e.authorizedStream(ctx, m)
	if err != nil {
		return err
	}
	// Without this, a member that has lost its leader would stay silent forever.
	stream, err := m.watch.Watch(metadata.AppendToOutgoingContext(authorized, "hasleader", "true"))
	if err != nil {
		return err
	}
	key, end := e.bounds("")
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: key, RangeEnd: end, StartRevision: after + 1, Fragment: true,
	}}})
	if err != nil {
		return errBroken
	}
	w := &watching{etcd: e, member: m, after: after, responses: make(chan *pb.WatchResponse, 64), failed: make(chan error, 1)}
	go w.receive(ctx, stream)
	return w.run(ctx, stream, emit)
}

// watching is one stream.
type watching struct {
	etcd   *Etcd
	member *member
	after  int64
	// responses has the responses that have arrived, failed the reason why they end.
	responses chan *pb.WatchResponse
	failed    chan error
	gathered  gathering
}

// receive passes on responses until the stream ends.
func (w *watching) receive(ctx context.Context, stream pb.Watch_WatchClient) {
	for {
		res, err := stream.Recv()
		if err != nil {
			w.failed <- err
			return
		}
		select {
		case w.responses <- res:
		case <-ctx.Done():
			w.failed <- ctx.Err()
			return
		}
	}
}

// run passes on what has arrived, all at once, and asks for the progress of the watch.
func (w *watching) run(ctx context.Context, stream pb.Watch_WatchClient, emit func(migrate.Progress) error) error {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for {
		select {
		case res := <-w.responses:
			if err := w.handle(res); err != nil {
				return err
			}
		case <-tick.C:
			ask := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
			if err := stream.Send(ask); err != nil {
				return w.why(ctx)
			}
			if err := emit(migrate.Progress{}); err != nil {
				return err
			}
		case err := <-w.failed:
			return w.ended(err)
		case <-ctx.Done():
			return ctx.Err()
		}
		for more := true; more && w.gathered.count() < maxBatch; {
			select {
			case res := <-w.responses:
				if err := w.handle(res); err != nil {
					return err
				}
			default:
				more = false
			}
		}
		if progress, ok := w.gathered.progress(); ok {
			if w.etcd.config.Span == (migrate.Span{}) {
				progress.Through = 0 // all revisions are in the span, so they show the progress
			}
			if err := emit(progress); err != nil {
				return err
			}
		}
	}
}

// why returns the reason why the stream ended, which Send does not return.
func (w *watching) why(ctx context.Context) error {
	select {
	case err := <-w.failed:
		return w.ended(err)
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(progressEvery):
		return errBroken
	}
}

func (w *watching) ended(err error) error {
	if w.etcd.outdated(err) {
		w.etcd.forgetToken()
		return errBroken
	}
	return err
}

// handle handles a response.
func (w *watching) handle(res *pb.WatchResponse) error {
	switch {
	case res.GetCompactRevision() > 0:
		return &migrate.CompactedError{Asked: w.after + 1, First: res.GetCompactRevision()}
	case res.GetCanceled():
		return w.canceled(res.GetCancelReason())
	}
	if err := w.etcd.sameCluster(w.member, res.GetHeader()); err != nil {
		return err
	}
	return w.gathered.add(res)
}

// canceled returns the error of a watch that etcd has canceled.
func (w *watching) canceled(reason string) error {
	switch err := errors.New(reason); {
	case reason == "":
		return errBroken
	case w.etcd.outdated(err):
		w.etcd.forgetToken()
		return errBroken
	default:
		return err
	}
}
