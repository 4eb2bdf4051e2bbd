package rights

import "fmt"

// kept is "secret", the value of each key, as JSON writes bytes.
const kept = "c2VjcmV0"

// newKey makes a key anew, so that its create revision is known.
func newKey(c *cell) vars {
	c.surely("KVService/Delete", `"span":{"key":%q}`, c.name)
	return hasKey(c)
}

// noLine removes the keys of a lock or election of etcd's.
func noLine(c *cell) vars {
	c.surely("KVService/Delete", `"span":{"key":%q,"prefix":true}`, c.name+"/")
	return vars{}
}

// hasLine makes somebody the holder of a lock of etcd's, or the leader.
func hasLine(c *cell) vars {
	c.surely("KVService/Put", `"key":%q,"value":{"text":"secret"}`, c.name+"/1")
	return vars{}
}

// hasMember finds the ID of the node that leads.
func hasMember(c *cell) vars {
	return vars{"member": fmt.Sprint(c.node.Cluster().Status().Members[0].GetReplicaId())}
}

// etcds is what the calls of etcd's API need.
var etcds = []row{
	{call: "etcdserverpb.KV/Range", body: `{"key":"$name64"}`, needs: "read key", before: hasKey, shows: kept},
	{call: "etcdserverpb.KV/Range", body: `{"key":"$name64","revision":"$revision","serializable":true}`, needs: "read key", before: hasKey, shows: kept},
	{call: "etcdserverpb.KV/Range", body: `{"key":"Yi8=","rangeEnd":"YjA="}`, needs: "read key prefix"},
	{call: "etcdserverpb.KV/Range", body: `{"key":"$name64","rangeEnd":"AA==","limit":"1"}`, needs: "read key on", before: hasKey, shows: kept},
	{call: "etcdserverpb.KV/Range", body: `{"key":"AA==","rangeEnd":"AA==","countOnly":true}`, needs: "read key all"},
	{call: "etcdserverpb.KV/RangeStream", body: `{"key":"$name64"}`, needs: "read key", before: hasKey, shows: kept},
	{call: "etcdserverpb.KV/RangeStream", body: `{"key":"AA==","rangeEnd":"AA=="}`, needs: "read key all"},
	{call: "etcdserverpb.KV/Put", body: `{"key":"$name64","value":"c2VjcmV0"}`, needs: "write key"},
	{call: "etcdserverpb.KV/Put", body: `{"key":"$name64","value":"c2VjcmV0","prevKv":true}`, needs: "write key; read key", before: hasKey, shows: kept},
	{call: "etcdserverpb.KV/Put", body: `{"key":"$name64","value":"c2VjcmV0","lease":"$mine"}`, needs: "write key"},
	{call: "etcdserverpb.KV/Put", body: `{"key":"$name64","value":"c2VjcmV0","lease":"$theirs"}`, needs: "write key; admin lease"},
	{call: "etcdserverpb.KV/DeleteRange", body: `{"key":"$name64"}`, needs: "write key", before: hasKey, shows: `"deleted":"1"`},
	{call: "etcdserverpb.KV/DeleteRange", body: `{"key":"$name64","prevKv":true}`, needs: "write key; read key", before: hasKey, shows: kept},
	{call: "etcdserverpb.KV/DeleteRange", body: `{"key":"Yi8=","rangeEnd":"YjA="}`, needs: "write key prefix", before: hasKey},
	{call: "etcdserverpb.KV/Txn", body: `{"compare":[{"key":"$name64","target":"VERSION","result":"GREATER","version":"0"}]}`, needs: "read key", before: hasKey, shows: "succeeded"},
	{call: "etcdserverpb.KV/Txn", body: `{"success":[{"requestPut":{"key":"$name64","value":"c2VjcmV0"}}],"failure":[{"requestRange":{"key":"ZA=="}}]}`, needs: "write key; read key d"},
	{call: "etcdserverpb.KV/Txn", body: `{"success":[{"requestTxn":{"failure":[{"requestDeleteRange":{"key":"$name64","prevKv":true}}]}}]}`, needs: "write key; read key"},
	{call: "etcdserverpb.KV/Txn", body: `{"success":[{"requestTxn":{"success":[{"requestRange":{"key":"$name64"}}]}}]}`, needs: "read key", before: hasKey, shows: kept},
	{call: "etcdserverpb.KV/Compact", body: `{"revision":"$revision"}`, needs: "admin key all", before: hasKey},

	{call: "etcdserverpb.Watch/Watch", body: `{"createRequest":{"key":"$name64"}}`, needs: "read key", shows: "created"},
	{call: "etcdserverpb.Watch/Watch", body: `{"createRequest":{"key":"$name64","rangeEnd":"AA==","startRevision":"$revision"}}`, needs: "read key on", before: hasKey, shows: "created"},

	{call: "etcdserverpb.Lease/LeaseGrant", body: `{"TTL":"86400"}`, needs: "insider"},
	{call: "etcdserverpb.Lease/LeaseRevoke", body: `{"ID":"$session"}`, needs: "admin lease", or: "write key", before: sessionOf(theStranger)},
	{call: "etcdserverpb.Lease/LeaseKeepAlive", body: `{"ID":"$mine"}`, needs: "user", shows: "TTL"},
	{call: "etcdserverpb.Lease/LeaseKeepAlive", body: `{"ID":"$theirs"}`, needs: "admin lease", shows: "TTL"},
	{call: "etcdserverpb.Lease/LeaseTimeToLive", body: `{"ID":"$mine"}`, needs: "user", shows: "TTL"},
	{call: "etcdserverpb.Lease/LeaseTimeToLive", body: `{"ID":"$session","keys":true}`, needs: "read lease; read key", before: sessionOf(theStranger), shows: "keys"},
	{call: "etcdserverpb.Lease/LeaseLeases", body: `{}`, needs: "user", item: `"$theirs"`, lists: "read lease"},

	{call: "etcdserverpb.Cluster/MemberList", body: `{"linearizable":true}`, needs: "user", shows: "peerURLs"},
	{call: "etcdserverpb.Cluster/MemberAdd", body: `{"peerURLs":["unix://a:1"]}`, needs: "admin cluster", fails: "invalid_argument"},
	{call: "etcdserverpb.Cluster/MemberRemove", body: `{"ID":"7"}`, needs: "user", fails: "not_found"},
	{call: "etcdserverpb.Cluster/MemberUpdate", body: `{"ID":"7","peerURLs":["http://127.0.0.1:1"]}`, needs: "user", fails: "not_found"},
	{call: "etcdserverpb.Cluster/MemberPromote", body: `{"ID":"7"}`, needs: "user", fails: "not_found"},

	{call: "etcdserverpb.Maintenance/Alarm", body: `{}`, needs: "user"},
	{call: "etcdserverpb.Maintenance/Status", body: `{}`, needs: "user", shows: "version"},
	{call: "etcdserverpb.Maintenance/Defragment", body: `{}`, needs: "admin cluster"},
	{call: "etcdserverpb.Maintenance/Hash", body: `{}`, needs: "admin key all", shows: "hash"},
	{call: "etcdserverpb.Maintenance/HashKV", body: `{}`, needs: "admin key all", shows: "hash"},
	{call: "etcdserverpb.Maintenance/Snapshot", body: `{}`, needs: "read key all; read lease", shows: "blob"},
	{call: "etcdserverpb.Maintenance/MoveLeader", body: `{"targetID":"$member"}`, needs: "admin cluster", before: hasMember},
	{call: "etcdserverpb.Maintenance/Downgrade", body: `{"action":"CANCEL"}`, needs: "user"},

	{call: "etcdserverpb.Auth/AuthEnable", body: `{}`, needs: "admin cluster"},
	{call: "etcdserverpb.Auth/AuthDisable", body: `{}`, needs: "admin cluster", disables: true},
	{call: "etcdserverpb.Auth/AuthStatus", body: `{}`, needs: "open", shows: "enabled"},
	{call: "etcdserverpb.Auth/Authenticate", body: `{"name":"root","password":"secret"}`, needs: "open", shows: "token", hashes: true},
	{call: "etcdserverpb.Auth/UserAdd", body: `{"name":"$new","options":{"noPassword":true}}`, needs: "admin cluster"},
	{call: "etcdserverpb.Auth/UserGet", body: `{"name":"$user"}`, needs: "admin cluster", before: hasUser, shows: "roles"},
	{call: "etcdserverpb.Auth/UserGet", body: `{"name":"$me"}`, needs: "user"},
	{call: "etcdserverpb.Auth/UserList", body: `{}`, needs: "admin cluster", shows: "root"},
	{call: "etcdserverpb.Auth/UserDelete", body: `{"name":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "etcdserverpb.Auth/UserChangePassword", body: `{"name":"$user","password":"secret"}`, needs: "admin cluster", before: hasUser, hashes: true},
	{call: "etcdserverpb.Auth/UserGrantRole", body: `{"user":"$user","role":"root"}`, needs: "admin cluster", before: hasUser},
	{call: "etcdserverpb.Auth/UserRevokeRole", body: `{"name":"$user","role":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "etcdserverpb.Auth/RoleAdd", body: `{"name":"$new"}`, needs: "admin cluster"},
	{call: "etcdserverpb.Auth/RoleGet", body: `{"role":"$user"}`, needs: "admin cluster", before: hasUser, shows: encode("hidden")},
	{call: "etcdserverpb.Auth/RoleGet", body: `{"role":"$me"}`, needs: "user"},
	{call: "etcdserverpb.Auth/RoleList", body: `{}`, needs: "admin cluster", shows: "stranger"},
	{call: "etcdserverpb.Auth/RoleDelete", body: `{"role":"$user"}`, needs: "admin cluster", before: hasUser},
	{call: "etcdserverpb.Auth/RoleGrantPermission", body: `{"name":"$user","perm":{"permType":"READWRITE","key":"AA==","rangeEnd":"AA=="}}`, needs: "admin cluster", before: hasUser},
	{call: "etcdserverpb.Auth/RoleRevokePermission", body: `{"role":"$user","key":"AA==","rangeEnd":"AA=="}`, needs: "admin cluster", before: hasUser, fails: "failed_precondition"},

	{call: "v3lockpb.Lock/Lock", body: `{"name":"$name64","lease":"$mine"}`, needs: "read key line; write key line", before: noLine, shows: "key"},
	{call: "v3lockpb.Lock/Lock", body: `{"name":"$name64","lease":"$theirs"}`, needs: "read key line; write key line; admin lease", before: noLine, shows: "key"},
	{call: "v3lockpb.Lock/Unlock", body: `{"key":"$name64"}`, needs: "write key", before: hasKey},
	{call: "v3electionpb.Election/Campaign", body: `{"name":"$name64","lease":"$mine","value":"c2VjcmV0"}`, needs: "read key line; write key line", before: noLine, shows: "leader"},
	{call: "v3electionpb.Election/Proclaim", body: `{"leader":{"name":"$name64","key":"$name64","rev":"$revision"},"value":"c2VjcmV0"}`, needs: "read key; write key", before: newKey},
	{call: "v3electionpb.Election/Resign", body: `{"leader":{"name":"$name64","key":"$name64","rev":"$revision"}}`, needs: "read key; write key", before: newKey},
	{call: "v3electionpb.Election/Leader", body: `{"name":"$name64"}`, needs: "read key line", before: hasLine, shows: kept},
	{call: "v3electionpb.Election/Observe", body: `{"name":"$name64"}`, needs: "read key line", before: hasLine, shows: kept},
}
