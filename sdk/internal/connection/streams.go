package connection

import (
	"context"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

func openStream[Res, Req procedures.Message](ctx context.Context, s *Services, path string, req Req) (wire.Stream[Res], error) {
	return wire.NewClient[Req, Res](s.http, s.url+path, clientOptions()...).Open(ctx, req)
}

// ObserveElection follows an election.
func (s *Services) ObserveElection(ctx context.Context, req *conclavev1.ObserveElectionRequest) (*Quiet[*conclavev1.ObserveElectionResponse], error) {
	return openQuiet[*conclavev1.ObserveElectionResponse](ctx, s, conclavev1connect.ElectionServiceObserveElectionProcedure, req)
}

// ObserveGroup follows the owners of a group's partitions.
func (s *Services) ObserveGroup(ctx context.Context, req *conclavev1.ObserveGroupRequest) (wire.Stream[*conclavev1.ObserveGroupResponse], error) {
	return openStream[*conclavev1.ObserveGroupResponse](ctx, s, conclavev1connect.PartitionServiceObserveGroupProcedure, req)
}

// WatchLease follows the losses of a session.
func (s *Services) WatchLease(ctx context.Context, req *conclavev1.WatchLeaseRequest) (wire.Stream[*conclavev1.WatchLeaseResponse], error) {
	return openStream[*conclavev1.WatchLeaseResponse](ctx, s, conclavev1connect.LeaseServiceWatchLeaseProcedure, req)
}

// WatchInstances follows a service.
func (s *Services) WatchInstances(ctx context.Context, req *conclavev1.WatchInstancesRequest) (*Quiet[*conclavev1.WatchInstancesResponse], error) {
	return openQuiet[*conclavev1.WatchInstancesResponse](ctx, s, conclavev1connect.RegistryServiceWatchInstancesProcedure, req)
}

// Watch follows keys.
func (s *Services) Watch(ctx context.Context, req *conclavev1.WatchRequest) (wire.Stream[*conclavev1.WatchResponse], error) {
	return openStream[*conclavev1.WatchResponse](ctx, s, conclavev1connect.WatchServiceWatchProcedure, req)
}

// Backup streams a backup of the cluster.
func (s *Services) Backup(ctx context.Context, req *conclavev1.BackupRequest) (wire.Stream[*conclavev1.BackupResponse], error) {
	return openStream[*conclavev1.BackupResponse](ctx, s, conclavev1connect.ClusterServiceBackupProcedure, req)
}

// BackupNamespace streams a backup of a namespace.
func (s *Services) BackupNamespace(ctx context.Context, req *conclavev1.BackupNamespaceRequest) (wire.Stream[*conclavev1.BackupNamespaceResponse], error) {
	return openStream[*conclavev1.BackupNamespaceResponse](ctx, s, conclavev1connect.ClusterServiceBackupNamespaceProcedure, req)
}

// RestoreNamespace opens a stream to which a backup is sent.
func (s *Services) RestoreNamespace(ctx context.Context) (*connect.ClientStreamForClientSimple[conclavev1.RestoreNamespaceRequest, conclavev1.RestoreNamespaceResponse], error) {
	url := s.url + conclavev1connect.ClusterServiceRestoreNamespaceProcedure
	return connect.NewClient[conclavev1.RestoreNamespaceRequest, conclavev1.RestoreNamespaceResponse](s.http, url, clientOptions()...).CallClientStreamSimple(ctx)
}
