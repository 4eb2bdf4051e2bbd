package main

import (
	"context"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/conclavetest"
)

func TestLeaderWritesTheReport(t *testing.T) {
	srv := conclavetest.Start(t)
	t.Setenv("CONCLAVE_ENDPOINTS", strings.Join(srv.Endpoints(), ","))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		defer stop()
		done <- run(ctx)
	}()
	for _, err := range srv.Client(t).Watch(ctx, "report/author") {
		if err != nil {
			t.Error(err)
		}
		break
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
