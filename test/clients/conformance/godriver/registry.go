package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"

	"github.com/conclavehq/conclave/internal/security/secure"
	conclave "github.com/conclavehq/conclave/sdk"
)

func (o *operation) register() error {
	trust, err := secure.ForClient(secure.Files{CA: o.CA}, secure.Files{CA: "ca"})
	if err != nil {
		return err
	}
	instance := conclave.Instance{Service: o.Name, ID: o.Key, Address: o.Value}
	if o.Check != "" {
		instance.Status = conclave.InstanceStarting
	}
	registered, ended := make(chan struct{}), make(chan error, 1)
	announce := sync.OnceFunc(func() { close(registered) })
	o.release = func() error {
		o.cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) { // o.cancel may interrupt a call
			return err
		}
		return nil
	}
	go func() {
		ended <- client.WithSession(o.ctx, func(ctx context.Context, s *conclave.Session) error {
			r, err := s.Register(ctx, instance)
			if err == nil {
				if o.Check != "" {
					r.KeepChecked(millis(o.Every), conclave.CheckHTTPS(o.Check, trust))
				}
				announce()
				<-ctx.Done()
			}
			return err
		}, o.sessionOptions()...)
	}()
	select {
	case <-registered:
		return nil
	case err := <-ended:
		return err
	}
}

// balancers has a balancer for each service.
var balancers sync.Map

// send sends an HTTP request to an instance.
func (o *operation) send() (fields, error) {
	stored, _ := balancers.LoadOrStore(o.Name, client.Balancer(o.Name))
	balancer := stored.(*conclave.Balancer)
	host, transport := o.Name, balancer.Transport(nil)
	if o.Direct {
		instance, err := balancer.Pick(o.ctx)
		if err != nil {
			return nil, err
		}
		host, transport = instance.Address, http.DefaultTransport
	}
	req, err := http.NewRequestWithContext(o.ctx, o.Value, "http://"+host+o.Key, http.NoBody)
	if err != nil {
		return nil, err
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return nil, errors.New(res.Status)
	}
	body, err := io.ReadAll(res.Body)
	return fields{"value": string(body)}, err
}
