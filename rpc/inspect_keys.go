package rpc

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect/overview"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// keyOrBytes accepts a key or a prefix in one of its two fields, and returns it. Only the size of a
// request limits the bytes, as it does for the keys of etcd's API.
func (c *check) keyOrBytes(field, text string, data []byte) []byte {
	if text != "" && len(data) > 0 {
		c.invalid(field, "and %s_bytes cannot both be set", field)
	}
	c.boundedKey(field, text)
	return append([]byte(text), data...)
}

func (h *inspectHandler) ListKeys(ctx context.Context, req *conclavev1.ListKeysRequest) (*conclavev1.ListKeysResponse, error) {
	q := &queryv1.ListKeys{
		Delimiter: []byte(req.GetDelimiter()), Contains: req.GetContains(), From: req.GetFrom(),
		Limit: pageSize(req.GetLimit()), ValueLimit: req.GetValueLimit(),
	}
	return scanning(ctx, h, req, func(c *check) {
		q.Prefix = c.keyOrBytes("prefix", req.GetPrefix(), req.GetPrefixBytes())
		c.text("delimiter", req.GetDelimiter(), maxDelimiterBytes)
		c.boundedKey("contains", req.GetContains())
		c.page("limit", req.GetLimit())
		between(c, "value_limit", req.GetValueLimit(), 0, maxPreviewBytes)
	}, func(s *overview.Scan) *conclavev1.ListKeysResponse {
		page := s.Reader.Ask(&queryv1.Query{Body: &queryv1.Query_ListKeys{ListKeys: q}}).GetListKeys()
		return &conclavev1.ListKeysResponse{
			ReadAt: timestamppb.New(s.Now), Next: page.GetNext(),
			Folders: translate.Each(page.GetFolders(), translate.Folder), Keys: translate.Each(page.GetKeys(), translate.KeyVersion),
		}
	})
}

func planGetKeyHistory(req *conclavev1.GetKeyHistoryRequest) (out question[*conclavev1.GetKeyHistoryResponse], err error) {
	q := &queryv1.GetKeyHistory{BeforeRevision: req.GetBeforeRevision(), Limit: pageSize(req.GetLimit()), ValueLimit: req.GetValueLimit()}
	err = asked(req, func(c *check) {
		if q.Key = c.keyOrBytes("key", req.GetKey(), req.GetKeyBytes()); len(q.Key) == 0 {
			c.key("key", "")
		}
		c.revision("before_revision", req.GetBeforeRevision())
		c.page("limit", req.GetLimit())
		between(c, "value_limit", req.GetValueLimit(), 0, maxSendBytes)
	})
	out.namespace, out.query = req.GetNamespace(), &queryv1.Query{Body: &queryv1.Query_GetKeyHistory{GetKeyHistory: q}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.GetKeyHistoryResponse {
		page := answer.GetGetKeyHistory()
		return &conclavev1.GetKeyHistoryResponse{
			Revision: answer.GetRevision(), Versions: translate.Each(page.GetVersions(), translate.KeyVersion),
			More: page.GetMore(), CompactedRevision: max(0, page.GetCompactedRevision()),
		}
	}
	return out, err
}
