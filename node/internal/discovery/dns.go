package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Resolver has the methods of net.Resolver that discovery needs.
type Resolver interface {
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// ByDNS finds the nodes by the SRV records of a domain: _etcd-server-ssl._tcp for https and
// _etcd-server._tcp for http, with a suffix if there is one. Records have no names of nodes, so
// each is called as its host. It returns the value for --initial-cluster, and the name and URL of
// the record that has the same address as peerURL.
func ByDNS(ctx context.Context, dns Resolver, domain, suffix, peerURL string) (cluster, name, listedURL string, err error) {
	var entries []string
	var failed error
	for _, service := range []struct{ name, scheme string }{{"etcd-server-ssl", "https"}, {"etcd-server", "http"}} {
		if suffix != "" {
			service.name += "-" + suffix
		}
		_, records, err := dns.LookupSRV(ctx, service.name, "tcp", domain)
		failed = errors.Join(failed, err)
		for _, r := range records {
			host := strings.TrimSuffix(r.Target, ".")
			entries = append(entries, fmt.Sprintf("%s=%s://%s", host, service.scheme, net.JoinHostPort(host, strconv.Itoa(int(r.Port)))))
		}
	}
	if len(entries) == 0 {
		return "", "", "", fmt.Errorf("%s has no SRV records for nodes: %w", domain, cmp.Or(failed, errors.New("the response is empty")))
	}
	slices.Sort(entries)
	cluster = strings.Join(entries, ",")
	own := slices.IndexFunc(entries, func(entry string) bool { return strings.HasSuffix(entry, "="+peerURL) })
	if own < 0 {
		own = slices.IndexFunc(entries, func(entry string) bool {
			_, listed, _ := strings.Cut(entry, "=")
			return sameAddress(ctx, dns, listed, peerURL)
		})
	}
	if own < 0 {
		return "", "", "", fmt.Errorf("%s lists %s, and none of them resolves to this node, %s: set --initial-advertise-peer-urls to the URL in its SRV record", domain, cluster, peerURL)
	}
	name, listedURL, _ = strings.Cut(entries[own], "=")
	return cluster, name, listedURL, nil
}

// ListedURL returns the URL that ByDNS returned for the node of that name, if the name still resolves
// to the address of peerURL. Otherwise it returns peerURL.
func ListedURL(ctx context.Context, dns Resolver, name, peerURL string) string {
	u, err := url.Parse(peerURL)
	if err != nil || u.Hostname() == name {
		return peerURL
	}
	if u.Host = net.JoinHostPort(name, u.Port()); sameAddress(ctx, dns, u.String(), peerURL) {
		return u.String()
	}
	return peerURL
}

// sameAddress reports whether two URLs have the same scheme and port, and hosts that resolve to a
// common address.
func sameAddress(ctx context.Context, dns Resolver, first, second string) bool {
	a, errA := url.Parse(first)
	b, errB := url.Parse(second)
	if errA != nil || errB != nil || a.Scheme != b.Scheme || a.Port() != b.Port() {
		return false
	}
	as, errA := dns.LookupNetIP(ctx, "ip", a.Hostname())
	bs, errB := dns.LookupNetIP(ctx, "ip", b.Hostname())
	return errA == nil && errB == nil && slices.ContainsFunc(as, func(x netip.Addr) bool {
		return slices.ContainsFunc(bs, func(y netip.Addr) bool { return x.Unmap() == y.Unmap() })
	})
}
