//go:build linux

package rig

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// lines returns the lines of the node's log that contain a text.
func (n *Node) lines(text string) (found []string) {
	_ = n.eachLine(0, func(line []byte) bool { // without a log, there are none
		if bytes.Contains(line, []byte(text)) {
			found = append(found, shorten(line))
		}
		return true
	})
	return found
}

// quarantineLine is in the log line of a quarantined replica or node, and of a degraded replica.
const quarantineLine = " is damaged and "

// ExpectQuarantines excuses the quarantines of the node whose reason contains a text, until end is called.
func (n *Node) ExpectQuarantines(reason string) (end func()) {
	before := len(n.lines(quarantineLine))
	return func() {
		during := n.lines(quarantineLine)[before:]
		during = slices.DeleteFunc(during, func(line string) bool { return !strings.Contains(line, reason) })
		n.mu.Lock()
		defer n.mu.Unlock()
		n.excused = append(n.excused, during...)
	}
}

// Quarantines returns the log lines of the quarantines that were not expected. Each is a bug, such as
// a missing fsync or a divergence, that the rebuild would hide.
func (n *Node) Quarantines() []string {
	all := n.lines(quarantineLine)
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(all, func(line string) bool { return slices.Contains(n.excused, line) })
}

// AwaitScrubs waits until the node has completed so many more scrubs, for at most a minute.
func (n *Node) AwaitScrubs(ctx context.Context, more int) error {
	const line = "scrub completed"
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for want := len(n.lines(line)) + more; len(n.lines(line)) < want; {
		if !pause.Unless(ctx, n.Exited(), 500*time.Millisecond) {
			return Unwell{fmt.Errorf("node %s has not completed a scrub; %s", n.name, n.lastLog(5))}
		}
	}
	return nil
}
