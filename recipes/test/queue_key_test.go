package test

import (
	"testing"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/model"
)

// Guarantee Q26: the first jobs of other queues, namespaces and clusters have other keys. A job from before
// the upgrade keeps its own.
func TestJobKeys(t *testing.T) {
	firstKey := func(format, namespace uint32, queue string, wallMS int64) string {
		state := model.New()
		state.Format = format
		state.Apply(&logv1.Command{NamespaceId: namespace, Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: queue}}}, 0, wallMS)
		state.Format = 17
		job := state.Ask(&queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_GetJob{GetJob: &queryv1.GetJob{Queue: queue, JobId: 1}}}).GetGetJob().GetJob()
		return jobmeta.Key(job.GetJobId(), job.GetKeySuffix(), job.GetHeaders())
	}
	old := firstKey(16, 1, "q", 1000)
	keys := map[string]bool{old: true}
	for _, key := range []string{firstKey(17, 1, "q", 1000), firstKey(17, 1, "q", 1001), firstKey(17, 2, "q", 1000), firstKey(17, 1, "r", 1000)} {
		keys[key] = true
	}
	if old != "1" || len(keys) != 5 {
		t.Errorf("the old job has the key %q, and all five have %v", old, keys)
	}
}
