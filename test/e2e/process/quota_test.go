package process

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// etcd's procedure ends NOSPACE on all nodes at once, although only one node is defragmented.
func TestQuotaAlarmEnds(t *testing.T) {
	t.Parallel()
	const valueBytes, quota = 1 << 20, 8 << 20
	c := startCluster(t, 3, setting{"quota-backend-bytes", fmt.Sprint(quota)})
	ctx := testkit.Within(t, 2*patience)
	var conns []*grpc.ClientConn
	for _, n := range c.nodes {
		conn := testkit.Value(grpc.NewClient(address(n.ClientURL), grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
		defer conn.Close()
		conns = append(conns, conn)
	}
	kv, maintenance := pb.NewKVClient(conns[0]), pb.NewMaintenanceClient(conns[0])
	put := func() error {
		value := make([]byte, valueBytes)
		rand.Read(value)
		_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: value})
		return err
	}
	for range 3 {
		testkit.Value(0, put())(t)
	}
	testkit.Value(kv.Range(ctx, &pb.RangeRequest{Key: []byte("none")}))(t) // this node has applied them
	if size := testkit.Value(maintenance.Status(ctx, &pb.StatusRequest{}))(t).GetDbSize(); size < 3*valueBytes || size > quota {
		t.Errorf("the size after three puts is %d", size)
	}

	testkit.Eventually(t, patience, func(context.Context) error {
		if err := put(); !errors.Is(rpctypes.Error(err), rpctypes.ErrNoSpace) {
			return fmt.Errorf("a put returns %v", err)
		}
		if alarms := testkit.Value(maintenance.Alarm(ctx, &pb.AlarmRequest{}))(t).GetAlarms(); len(alarms) != len(c.nodes) {
			return fmt.Errorf("the alarms are %v", alarms)
		}
		return nil
	})
	c.nodes[1].on(t, "role", "grant", "reader", "read", "key", "-n", "*").ok(t)
	c.nodes[1].on(t, "user", "add", "app:secret", "--role", "reader").ok(t)

	head := testkit.Value(kv.Range(ctx, &pb.RangeRequest{Key: []byte("none")}))(t).GetHeader().GetRevision()
	testkit.Value(kv.Compact(ctx, &pb.CompactionRequest{Revision: head, Physical: true}))(t)
	testkit.Value(maintenance.Defragment(ctx, &pb.DefragmentRequest{}))(t)
	for _, alarm := range testkit.Value(maintenance.Alarm(ctx, &pb.AlarmRequest{}))(t).GetAlarms() {
		testkit.Value(maintenance.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: alarm.GetMemberID(), Alarm: alarm.GetAlarm()}))(t)
	}
	for _, conn := range conns {
		testkit.Value(pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("a")}))(t)
	}
}
