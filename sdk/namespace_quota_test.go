package conclave

import (
	"errors"
	"testing"
)

// An older node responds with a namespace that has none of the settings.
func TestIgnoredNamespaceOptions(t *testing.T) {
	for _, opts := range []NamespaceOptions{{MaxBytes: 1}, {MaxWrites: 1}, {OwnShard: true}} {
		if err := opts.appliedTo(NamespaceInfo{Name: "blue"}); !errors.Is(err, ErrNotUpgraded) {
			t.Errorf("%+v: %v", opts, err)
		}
	}
}
