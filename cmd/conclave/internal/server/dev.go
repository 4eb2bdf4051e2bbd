package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/profiles"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/node"
)

const (
	maxSkip     = 366 * 24 * time.Hour
	skipTimeout = time.Minute
)

// notForDev are the flags that refer to stored data or to other nodes.
var notForDev = []string{
	"config-file", "data-dir", "wal-dir", "listen-peer-urls", "initial-advertise-peer-urls", "initial-cluster",
	"initial-cluster-state", "force-new-cluster", "discovery", "discovery-srv", "discovery-token",
}

// addDev adds --dev to the server command. Its flags are not settings, so they have no variables.
func addDev(cmd *cobra.Command) *cobra.Command {
	dev := cmd.Flags().Bool("dev", false, "run a temporary node on free ports, print its URLs, and delete its data when it stops")
	control := cmd.Flags().Bool("dev-control", false, `with --dev, read commands such as "skip 1h" from standard input, and stop at its end`)
	regular := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case *dev:
			return runDev(cmd, *control)
		case *control:
			return cli.UsageErrorf("--dev-control requires --dev")
		}
		return regular(cmd, args)
	}
	return cmd
}

// runDev runs a temporary node. It ignores the environment, which may describe a real one.
func runDev(cmd *cobra.Command, control bool) (err error) {
	for _, name := range notForDev {
		if cmd.Flags().Changed(name) {
			return cli.UsageErrorf("--%s cannot be combined with --dev, which runs a single node in a temporary directory", name)
		}
	}
	signal.Ignore(syscall.SIGPIPE) // the data must also be deleted after the parent has died
	defaults := config.Default()
	defaults.ListenEtcdURLs, defaults.LogLevel = "", "warn"
	if defaults.DataDir, err = os.MkdirTemp("", "conclave-dev-"); err != nil {
		return fmt.Errorf("cannot create a temporary directory; check TMPDIR: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(defaults.DataDir)) }()

	opts := node.Options{Clock: new(cluster.Clock), Debug: profiles.Handler()}
	if opts.PeerListener, defaults.ListenPeerURLs, err = listenOnFreePort(cmd.Context()); err != nil {
		return err
	}
	defer func() { _ = opts.PeerListener.Close() }() // a node that has started has closed it
	if !cmd.Flags().Changed("listen-client-urls") {
		var clients net.Listener
		if clients, defaults.ListenClientURLs, err = listenOnFreePort(cmd.Context()); err != nil {
			return err
		}
		defer func() { _ = clients.Close() }()
		opts.ClientListeners = []net.Listener{clients}
	}
	if opts.Settings, opts.Log, err = prepare(cmd, nil, defaults); err != nil {
		return err
	}
	return serveDev(cmd, opts, control)
}

func listenOnFreePort(ctx context.Context) (_ net.Listener, url string, _ error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	return l, "http://" + l.Addr().String(), nil
}

// serveDev prints the node's URLs once it is ready, and waits until it has stopped.
func serveDev(cmd *cobra.Command, opts node.Options, control bool) error {
	ctx, stop := context.WithCancel(cmd.Context())
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer stop()
	return run(ctx, opts, func(running *node.Node) {
		tasks.Go(func() {
			select {
			case <-running.Ready():
			case <-ctx.Done():
				return
			}
			url := running.URLs()[0]
			fmt.Fprintln(cmd.OutOrStdout(), "endpoint:", url)
			if opts.Settings.Console {
				fmt.Fprintln(cmd.OutOrStdout(), "console: ", url+"/console/")
			}
			if control {
				obey(ctx, cmd.InOrStdin(), cmd.OutOrStdout(), opts.Clock)
				stop()
			}
		})
	})
}

// obey runs one command per line until the input or ctx ends. It responds to each with "ok" or "error: …".
func obey(ctx context.Context, in io.Reader, out io.Writer, clock *cluster.Clock) {
	commands := make(chan string)
	go func() { // a read of standard input cannot be interrupted
		defer close(commands)
		for lines := bufio.NewScanner(in); lines.Scan(); {
			select {
			case commands <- lines.Text():
			case <-ctx.Done():
				return
			}
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case command, more := <-commands:
			if !more {
				return
			}
			if err := skip(ctx, clock, command); err != nil {
				fmt.Fprintln(out, "error:", err)
			} else {
				fmt.Fprintln(out, "ok")
			}
		}
	}
}

// skip runs the command "skip DURATION".
func skip(ctx context.Context, clock *cluster.Clock, command string) error {
	text, ok := strings.CutPrefix(strings.TrimSpace(command), "skip ")
	d, err := time.ParseDuration(text)
	if !ok || err != nil || d < 0 || d > maxSkip {
		return fmt.Errorf(`%q is not a command such as "skip 90s", with a duration of at most %.0fh`, command, maxSkip.Hours())
	}
	ctx, cancel := context.WithTimeout(ctx, skipTimeout)
	defer cancel()
	if err = clock.Elapse(ctx, d); err != nil && ctx.Err() != nil {
		return fmt.Errorf("only a part of the time has passed, because schedules are due too often; skip less: %w", ctx.Err())
	}
	return err
}
