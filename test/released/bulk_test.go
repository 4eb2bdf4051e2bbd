package released

import (
	"fmt"
	"strings"
)

// bulkOperations runs a delete that new nodes stream and a compaction that they could take in steps,
// and checks that old nodes arrive at the same state.
func (c *client) bulkOperations() {
	value := strings.Repeat("v", 512<<10)
	for i := range 20 {
		c.apply("KVService/Put", `"key":"$name/large/%d","value":{"text":%q}`, i, value)
	}
	if deleted := c.apply("KVService/Delete", `"span":{"key":"$name/large/","prefix":true}`).text("deleted"); deleted != "20" {
		c.Errorf("%s keys were deleted, want 20", deleted)
	}
	c.compareHashes("after a large delete")

	var puts []string
	for i := range 100 {
		puts = append(puts, fmt.Sprintf(`{"put":{"key":"$name/%d"}}`, i))
	}
	var revision string
	for range 25 {
		revision = c.apply("KVService/Txn", `"success":[%s]`, strings.Join(puts, ",")).text("revision")
	}
	c.apply("KVService/Compact", `"revision":%q`, revision)
	c.compareHashes("after a large compaction")
}
