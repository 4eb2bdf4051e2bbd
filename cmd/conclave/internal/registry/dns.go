package registry

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/net/dnsname"
	conclave "github.com/conclavehq/conclave/sdk"
)

func newServiceDNSCommand(a *cli.App) *cobra.Command {
	var domain string
	cmd := &cobra.Command{
		Use:   "dns [SERVICE]",
		Short: "Show the DNS name of each instance, or why it has none",
		Long: `Show the DNS name and the record types of each instance of a service, or of all services.
For an instance that DNS does not publish, show the reason.

This applies the naming rules to the registry, and sends no DNS query. A node publishes
the names only with --listen-dns-urls, and only those that its --dns-user may read.`,
		Args:              cli.Args("[SERVICE]"),
		ValidArgsFunction: a.Complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			zone, err := dnsname.Domain(domain)
			if err != nil {
				return cli.UsageErrorf("--dns-domain %q: %w", domain, err)
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				return listDNSNames(ctx, a, c, cli.OptionalArg(args), zone)
			})
		},
	}
	cmd.Flags().StringVar(&domain, "dns-domain", cmp.Or(os.Getenv("CONCLAVE_DNS_DOMAIN"), dnsname.DefaultDomain), "the nodes' --dns-domain (CONCLAVE_DNS_DOMAIN)")
	return cmd
}

type dnsJSON struct {
	Service string   `json:"service"`
	ID      string   `json:"id"`
	Address string   `json:"address"`
	Name    string   `json:"dns_name,omitempty"`
	Records []string `json:"records,omitempty"`
	Tags    []string `json:"tags,omitempty"`
	// SkippedTags are the zone and the tags that have no DNS name.
	SkippedTags []string `json:"skipped_tags,omitempty"`
	// Reason says why the instance is not in the records of Name.
	Reason string `json:"reason,omitempty"`

	rank usable.Rank
}

// warnOfDNS reports what DNS will not publish of an instance, whatever its status.
func warnOfDNS(a *cli.App, i conclave.Instance) {
	namespace, _, _ := strings.Cut(a.Namespace(), "@")
	i.Status = conclave.InstanceServing
	view := dnsView(i, namespace, dnsname.DefaultDomain)
	if tag, other, _ := strings.Cut(strings.ToLower(i.Service), "."); dnsname.IsLabel(tag) && dnsname.IsLabel(other) {
		view.Reason += fmt.Sprintf("; a query for it gets the instances of service %q that have the tag %q", other, tag)
	}
	if problem := view.problem(); problem != "" {
		what := "this instance"
		if view.Reason == "" {
			what = "all tags"
		}
		a.Warnf("DNS does not publish %s: %s", what, problem)
	}
}

// problem says why the instance, or else some of its tags, are not published.
func (v *dnsJSON) problem() string {
	if v.Reason == "" && len(v.SkippedTags) > 0 {
		return fmt.Sprintf("skipped %q: %s", v.SkippedTags, dnsname.TagRule)
	}
	return v.Reason
}

func listDNSNames(ctx context.Context, a *cli.App, c *conclave.Client, service, domain string) error {
	namespace, _, _ := strings.Cut(a.Namespace(), "@")
	views, best := []dnsJSON{}, make(map[string]usable.Rank)
	for i, err := range c.Instances(ctx, service) {
		if err != nil {
			return err
		}
		view := dnsView(i, namespace, domain)
		views, best[i.Service] = append(views, view), max(best[i.Service], view.rank)
	}
	hasIP := make(map[string]bool)
	for _, v := range views {
		if v.rank == best[v.Service] && !slices.Contains(v.Records, "CNAME") {
			hasIP[v.Service] = true
		}
	}
	rows := [][]string{}
	for n := range views {
		v := &views[n]
		if v.Reason == "" && v.rank < best[v.Service] {
			v.Records, v.Reason = nil, "the status is warning, and another instance is serving"
		}
		if hasIP[v.Service] {
			v.Records = slices.DeleteFunc(v.Records, func(kind string) bool { return kind == "CNAME" })
		}
		rows = append(rows, []string{v.Service, v.ID, v.Address, v.Name, strings.Join(v.Records, ","), strings.Join(v.Tags, ","), v.problem()})
	}
	return a.Print(output.Result{Data: views, Header: []string{"SERVICE", "INSTANCE", "ADDRESS", "DNS NAME", "RECORDS", "TAGS", "NOT PUBLISHED"}, Rows: rows})
}

func dnsView(i conclave.Instance, namespace, domain string) dnsJSON {
	view := dnsJSON{Service: i.Service, ID: i.ID, Address: i.Address}
	var err error
	if view.Name, err = dnsname.Service(i.Service, namespace, domain); err != nil {
		view.Reason = err.Error()
		return view
	}
	view.Tags, view.SkippedTags = dnsname.Tags(i.Zone, i.Metadata), dnsname.SkippedTags(i.Zone, i.Metadata)
	address, err := dnsname.ParseAddress(i.Address)
	if err != nil {
		view.Reason = err.Error()
		return view
	}
	if view.rank = usable.RankOf(i.Status, i.Weight); view.rank == usable.Never {
		view.Reason = fmt.Sprintf("the status is %s, and the weight is %d", i.Status, i.Weight)
		return view
	}
	if address.IP.Is4() {
		view.Records = append(view.Records, "A")
	} else if address.IP.Is6() {
		view.Records = append(view.Records, "AAAA")
	} else {
		view.Records = append(view.Records, "CNAME")
	}
	if address.Port != 0 {
		view.Records = append(view.Records, "SRV")
	}
	return view
}
