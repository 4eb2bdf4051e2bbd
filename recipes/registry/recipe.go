package registry

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ownedInstance is how a session owns an instance.
const ownedInstance core.OwnedKind = 7 // service, ID

// Recipe describes the registry to package core.
var Recipe = &core.Recipe{
	Owned: []core.OwnedType{{
		Kind: ownedInstance, Thing: logv1.Thing_THING_SERVICE, Role: core.Registered, Phase: core.ExclusivePhase, Called: "service/%[1]s/%[3]s", Lose: loseInstance,
		Read:     func(columns []byte) core.OwnedColumns { return core.OwnedColumns{ID: core.ReadName(columns)} },
		Revision: lastChange,
	}},
	Releases: releases,
}

func lastChange(r core.Reader, item core.OwnedItem) int64 {
	var rec storagev1.InstanceRecord
	core.Load(r, instanceKey(r, item.Name, item.ID), &rec)
	return rec.GetModRevision()
}

func releases(r core.Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool {
	in, rec := cmd.GetDeregisterInstance(), &storagev1.InstanceRecord{}
	return in != nil && owns(in.GetLeaseId()) && core.Load(r, instanceKey(r, in.GetService(), in.GetId()), rec) && rec.GetLeaseId() == in.GetLeaseId()
}
