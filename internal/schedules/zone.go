package schedules

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // a container or a Windows machine may have no zones
)

var zoneWord = regexp.MustCompile(`[A-Za-z]+`)

// irregularWords are the words of zone names that do not just start with a capital.
var irregularWords = map[string]string{
	"us": "US", "utc": "UTC", "gmt": "GMT", "of": "of", "au": "au", "es": "es",
	"mcmurdo": "McMurdo", "dumontdurville": "DumontDUrville",
}

// Zone returns the time zone with a name, UTC for an empty one. It corrects the name's case.
func Zone(name string) (*time.Location, error) {
	capitalized := zoneWord.ReplaceAllStringFunc(strings.ToLower(name), func(word string) string {
		if irregular, ok := irregularWords[word]; ok {
			return irregular
		}
		return strings.ToUpper(word[:1]) + word[1:]
	})
	for _, spelling := range []string{name, capitalized, strings.ToUpper(name)} {
		// "Local" would be the zone of whichever node leads.
		if zone, err := time.LoadLocation(spelling); err == nil && spelling != "Local" {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("unknown time zone %q; use a name such as Europe/Berlin", name)
}
