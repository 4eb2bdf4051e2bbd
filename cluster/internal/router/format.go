package router

import (
	"errors"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// CheckFormat returns an error unless all nodes support a command.
func (r *Router) CheckFormat(command *logv1.Command) error {
	encoded, err := command.MarshalVT()
	if err != nil {
		return err
	}
	return r.catalog.CheckFormat(entry.MarksOf(encoded).Format)
}

// downgrade returns a command in a form that all nodes support, or rejects it. The command must be
// valid, and encoded is its encoding.
func (r *Router) downgrade(command *logv1.Command, encoded []byte) ([]byte, error) {
	err := r.catalog.CheckFormat(entry.MarksOf(encoded).Format)
	if err == nil {
		return encoded, nil
	}
	if errors.Is(err, api.ErrUnavailable) { // the nodes may well support it
		return nil, err
	}
	if command.GetUserName() != "" {
		command.UserName = "" // until all nodes are upgraded, only the audit log has the user
		if encoded, err = command.MarshalVT(); err != nil {
			return nil, err
		}
		return r.downgrade(command, encoded)
	}
	if nack := command.GetNackJob(); nack.GetNotFailed() {
		nack.NotFailed = false // until all nodes are upgraded, each attempt counts
		return command.MarshalVT()
	}
	if claim := command.GetClaimJobs(); claim.GetConfirms() {
		claim.Confirms = false // until then, a claim counts even if it never reaches its worker
		return command.MarshalVT()
	}
	if acquire := command.GetAcquireMutex(); len(acquire.GetKeeps()) > 0 {
		acquire.Keeps = nil // until then, a wait that cannot end lasts until its bound
		return command.MarshalVT()
	}
	if deletion := command.GetDeleteNamespace(); deletion.GetLastRevision() != 0 {
		deletion.LastRevision = 0 // until then, deletions are not recorded
		return command.MarshalVT()
	}
	return nil, err
}
