package database

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/otel"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// printSpans makes OpenTelemetry's SDK print each span and its parent.
const printSpans = `
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor
ids = lambda span: f"{span.context.trace_id:032x}/{span.context.span_id:016x}"
provider = TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(ConsoleSpanExporter(formatter=lambda s: f"{ids(s)} follows {s.parent.trace_id:032x}/{s.parent.span_id:016x}\n")))
trace.set_tracer_provider(provider)
`

func spanName(c trace.SpanContext) string { return c.TraceID().String() + "/" + c.SpanID().String() }

// A trace goes from a Go producer to a Python worker, and on to that worker's job.
func TestManualTracing(t *testing.T) {
	t.Parallel()
	if err := run(exec.Command("python3", "-c", "import opentelemetry.sdk.trace")); err != nil {
		unavailable(t, err)
	}
	ctx, cluster, blocks := t.Context(), sharedCluster(t), manual.Blocks(t, "telemetry.md", "Follow a job", 1)
	namespace := unique()
	_, err := cluster.Root.CreateNamespace(ctx, namespace)
	testkit.Must(t, err)
	client, err := cluster.Dial(ctx, profile.ClientPort, profile.Root(), conclave.WithNamespace(namespace), otel.Observe())
	testkit.Must(t, err)
	defer func() { testkit.Must(t, client.Close()) }()
	cmd := exec.Command("python3", "-B", "-c", printSpans+blocks[0])
	cmd.Env = append(append(launch.Environment(), environment(t, cluster, profile.Work)...), "CONCLAVE_NAMESPACE="+namespace)
	worker, err := launch.Start(cmd)
	testkit.Must(t, err)
	defer worker.Kill()

	nested := client.Txn().Then(conclave.OpTxn(client.Txn().Then(conclave.OpEnqueue("emails", nil))))
	commit := func(ctx context.Context) error { _, err := nested.Commit(ctx); return err }
	for i, enqueue := range []func(context.Context) error{
		func(ctx context.Context) error { _, err := client.Queue("emails").Enqueue(ctx, nil); return err },
		func(ctx context.Context) error {
			_, _, err := client.Queue("emails").EnqueueUnique(ctx, "id", nil)
			return err
		},
		commit,
		commit, // the transaction has not kept the first context
	} {
		traced, span := sdktrace.NewTracerProvider().Tracer("test").Start(ctx, "produce")
		testkit.Must(t, enqueue(traced))
		span.End()
		link := " follows " + spanName(span.SpanContext())
		if !testkit.Poll(launch.Patience, func() bool { return strings.Contains(worker.Output(), link) }) {
			t.Fatalf("call %d: no span%s:\n%s", i, link, worker.Output())
		}
		var next *conclave.JobInfo
		for next, err = range client.Queue("receipts").Peek(ctx, conclave.JobReady) {
			testkit.Must(t, err)
		}
		consumer := trace.SpanContextFromContext(propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier(next.Headers)))
		if consumer.TraceID() != span.SpanContext().TraceID() || !strings.Contains(worker.Output(), spanName(consumer)+" follows ") {
			t.Errorf("call %d: the next job has the headers %v, and the spans are:\n%s", i, next.Headers, worker.Output())
		}
	}
}
