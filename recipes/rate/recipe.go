package rate

import "github.com/conclavehq/conclave/recipes/core"

const timerRate core.TimerKind = 32 // name: the bucket may be full

// Recipe describes the rate limit to package core.
var Recipe = &core.Recipe{
	Timers: []core.TimerType{{Kind: timerRate, Fire: forgetRate}},
}
