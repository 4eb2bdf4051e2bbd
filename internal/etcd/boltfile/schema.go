package boltfile

// The buckets of a database.
var (
	keyBucket     = []byte("key")
	leaseBucket   = []byte("lease")
	metaBucket    = []byte("meta")
	clusterBucket = []byte("cluster")
	membersBucket = []byte("members")
	removedBucket = []byte("members_removed")
	authBucket    = []byte("auth")
	usersBucket   = []byte("authUsers")
	rolesBucket   = []byte("authRoles")

	// allBuckets must exist. etcdutl fills those about the cluster.
	allBuckets = [][]byte{
		keyBucket, leaseBucket, metaBucket, clusterBucket, membersBucket, removedBucket, authBucket, usersBucket, rolesBucket, []byte("alarm"),
	}
)

// The keys in the buckets meta, cluster and auth.
var (
	scheduledCompact  = []byte("scheduledCompactRev")
	finishedCompact   = []byte("finishedCompactRev")
	indexKey          = []byte("consistent_index")
	termKey           = []byte("term")
	storageVersionKey = []byte("storageVersion")
	clusterVersionKey = []byte("clusterVersion")
	authEnabledKey    = []byte("authEnabled")
	authRevisionKey   = []byte("authRevision")
)
