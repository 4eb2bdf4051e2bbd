package output

import (
	"fmt"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Upgrade is the state of an upgrade, as `upgrade status` and `status` print it.
type Upgrade struct {
	ActiveFormat     int       `json:"active_format"`
	NewestFormat     int       `json:"newest_format"`
	Finalized        bool      `json:"finalized"`
	RollbackPossible bool      `json:"rollback_possible"`
	Blocked          string    `json:"blocked,omitempty"`
	FinalizeIn       *Duration `json:"finalize_in,omitempty"`
}

// NewUpgrade converts the state of an upgrade.
func NewUpgrade(u conclave.Upgrade) *Upgrade {
	out := &Upgrade{ActiveFormat: u.ActiveFormat, NewestFormat: u.NewestFormat, Finalized: u.Finalized, RollbackPossible: !u.Finalized, Blocked: u.Blocked}
	if u.FinalizeIn != nil {
		out.FinalizeIn = new(Duration(u.FinalizeIn.Round(time.Second)))
	}
	return out
}

// Summary says which format is active, and whether a rollback is possible.
func (u *Upgrade) Summary() string {
	if u.Finalized {
		return fmt.Sprintf("finalized, format %d is active; a rollback is not possible", u.ActiveFormat)
	}
	return fmt.Sprintf("not finalized, format %d is active; a rollback is possible, for nodes that ran the previous release", u.ActiveFormat)
}

// Next says how the upgrade will be finalized. It is empty if it is.
func (u *Upgrade) Next() string {
	switch {
	case u.Finalized:
		return ""
	case u.Blocked != "":
		return fmt.Sprintf("format %d cannot be activated yet: %s", u.NewestFormat, u.Blocked)
	case u.FinalizeIn != nil:
		return fmt.Sprintf("format %d becomes active in %s, or with `conclave upgrade finalize`", u.NewestFormat, FormatDuration(time.Duration(*u.FinalizeIn)))
	}
	return fmt.Sprintf("format %d becomes active with `conclave upgrade finalize`", u.NewestFormat)
}
