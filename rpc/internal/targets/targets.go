// Package targets encodes service instances in the format of Prometheus' HTTP service discovery.
package targets

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/net/dnsname"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	// maxBytes limits the encoded targets of a list.
	maxBytes = 16 << 20

	labelPrefix = "__meta_conclave_"
)

var (
	errTooLarge = fmt.Errorf("the targets exceed %d MiB", maxBytes>>20)
	// notInLabel matches the characters for which Prometheus would reject the whole response.
	notInLabel = regexp.MustCompile(`[^a-zA-Z0-9_]`)
)

// List collects one target group for each instance.
type List struct {
	namespace string
	all       bool
	bytes     int
	// services has the groups of each service; the last one is called current.
	services [][]group
	current  string
}

type group struct {
	rank    usable.Rank
	encoded []byte
}

// NewList returns an empty list for the instances of a namespace. Unless all is set, the list has only
// the instances that get traffic.
func NewList(namespace string, all bool) *List { return &List{namespace: namespace, all: all} }

// Add adds an instance, unless its address is not valid. Instances must be ordered by service. Add
// fails if the list becomes too large.
func (l *List) Add(instance *logv1.Instance) error {
	rank := usable.Preferred
	if !l.all {
		rank = usable.RankOf(instance.GetStatus(), instance.GetWeight())
	}
	address, err := dnsname.ParseAddress(instance.GetAddress())
	if rank == usable.Never || err != nil {
		return nil
	}
	encoded, err := json.Marshal(struct {
		Targets []string          `json:"targets"`
		Labels  map[string]string `json:"labels"`
	}{[]string{target(address)}, labels(l.namespace, instance)})
	if err != nil {
		return err
	}
	if l.bytes += len(encoded); l.bytes > maxBytes {
		return errTooLarge
	}
	if len(l.services) == 0 || instance.GetService() != l.current {
		l.services, l.current = append(l.services, nil), instance.GetService()
	}
	last := &l.services[len(l.services)-1]
	*last = append(*last, group{rank, encoded})
	return nil
}

// Empty reports whether the list has no targets.
func (l *List) Empty() bool { return len(l.services) == 0 }

// Send writes the list as a JSON array.
func (l *List) Send(w io.Writer) error {
	out := bufio.NewWriter(w) // Flush returns the first error
	_ = out.WriteByte('[')
	separator := ""
	for _, groups := range l.services {
		for _, g := range usable.Best(groups, func(g group) usable.Rank { return g.rank }) {
			_, _ = out.WriteString(separator)
			_, _ = out.Write(g.encoded)
			separator = ",\n"
		}
	}
	_, _ = out.WriteString("]\n")
	return out.Flush()
}

// target returns an address in the form to which Prometheus can add a default port.
func target(a dnsname.Address) string {
	host := a.Host
	if host == "" {
		host = a.IP.String()
	}
	return strings.TrimSuffix(net.JoinHostPort(host, strconv.Itoa(int(a.Port))), ":0")
}

func labels(namespace string, instance *logv1.Instance) map[string]string {
	all := map[string]string{
		labelPrefix + "namespace": namespace,
		labelPrefix + "service":   instance.GetService(),
		labelPrefix + "instance":  instance.GetId(),
		labelPrefix + "zone":      instance.GetZone(),
		labelPrefix + "status":    strings.ToLower(strings.TrimPrefix(instance.GetStatus().String(), "INSTANCE_STATUS_")),
		labelPrefix + "weight":    strconv.FormatUint(uint64(instance.GetWeight()), 10),
	}
	// Of keys that give the same label, one that needs no change wins, and otherwise the first.
	for _, key := range slices.Sorted(maps.Keys(instance.GetMetadata())) {
		valid := notInLabel.ReplaceAllString(key, "_")
		name := labelPrefix + "metadata_" + valid
		if _, taken := all[name]; !taken || valid == key {
			all[name] = instance.GetMetadata()[key]
		}
	}
	return all
}
