package datadir

import (
	"errors"
	"io/fs"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// The files in which a node records the objections to a later --force-new-cluster.
const (
	rejectedForceFile = "rejected-force"
	movedFile         = "moved"
)

// RejectedForce is a start with --force-new-cluster that was rejected.
type RejectedForce struct {
	AcceptDataLoss bool   `json:"accept_data_loss"`
	Reason         string `json:"reason"`
}

// RejectedForce returns the rejection since the last start without the flag, or nil.
func (d Dir) RejectedForce() (*RejectedForce, error) {
	rejected := new(RejectedForce)
	err := d.Load(rejectedForceFile, 1, rejected)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return rejected, err
}

// SaveRejectedForce records a rejection.
func (d Dir) SaveRejectedForce(r RejectedForce) error { return d.Save(rejectedForceFile, 1, r) }

// ForgetRejectedForce removes the record of a rejection, if there is one.
func (d Dir) ForgetRejectedForce() error {
	if !exists(d.File(rejectedForceFile)) {
		return nil
	}
	return fileutil.RemoveAll(d.File(rejectedForceFile))
}

// moved lists the members that a standby has last seen as members of another cluster, as after a restore.
type moved struct {
	ClusterID uint64   `json:"cluster_id"`
	Members   []string `json:"members"`
}

// Moved returns the members of a cluster that were last seen in another one.
func (d Dir) Moved(cluster uint64) ([]string, error) {
	var m moved
	if err := d.Load(movedFile, 1, &m); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if m.ClusterID != cluster {
		return nil, nil
	}
	return m.Members, nil
}

// SaveMoved stores what Moved returns.
func (d Dir) SaveMoved(cluster uint64, members []string) error {
	return d.Save(movedFile, 1, moved{cluster, members})
}
