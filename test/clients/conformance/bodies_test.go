package conformance

import (
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
)

// bodyCases are about strings as the bodies of jobs.
var bodyCases = map[string]func(*rig){
	"StringStaysAString": func(r *rig) {
		worker := r.start("work", fields{"name": "q", "parse": true, "concurrency": 1, "claim_ms": longTTL, "ttl_ms": longTTL})
		arrives := func(body string) {
			job := worker.event("job")
			r.require(job.Value == body, "the string %q has arrived as %q", body, job.Value)
			r.do("finish", fields{"of": worker, "job": job.Job})
		}
		for _, body := range []string{"4312e97", "5310276", "null", "[urgent] x"} {
			r.do("enqueue", fields{"name": "q", "value": body, "parse": true})
			arrives(body)
			calls := r.Calls("Enqueue")
			mark := calls[len(calls)-1].Request.(*conclavev1.EnqueueRequest).GetHeaders()["conclave-format"]
			r.require(mark == "string" || r.client.run == nil, "the string %q has the mark %q", body, mark) // Go enqueues bytes
			for _, mark := range []string{"string", "text"} {
				_, err := r.root.Queue("q").Enqueue(r.brief(), []byte(body), conclave.WithHeaders(map[string]string{"conclave-format": mark}))
				r.must(err)
				arrives(body)
			}
		}
	},
}
