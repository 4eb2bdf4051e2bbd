package main

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/conclavehq/conclave/internal/security/secure"
	conclave "github.com/conclavehq/conclave/sdk"
)

func (o *operation) register() error {
	trust, err := secure.ForClient(secure.Files{CA: o.CA}, secure.Files{CA: "ca"})
	if err != nil {
		return err
	}
	opts := []conclave.RegisterOption{conclave.WithInstanceID(o.Key), o.ttl()}
	if o.Check != "" {
		opts = append(opts, conclave.WithCheck(millis(o.Every), conclave.CheckHTTPS(o.Check, trust)))
	}
	registered := sync.OnceValues(func() (*conclave.Registration, error) { return client.Register(o.ctx, o.Name, o.Value, opts...) })
	o.release = func() error {
		r, err := registered()
		if err != nil {
			return err
		}
		return r.Deregister(o.ctx)
	}
	if o.Background {
		go registered()
		return nil
	}
	_, err = registered()
	return err
}

// balancers has a balancer for each service and its options.
var balancers sync.Map

// send sends an HTTP request to an instance.
func (o *operation) send() (fields, error) {
	fresh := client.Balancer(o.Name)
	fresh.Zone = o.Zone
	if name, value, found := strings.Cut(o.Where, "="); found {
		fresh.Where = map[string]string{name: value}
	}
	stored, _ := balancers.LoadOrStore([3]string{o.Name, o.Zone, o.Where}, fresh)
	balancer := stored.(*conclave.Balancer)
	host, transport := o.Name, balancer.Transport(nil)
	if o.Direct {
		instance, err := balancer.Pick(o.ctx)
		if err != nil {
			return nil, err
		}
		host, transport = instance.Address, http.DefaultTransport
	}
	ctx, cancel := o.limited()
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, o.Value, "http://"+host+o.Key, http.NoBody)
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
