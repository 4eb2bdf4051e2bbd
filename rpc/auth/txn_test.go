package auth

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// asked is a right to the things of a kind with names in a range.
type asked struct {
	right logv1.Right
	thing logv1.Thing
	names *logv1.Permission // its range
}

// txns makes random transactions and says what they ask for, each operation where it is made.
type txns struct {
	*rand.Rand
	asked []asked
}

func (r *txns) name() string { return names[1+r.IntN(len(names)-1)] }

// span returns one name, or a range that is not empty.
func (r *txns) span() (key, end []byte) {
	key = []byte(r.name())
	switch r.IntN(4) {
	case 0:
		return key, []byte{0}
	case 1:
		if end = []byte(r.name()); string(end) > string(key) {
			return key, end
		}
	}
	return key, nil
}

func (r *txns) needs(right logv1.Right, thing logv1.Thing, key, end []byte) {
	r.asked = append(r.asked, asked{right, thing, &logv1.Permission{Key: key, RangeEnd: end}})
}

func (r *txns) one(right logv1.Right, thing logv1.Thing) string {
	name := r.name()
	r.needs(right, thing, []byte(name), nil)
	return name
}

func (r *txns) txn(depth int) *logv1.Txn {
	txn := &logv1.Txn{}
	const read = logv1.Right_RIGHT_READ
	switch r.IntN(12) {
	case 0:
		txn.Guards = append(txn.Guards, &logv1.Guard{Hold: &logv1.Guard_Mutex{Mutex: &logv1.MutexGuard{Name: r.one(read, logv1.Thing_THING_MUTEX), Token: 1}}})
	case 1:
		txn.Guards = append(txn.Guards, &logv1.Guard{Hold: &logv1.Guard_Election{Election: &logv1.ElectionGuard{Name: r.one(read, logv1.Thing_THING_ELECTION), Term: 1}}})
	case 2:
		txn.Guards = append(txn.Guards, &logv1.Guard{Hold: &logv1.Guard_Claim{Claim: &logv1.ClaimGuard{Queue: r.one(read, logv1.Thing_THING_QUEUE), JobId: 1}}})
	}
	for range r.IntN(2) {
		key, end := r.span()
		r.needs(read, logv1.Thing_THING_KEY, key, end)
		txn.Compares = append(txn.Compares, &logv1.Compare{Key: key, RangeEnd: end, Number: int64(r.IntN(2))})
	}
	for range r.IntN(3) {
		txn.Success = append(txn.Success, r.op(depth))
	}
	for range r.IntN(2) {
		txn.Failure = append(txn.Failure, r.op(depth))
	}
	return txn
}

func (r *txns) op(depth int) *logv1.TxnOp {
	const (
		read, write = logv1.Right_RIGHT_READ, logv1.Right_RIGHT_WRITE
		keys, queue = logv1.Thing_THING_KEY, logv1.Thing_THING_QUEUE
	)
	switch n := r.IntN(8); {
	case n == 0:
		key, end := r.span()
		r.needs(read, keys, key, end)
		return &logv1.TxnOp{Op: &logv1.TxnOp_Range{Range: &logv1.Range{Key: key, RangeEnd: end, CountOnly: r.IntN(2) == 0}}}
	case n == 1:
		put := &logv1.Put{Key: []byte(r.one(write, keys)), LeaseId: int64(r.IntN(2)), Previous: r.IntN(2) == 0}
		if put.GetPrevious() {
			r.needs(read, keys, put.GetKey(), nil)
		}
		return &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: put}}
	case n == 2:
		key, end := r.span()
		r.needs(write, keys, key, end)
		gone := &logv1.DeleteRange{Key: key, RangeEnd: end, Previous: r.IntN(2) == 0}
		if gone.GetPrevious() {
			r.needs(read, keys, key, end)
		}
		return &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: gone}}
	case n == 3:
		return &logv1.TxnOp{Op: &logv1.TxnOp_Enqueue{Enqueue: &logv1.Enqueue{Queue: r.one(write, queue), Body: []byte("job")}}}
	case n == 4:
		name := r.one(write, queue)
		r.needs(read, queue, []byte(name), nil)
		return &logv1.TxnOp{Op: &logv1.TxnOp_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: name, LeaseId: 1}}}
	case n == 5:
		return &logv1.TxnOp{Op: &logv1.TxnOp_AckJob{AckJob: &logv1.AckJob{Queue: r.one(write, queue), JobId: 1}}}
	case n == 6 || depth == 0:
		return &logv1.TxnOp{Op: &logv1.TxnOp_NackJob{NackJob: &logv1.NackJob{Queue: r.one(write, queue), JobId: 1}}}
	}
	return &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: r.txn(depth - 1)}}
}

// role returns random permissions, some of them wide, so that many transactions are allowed.
func (r *txns) role() *queryv1.Role {
	role := &queryv1.Role{Name: "r"}
	for range r.IntN(8) {
		p := &logv1.Permission{
			NamespaceId: uint32(r.IntN(3)),
			Thing:       []logv1.Thing{0, logv1.Thing_THING_KEY, logv1.Thing_THING_KEY, logv1.Thing_THING_MUTEX, logv1.Thing_THING_QUEUE}[r.IntN(5)],
			Right:       []logv1.Right{logv1.Right_RIGHT_READ, logv1.Right_RIGHT_WRITE, logv1.Right_RIGHT_READ_WRITE, logv1.Right_RIGHT_ADMIN}[r.IntN(4)],
			RangeEnd:    []byte{0},
		}
		if p.GetThing() != 0 && r.IntN(2) == 0 {
			p.Key, p.RangeEnd = r.span()
		}
		role.Permissions = append(role.Permissions, p)
	}
	return role
}

// permits reports whether permissions have all that is asked for, name by name. Even an empty
// transaction needs some permission in its namespace.
func permits(permissions []*logv1.Permission, namespace uint32, all []asked) bool {
	if !slices.ContainsFunc(permissions, func(p *logv1.Permission) bool { return p.GetNamespaceId() == 0 || p.GetNamespaceId() == namespace }) {
		return false
	}
	for _, a := range all {
		for _, name := range witnesses {
			if !grants(a.names, name) {
				continue
			}
			found := false
			for _, p := range permissions {
				found = found || grants(p, name) &&
					(p.GetNamespaceId() == 0 || p.GetNamespaceId() == namespace) && (p.GetThing() == 0 || p.GetThing() == a.thing) &&
					(p.GetRight() == a.right || p.GetRight() == logv1.Right_RIGHT_READ_WRITE || p.GetRight() == logv1.Right_RIGHT_ADMIN)
			}
			if !found {
				return false
			}
		}
	}
	return true
}

// Promise A1: a transaction needs the rights of all its operations, in both branches and at
// any depth, of its comparisons, guards and previous values, and no others.
func TestTransactionsAgainstBruteForce(t *testing.T) {
	testtier.Slow(t)
	r := &txns{Rand: rand.New(rand.NewPCG(3, 4))}
	ctx := with(context.Background(), &caller{cert: certificateOf("u")})
	allowed, denied := 0, 0
	for range 10_000 {
		role := r.role()
		table := newTable(&queryv1.Rights{Enabled: true, Roles: []*queryv1.Role{role}, Users: []*queryv1.User{{Name: "u", Id: 1, Roles: []string{"r"}}}})
		for range 10 {
			r.asked = nil
			namespace, txn := uint32(1+r.IntN(2)), r.txn(2)
			want := permits(role.GetPermissions(), namespace, r.asked)
			cmd := &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_Txn{Txn: txn}}
			_, refusal := table.allow(ctx, namespace, needsOf(t, cmd))
			if got := refusal == nil; got != want {
				t.Fatalf("%v in %d with %v: got %v (%v), want %v", txn, namespace, role.GetPermissions(), got, refusal, want)
			}
			if got := table.open(ctx, &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_ReadTxn{ReadTxn: txn}}); got != want {
				t.Fatalf("as a query, %v in %d with %v: got %v, want %v", txn, namespace, role.GetPermissions(), got, want)
			}
			if want && len(r.asked) > 0 {
				allowed++
			} else if !want {
				denied++
			}
		}
	}
	if allowed < 10_000 || denied < 10_000 {
		t.Errorf("%d were allowed and %d denied: they show little", allowed, denied)
	}
}

// needsOf returns the needs of a command as the log has it.
func needsOf(t *testing.T, cmd *logv1.Command) func(found func(entry.Need)) {
	t.Helper()
	encoded, err := cmd.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	return func(found func(entry.Need)) { entry.Needs(encoded, found) }
}
