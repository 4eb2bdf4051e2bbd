package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// call sends n requests to whichever instances serve, or until ctx ends if n is 0. It fails if one
// fails.
func call(ctx context.Context, client *conclave.Client, n int, every time.Duration, out *log.Logger) error {
	web := http.Client{Transport: client.Balancer("greeter").Transport(nil), Timeout: 5 * time.Second}
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for sent := 0; sent < n || n == 0; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
		response, err := web.Get("http://greeter/")
		if errors.Is(err, conclave.ErrNoInstance) {
			out.Print("client: no instance is serving")
			continue
		}
		if err != nil {
			return err
		}
		answer, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			return errors.Join(fmt.Errorf("unexpected response: %s", response.Status), err)
		}
		out.Printf("client: %s", answer)
		sent++
	}
	return nil
}
