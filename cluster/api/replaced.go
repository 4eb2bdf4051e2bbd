package api

import (
	"fmt"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Replaced returns why a node does not serve once a member has responded as the successor of its cluster (promise H2).
func Replaced(by *peerv1.IdentifyResponse) error {
	return fmt.Errorf("this node does not serve, because node %q has replaced its cluster by %s with --force-new-cluster: "+
		"stop this node, and add it to that cluster with an empty data directory. To keep the old cluster instead, stop the new one, and restart this node",
		by.GetName(), FormatID(by.GetClusterId()))
}
