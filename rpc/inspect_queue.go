package rpc

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect/overview"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

func (h *inspectHandler) SearchJobs(ctx context.Context, req *conclavev1.SearchJobsRequest) (*conclavev1.SearchJobsResponse, error) {
	return scanning(ctx, h, req, func(c *check) {
		c.name("queue", req.GetQueue())
		known(c, "state", req.GetState(), conclavev1.JobState_name)
		c.text("contains", req.GetContains(), maxTextBytes)
		c.text("error", req.GetError(), maxTextBytes)
		c.page("limit", req.GetLimit())
		between(c, "body_limit", req.GetBodyLimit(), 0, maxPreviewBytes)
	}, func(s *overview.Scan) *conclavev1.SearchJobsResponse {
		page := s.Reader.Ask(&queryv1.Query{Body: &queryv1.Query_SearchJobs{SearchJobs: &queryv1.SearchJobs{
			Queue: req.GetQueue(), State: cmp.Or(logv1.JobState(req.GetState()), logv1.JobState_JOB_STATE_READY),
			Contains: req.GetContains(), Error: req.Error, Limit: pageSize(req.GetLimit()), BodyLimit: req.GetBodyLimit(),
			After:        &queryv1.JobPosition{JobId: req.GetAfter().GetJobId(), Priority: req.GetAfter().GetPriority(), Completion: req.GetAfter().GetCompletion()},
			ByCompletion: req.GetByCompletion(),
		}}}).GetSearchJobs()
		out := &conclavev1.SearchJobsResponse{ReadAt: timestamppb.New(s.Now), Jobs: translate.Each(page.GetJobs(), translate.Job)}
		if next := page.GetNext(); next != nil {
			out.Next = &conclavev1.JobPosition{JobId: next.GetJobId(), Priority: next.GetPriority(), Completion: next.GetCompletion()}
		}
		return out
	})
}

func (h *inspectHandler) GroupDeadJobs(ctx context.Context, req *conclavev1.GroupDeadJobsRequest) (*conclavev1.GroupDeadJobsResponse, error) {
	return scanning(ctx, h, req, func(c *check) { c.name("queue", req.GetQueue()) }, func(s *overview.Scan) *conclavev1.GroupDeadJobsResponse {
		dead := s.Reader.Ask(&queryv1.Query{Body: &queryv1.Query_GroupDeadJobs{
			GroupDeadJobs: &queryv1.GroupDeadJobs{Queue: req.GetQueue()},
		}}).GetGroupDeadJobs()
		return &conclavev1.GroupDeadJobsResponse{
			ReadAt: timestamppb.New(s.Now), Groups: translate.Each(dead.GetGroups(), translate.JobErrorGroup),
			Examined: dead.GetExamined(), Dead: dead.GetDead(), LastJobId: dead.GetLastJobId(),
		}
	})
}

func (h *inspectHandler) ListWorkers(ctx context.Context, req *conclavev1.ListWorkersRequest) (*conclavev1.ListWorkersResponse, error) {
	return scanning(ctx, h, req, func(c *check) { c.name("queue", req.GetQueue()) }, func(s *overview.Scan) *conclavev1.ListWorkersResponse {
		found := s.Reader.Ask(&queryv1.Query{Body: &queryv1.Query_ListWorkers{ListWorkers: &queryv1.ListWorkers{Queue: req.GetQueue()}}}).GetListWorkers()
		return &conclavev1.ListWorkersResponse{
			ReadAt: timestamppb.New(s.Now), Workers: translate.Each(found.GetWorkers(), translate.Worker), Truncated: found.GetTruncated(),
		}
	})
}
