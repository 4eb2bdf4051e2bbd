package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/conclavehq/conclave/internal/net/listener"
	"github.com/conclavehq/conclave/rpc"
)

// debugPort serves profiles to the operator. It is separate from the client port, so
// that clients cannot see into the process. Without a URL in the settings, it is not open.
type debugPort struct {
	sockets []socket
	http    *http.Server
	// end ends requests in progress, such as a profile that takes 30 s: they return
	// what they have.
	end context.CancelFunc
}

func openDebug(ctx context.Context, opts Options) (debugPort, error) {
	running, end := context.WithCancel(context.WithoutCancel(ctx))
	d := debugPort{
		http: &http.Server{
			Handler:           rpc.GuardBrowsers(opts.Debug, append(ownHosts(&opts.Settings), opts.Settings.AnsweredHosts()...)),
			ReadHeaderTimeout: 5 * time.Second,
			IdleTimeout:       2 * time.Minute,
			MaxHeaderBytes:    64 << 10,
			BaseContext:       func(net.Listener) context.Context { return running },
		},
		end: end,
	}
	url := opts.Settings.ListenDebugURL
	switch {
	case url == "":
		return d, nil
	case opts.Debug == nil: // otherwise net/http would serve http.DefaultServeMux
		end()
		return debugPort{}, errors.New("--listen-debug-url: this binary does not include a debug handler")
	}
	var err error
	if d.sockets, err = listen(ctx, opts, "--listen-debug-url", url); err != nil {
		end()
		return debugPort{}, err
	}
	for i := range d.sockets {
		d.sockets[i].Listener = listener.Retrying(d.sockets[i].Listener, acceptFailed(opts.Log))
	}
	return d, nil
}
