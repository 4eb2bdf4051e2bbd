package cluster

import (
	"github.com/conclavehq/conclave/cluster/internal/members/upgrade"
	"github.com/conclavehq/conclave/cluster/internal/placement/governor"
	"github.com/conclavehq/conclave/cluster/internal/recover/backups"
	"github.com/conclavehq/conclave/cluster/internal/serve/system"
)

// These components carry out an operator's commands. They check no permissions: see package rights.

// Governor returns the component that places, moves and drops shards.
func (c *Cluster) Governor() *governor.Governor { return c.governor }

// Backups returns the component that saves backups and restores namespaces.
func (c *Cluster) Backups() *backups.Backups { return c.backups }

// Tables returns the component that reads and changes the namespaces, users and roles.
func (c *Cluster) Tables() *system.Tables { return c.tables }

// Upgrades returns the component that reports and finalizes an upgrade.
func (c *Cluster) Upgrades() *upgrade.Finalizer { return c.upgrade }
