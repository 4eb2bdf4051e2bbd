package registry

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const serviceHelp = `Register, discover and drain service instances.

An instance stays registered while the process that registered it runs. If that process
is killed, the instance is removed within --ttl.`

const serviceExample = `  conclave service register web 10.0.0.7:80 -- ./web --port 80
  conclave service list
  conclave service list web
  conclave service watch web
  conclave service dns web
  conclave service drain web 10.0.0.7:80
  conclave service update web 10.0.0.7:80 --status serving`

// Commands returns the service command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newServiceCommand(a)}
}

func newServiceCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("service", "Register and discover service instances", serviceHelp,
		newServiceRegisterCommand(a), newServiceListCommand(a), newServiceWatchCommand(a), newServiceDNSCommand(a),
		newServiceUpdateCommand(a), newServiceDrainCommand(a), newServiceDeregisterCommand(a))
	group.Example = serviceExample
	return group
}

const statusNames = "starting, serving, warning, draining, down"

type registerFlags struct {
	session  runner.SessionFlags
	traffic  trafficFlags
	id       string
	zone     string
	status   string
	weight   int
	metadata []string
	// reregister undoes a deregistration by another client.
	reregister bool
	// background starts the command before the first registration. It implies reregister.
	background bool
}

func newServiceRegisterCommand(a *cli.App) *cobra.Command {
	var (
		flags registerFlags
		wait  runner.WaitFlags
	)
	cmd := &cobra.Command{
		Use:   "register SERVICE ADDRESS [-- COMMAND...]",
		Short: "Register an instance while a command runs, or until interrupted",
		Long: `Register a service instance while a command runs or, without a command, until interrupted.
The command receives CONCLAVE_SERVICE and CONCLAVE_INSTANCE, and the exit code is the
command's.

The command keeps running through an outage, and the instance is registered again as soon
as possible. --background also starts the command without waiting for the first
registration, so that it starts while the cluster is down.

After "conclave service deregister", the command receives SIGTERM, and SIGKILL 5 s later.
The exit code is then 4. With --reregister or --background, the instance is registered
again instead.

With --check or --check-command, the instance has the status starting until its health
checks pass, and down after two consecutive failures of one. Without a check, it is
serving from the start. A check that takes longer than --check-every makes it down at once.

On SIGTERM, SIGINT or SIGQUIT, the instance drains for --drain before the signal is
forwarded. A second signal skips that delay. Ctrl-C in a terminal reaches the command
immediately.

If another session holds the instance ID, for example that of a process that just crashed,
this waits up to --wait for that session to expire.`,
		Example: `  conclave service register web 10.0.0.7:80 --zone eu-1 --meta version=1.2 -- ./web
  conclave service register web 10.0.0.7:80 --check http://10.0.0.7/healthz -- ./web
  conclave service register api 10.0.0.8:9000 --check grpc://10.0.0.8:9000 -- ./api
  conclave service register db 10.0.0.9:5432 --id db-1 --weight 2 --check tcp
  conclave service register db 10.0.0.9:5432 --check-command 'pg_isready -q' -- postgres`,
		Args:              cli.ArgsWithCommand("SERVICE", "ADDRESS"),
		ValidArgsFunction: a.Complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			if err := wait.Parse(cmd); err != nil {
				return err
			}
			if flags.background && wait.IsSet() {
				return cli.UsageErrorf("--wait cannot be used with --background, which keeps trying while the command runs")
			}
			instance, err := flags.instance(own)
			if err != nil {
				return err
			}
			checks, stop, err := flags.traffic.read(a, cmd, instance)
			if err != nil {
				return err
			}
			defer stop()
			warnOfDNS(a, instance)
			if len(checks) > 0 && instance.Status == conclave.InstanceServing {
				instance.Status = conclave.InstanceStarting
			}
			return register(cmd.Context(), a, instance, checks, &flags, wait, command)
		},
	}
	flags.session.Define(cmd)
	flags.traffic.define(cmd)
	wait.Define(cmd)
	set := cmd.Flags()
	set.StringVar(&flags.id, "id", "", "ID of the instance within the service (default: the address)")
	set.StringVar(&flags.zone, "zone", "", "zone in which the instance runs")
	set.StringVar(&flags.status, "status", "serving", statusNames)
	cli.CompleteFlag(cmd, "status", strings.Split(statusNames, ", ")...)
	set.IntVar(&flags.weight, "weight", 1, "relative share of the traffic")
	set.BoolVar(&flags.reregister, "reregister", false, "register again even after another client has deregistered the instance")
	set.BoolVar(&flags.background, "background", false, "start the command at once, and register when possible; implies --reregister")
	set.StringArrayVar(&flags.metadata, "meta", nil, "metadata as NAME=VALUE; can be repeated")
	return cmd
}

func (f *registerFlags) instance(args []string) (conclave.Instance, error) {
	instance := conclave.Instance{Service: args[0], Address: args[1], ID: f.id, Zone: f.zone, Weight: f.weight}
	if instance.ID == "" {
		instance.ID = args[1]
	}
	if f.weight < 1 {
		return instance, cli.UsageErrorf("--weight %d: must be 1 or more", f.weight)
	}
	var err error
	if instance.Status, err = conclave.ParseInstanceStatus(f.status); err != nil {
		return instance, cli.UsageErrorf("--status: %w", err)
	}
	instance.Metadata, err = cli.ParsePairs("--meta", f.metadata)
	return instance, err
}

func register(ctx context.Context, a *cli.App, instance conclave.Instance, checks []conclave.Check, flags *registerFlags, wait runner.WaitFlags, command []string) error {
	if command != nil {
		if err := runner.CheckCommand(command); err != nil { // before clients see the instance
			return err
		}
	}
	r := &registrant{app: a, flags: flags, instance: instance, checks: checks}
	defer r.close(ctx)
	hold := runner.Hold{
		Description: fmt.Sprintf("the registration of %s/%s", instance.Service, instance.ID),
		Env:         instanceEnv(instance),
		Command:     command,
		Advisory:    true,
	}
	if flags.background {
		// Reject the flags that can be checked without the cluster.
		if _, err := a.Dial(ctx); err != nil {
			return err
		}
		if err := cli.CheckTTL("--ttl", flags.session.TTL()); err != nil {
			return err
		}
	} else if err := r.register(ctx, instance.Status, wait); err != nil {
		return err
	}
	if command == nil && !flags.background {
		view := instanceView(r.registration.Instance())
		err := a.PrintOne(view, fmt.Sprintf("registered %s/%s", view.Service, view.ID), instanceHead, instanceRow(r.registration.Instance())...)
		if err != nil {
			return err
		}
	}
	hold.Context, hold.Release = r.keepRegistered(ctx), r.deregister
	if command != nil {
		stopping, done := drainBeforeStop(a, r, flags.traffic.drain)
		defer done()
		hold.Stopping = stopping
	}
	return hold.Keep(ctx, a)
}

// instanceEnv returns the environment variables of a registered command and of its check.
func instanceEnv(instance conclave.Instance) []string {
	return []string{"CONCLAVE_SERVICE=" + instance.Service, "CONCLAVE_INSTANCE=" + instance.ID}
}

func newServiceListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list [SERVICE]",
		Short: "List services, or the instances of one",
		Long: `List the services that have instances, or the instances of one service. An empty list is
not an error.`,
		Args:              cli.Args("[SERVICE]"),
		ValidArgsFunction: a.Complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if len(args) == 0 {
					return listServices(ctx, a, c)
				}
				return listInstances(ctx, a, c, args[0])
			})
		},
	}
}

func listServices(ctx context.Context, a *cli.App, c *conclave.Client) error {
	views, rows := []serviceJSON{}, [][]string{}
	for s, err := range c.Services(ctx, "") {
		if err != nil {
			return err
		}
		views = append(views, serviceJSON{s.Service, s.Instances, s.Serving})
		rows = append(rows, []string{s.Service, fmt.Sprint(s.Instances), fmt.Sprint(s.Serving)})
	}
	return a.Print(output.Result{Data: views, Header: []string{"SERVICE", "INSTANCES", "SERVING"}, Rows: rows})
}

func listInstances(ctx context.Context, a *cli.App, c *conclave.Client, service string) error {
	views, rows := []instanceJSON{}, [][]string{}
	for i, err := range c.Instances(ctx, service) {
		if err != nil {
			return err
		}
		views = append(views, instanceView(i))
		rows = append(rows, instanceRow(i))
	}
	if len(rows) == 0 {
		a.Notef(`service %q has no instances; "conclave service list" shows the services`, service)
	}
	return a.Print(output.Result{Data: views, Header: instanceHead, Rows: rows})
}

func newServiceDrainCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "drain SERVICE INSTANCE",
		Short: "Stop new traffic to an instance",
		Long: `Mark an instance as draining, so that it receives no new traffic. The instance's own status
reports do not override this. To end the drain, run "conclave service update --status
serving".`,
		Args:              cli.Args("SERVICE", "INSTANCE"),
		ValidArgsFunction: a.Complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				i, err := c.UpdateInstance(ctx, args[0], args[1], conclave.SetStatus(conclave.InstanceDraining))
				if err != nil {
					return err
				}
				return a.PrintOne(instanceView(i), fmt.Sprintf("%s/%s is draining", i.Service, i.ID), instanceHead, instanceRow(i)...)
			})
		},
	}
}

func newServiceDeregisterCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:               "deregister SERVICE INSTANCE",
		Short:             "Remove an instance, regardless of its owner",
		Args:              cli.Args("SERVICE", "INSTANCE"),
		ValidArgsFunction: a.Complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.DeregisterInstance(ctx, args[0], args[1]); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"service": args[0], "id": args[1]}, fmt.Sprintf("%s/%s is gone", args[0], args[1]),
					[]string{"SERVICE", "INSTANCE"}, args[0], args[1])
			})
		},
	}
}

// serviceNames lists service names for shell completion.
func serviceNames(ctx context.Context, c *conclave.Client, prefix string) iter.Seq2[string, error] {
	return cli.Names(c.Services(ctx, prefix), func(s conclave.ServiceInfo) string { return s.Service })
}
