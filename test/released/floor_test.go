package released

import (
	"crypto/sha256"
	"io/fs"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// eachEarlierRelease runs a parallel subtest for each release that cannot be a peer of this version.
func eachEarlierRelease(t *testing.T, test func(t *testing.T, old, now string)) {
	t.Parallel()
	releases := launch.Releases()
	for _, release := range releases[:len(releases)-1] {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, launch.Release(t, release), launch.Conclave.Path(t))
		})
	}
}

// The steps that the rejection of an earlier release names.
var upgradeSteps = []string{"upgrade to " + launch.LastVersion + " first", "stop all nodes"}

// A rolling upgrade that skips the last release ends at its first node, and does no harm.
//
// Promises U1, S4.
func TestNoStartBesideAnEarlierRelease(t *testing.T) {
	testtier.Full(t)
	eachEarlierRelease(t, func(t *testing.T, old, now string) {
		c := startCluster(t, 3, old)
		c.must(old, "put", "k", "before")
		testkit.Must(t, c.nodes[0].Stop())
		before := checksums(t, c.nodes[0].Dir)
		c.spawn(0, now)
		c.wantRejected(0)
		if diff := cmp.Diff(before, checksums(t, c.nodes[0].Dir)); diff != "" {
			t.Errorf("the data directory has changed (-before +after):\n%s", diff)
		}
		c.client(1).apply("KVService/Put", `"key":"k"`)
		c.start(0, old)
		c.client(0).compareHashes("with the old binary again")
	})
}

// A node that was left out when the others were upgraded is rejected, and joins once it is upgraded too.
//
// Promises U1, S4.
func TestForgottenNodeOfAnEarlierRelease(t *testing.T) {
	testtier.Full(t)
	eachEarlierRelease(t, func(t *testing.T, old, now string) {
		c := startCluster(t, 3, old)
		c.must(old, "put", "k", "before")
		c.nodes[2].Kill()
		upgraded := &cluster{t, c.nodes[:2], c.urls[:2]}
		upgraded.restartAll(now)
		upgraded.must(now, "put", "k", "after")
		c.spawn(2, old)
		c.wantRejected(2)
		upgraded.must(now, "counter", "add", "c", "1")
		c.start(2, now)
		c.client(2).compareHashes("after its upgrade")
		c.wantOutput(c.must(now, "get", "k", "--endpoints", c.urls[2]), "after")
	})
}

// wantRejected requires a node to exit with the upgrade steps in its output.
func (c *cluster) wantRejected(node int) {
	c.Helper()
	if code, err := c.nodes[node].Wait(); err != nil || code != 1 {
		c.Fatalf("%s exited with %d, %v", nodeName(node), code, err)
	}
	c.wantOutput(c.nodes[node].Output(), upgradeSteps...)
}

// checksums returns the checksum of each file below a directory. That of a directory is zero.
func checksums(t *testing.T, dir string) map[string][sha256.Size]byte {
	sums, tree := map[string][sha256.Size]byte{}, os.DirFS(dir)
	testkit.Must(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		sums[name] = [sha256.Size]byte{}
		if err == nil && !entry.IsDir() {
			sums[name] = sha256.Sum256(testkit.Value(fs.ReadFile(tree, name))(t))
		}
		return err
	}))
	return sums
}
