package recipes

import (
	"github.com/conclavehq/conclave/recipes/auth"
	"github.com/conclavehq/conclave/recipes/barrier"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/counter"
	"github.com/conclavehq/conclave/recipes/election"
	"github.com/conclavehq/conclave/recipes/kv"
	"github.com/conclavehq/conclave/recipes/mutex"
	"github.com/conclavehq/conclave/recipes/partition"
	"github.com/conclavehq/conclave/recipes/queue"
	"github.com/conclavehq/conclave/recipes/rate"
	"github.com/conclavehq/conclave/recipes/registry"
	"github.com/conclavehq/conclave/recipes/system"
)

// Catalog lists the recipes that take part in the mechanisms of package core. The order decides in which
// order a large session releases its items, so it is part of the command format: add a recipe at the end.
var Catalog = core.NewCatalog(
	kv.Recipe,
	mutex.Recipe,
	election.Recipe,
	partition.Recipe,
	registry.Recipe,
	core.OrderedWaits,
	counter.Recipe,
	barrier.Recipe,
	queue.Recipe,
	rate.Recipe,
	system.Recipe,
	auth.Recipe,
)
