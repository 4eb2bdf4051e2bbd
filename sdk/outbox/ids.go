package outbox

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// rowID identifies a row. seq finds it, but a truncated or restored table can reuse that number.
type rowID struct {
	seq  int64
	uuid string
}

// idLine is a line of the relay's key. It admits nothing that would need quoting in SQL.
var idLine = regexp.MustCompile(`^(-?\d+) ([0-9A-Fa-f-]{32,36})\n$`)

func (id rowID) line() string { return fmt.Sprintf("%d %s\n", id.seq, id.uuid) }

// formatIDs returns the value of the relay's key.
func formatIDs(ids []rowID) string {
	var text strings.Builder
	for _, id := range ids {
		text.WriteString(id.line())
	}
	return text.String()
}

func parseIDs(value string) (ids []rowID, err error) {
	for line := range strings.Lines(value) {
		fields := idLine.FindStringSubmatch(line)
		if fields == nil {
			return nil, fmt.Errorf("%.80q is not a sequence number and a UUID", line)
		}
		seq, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil {
			return nil, err
		}
		ids = append(ids, rowID{seq, fields[2]})
	}
	return ids, nil
}
