// Package names formats lists of names for messages.
package names

import (
	"cmp"
	"fmt"
	"strings"
)

// List joins the first names, and counts the others.
func List(names []string) string {
	const most = 20
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
