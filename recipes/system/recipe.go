package system

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Recipe describes the cluster's own records to package core.
var Recipe = &core.Recipe{
	RestoreSystem: func(tx core.Tx, cmd *logv1.Refound) {
		recoverNodes(tx, cmd.GetNodes())
		recoverShards(tx, cmd.GetNodes())
	},
}
