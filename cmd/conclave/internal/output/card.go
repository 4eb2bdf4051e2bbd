package output

import (
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Card is a session's owner metadata in JSON output.
type Card struct {
	Identity string            `json:"identity,omitempty"`
	Host     string            `json:"host,omitempty"`
	PID      int64             `json:"pid,omitempty"`
	Purpose  string            `json:"purpose,omitempty"`
	Since    *time.Time        `json:"since,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
}

// NewCard converts owner metadata for JSON output. It returns nil for nil.
func NewCard(c *conclave.Card) *Card {
	if c == nil {
		return nil
	}
	view := &Card{Identity: c.Identity, Host: c.Host, PID: c.PID, Purpose: c.Purpose, Labels: c.Labels}
	if !c.Since.IsZero() {
		view.Since = &c.Since
	}
	return view
}
