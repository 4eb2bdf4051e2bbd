package released

import "strings"

// inspectMixed checks the console's calls on the only upgraded node. An old node would ignore their
// conditions, so it must reject them. The CLI must find that node.
func (c *client) inspectMixed(binary string) {
	for method, fields := range map[string]string{
		"ElectionService/HandOver":           `"name":"e","term":"1","reason":"r"`,
		"QueueAdminService/KickSelectedJobs": `"queue":"q","jobIds":["1"],"onlyState":"JOB_STATE_DEAD"`,
		"QueueAdminService/CancelJobs":       `"queue":"q","jobIds":["1"],"onlyState":"JOB_STATE_DEAD"`,
		"QueueAdminService/PurgeQueue":       `"queue":"q","lastJobId":"1"`,
		"RegistryService/UpdateInstance":     `"service":"s","id":"i","status":"INSTANCE_STATUS_DRAINING","createRevision":"1"`,
		"ScheduleService/PauseSchedule":      `"name":"s","version":"1"`,
		"ScheduleService/RunSchedule":        `"name":"s","version":"1"`,
	} {
		if r := c.call(method, c.nextID()+"%s", fields); !strings.Contains(r.text("details"), "NOT_UPGRADED") {
			c.Errorf("%s: got %v, want NOT_UPGRADED", method, r)
		}
	}
	c.apply("QueueService/Enqueue", `"queue":"$name"`)
	for range 3 { // it starts at a random endpoint
		if out := c.must(binary, "why", c.name); !strings.Contains(out, "no worker") {
			c.Errorf("why: %s", out)
		}
	}
	if out := c.must(binary, "status"); !strings.Contains(out, "tolerates 1 failure") {
		c.Errorf("status: %s", out)
	}
}
