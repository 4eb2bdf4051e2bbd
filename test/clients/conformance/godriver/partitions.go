package main

import (
	"context"
	"fmt"

	conclave "github.com/conclavehq/conclave/sdk"
)

// partitions serves the requests about a group.
func (o *operation) partitions() (_ fields, err error) {
	group := client.Partitions(o.Name, o.Count, o.ttl(), conclave.MemberValue(o.Value))
	switch o.Op {
	case "each":
		return nil, group.DoEach(o.ctx, o.each)
	case "share":
		return nil, group.Do(o.ctx, func(ctx context.Context, _ conclave.Partitions) error {
			o.emit(fields{"event": "started"}, nil)
			<-ctx.Done()
			return ctx.Err()
		})
	case "resume":
		close(earlier(o.Of).finish)
		return nil, nil
	case "locate":
		defer func() {
			if cause := recover(); cause != nil {
				err = fmt.Errorf("panic: %v", cause)
			}
		}()
		return fields{"job": group.PartitionOf(o.Key)}, nil
	}
	for change, err := range group.Observe(o.ctx) {
		if err != nil {
			return nil, err
		}
		event := fields{"event": "owner", "job": change.Partition}
		if owner := change.Owner; owner != nil {
			event["held"], event["token"], event["value"] = true, owner.Token, owner.Value
		}
		o.emit(event, nil)
	}
	return nil, nil
}

func (o *operation) each(ctx context.Context, p conclave.Partition) error {
	o.emit(fields{"event": "started", "job": p.Number, "token": p.Token}, nil)
	if p.Number == o.Fail {
		return errApplication
	}
	<-ctx.Done()
	o.emit(fields{"event": "signaled", "job": p.Number}, nil)
	if p.Number == o.Slow {
		<-o.finish
	}
	_, err := client.Put(p.Context(), "offset", "", p.Guard())
	o.emit(fields{"event": "ended", "job": p.Number, "held": err == nil}, nil)
	return ctx.Err()
}
