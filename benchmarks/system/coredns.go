package system

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// StartCoreDNS starts the installed CoreDNS in front of an etcd cluster, for the zone "conclave" at an
// address. From then on, it is one of the cluster's processes. It returns CoreDNS' version.
func (c *Cluster) StartCoreDNS(address string) (version string, err error) {
	program, err := exec.LookPath("coredns")
	if err != nil {
		return "", errors.New("coredns is missing; install it, for example from conda-forge, and add it to PATH")
	}
	out, err := exec.Command(program, "-version").Output()
	if err != nil {
		return "", fmt.Errorf("coredns -version: %w", err)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", err
	}
	file := filepath.Join(filepath.Dir(c.nodes[0].Dir), "Corefile")
	config := fmt.Sprintf("conclave:%s {\n bind %s\n etcd {\n  endpoint %s\n }\n}\n", port, host, strings.Join(c.Endpoints(), " "))
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return "", err
	}
	p, err := start("coredns", file+".log", program, "-conf", file)
	if err != nil {
		return "", err
	}
	c.running = append(c.running, p)
	version, _, _ = strings.Cut(string(out), "\n")
	return version, nil
}
