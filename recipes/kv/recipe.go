package kv

import "github.com/conclavehq/conclave/recipes/core"

const timerSweep core.TimerKind = 48 // no columns: a compaction has history left to remove

// Recipe describes the keys to package core.
var Recipe = &core.Recipe{
	Timers: []core.TimerType{{Kind: timerSweep, Fire: sweep}},
}
