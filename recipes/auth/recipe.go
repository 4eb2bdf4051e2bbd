package auth

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Recipe describes users and roles to package core.
var Recipe = &core.Recipe{RestoreSystem: restore}

// restore ends all tokens: a password may have been changed since. The revision passes
// all that the data shards may have heard of.
func restore(tx core.Tx, cmd *logv1.Refound) {
	rights := LoadRights(tx)
	rights.Revision = core.Raised(cmd, rights.GetRevision())
	rights.LastUserId += core.SkippedIDs
	if rights.GetEnabled() && len(cmd.GetTokenKey()) > 0 {
		rights.TokenKey = cmd.GetTokenKey()
	}
	users := make(map[string]*storagev1.UserRecord)
	var names []string
	scanUsers(tx, func(name string, user *storagev1.UserRecord) {
		users[name], names = user, append(names, name)
	})
	for _, name := range names {
		users[name].Credentials = rights.GetRevision()
		core.Save(tx, userKey(tx, name), users[name])
	}
	rights.Floor = rights.GetRevision()
	saveRights(tx, rights)
	tx.SetFloor(rights.GetFloor(), !rights.GetEnabled())
}
