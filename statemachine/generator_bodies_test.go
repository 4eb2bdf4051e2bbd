package statemachine

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// bodies fill in a command's body by its field name in the log format.
var bodies = map[string]func(g *generator, c *logv1.Command){
	"put": func(g *generator, c *logv1.Command) { c.Body = &logv1.Command_Put{Put: g.put()} },
	"delete_range": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_DeleteRange{DeleteRange: g.deleteRange()}
	},
	"txn": func(g *generator, c *logv1.Command) { c.Body = &logv1.Command_Txn{Txn: g.txn(2)} },
	"compact": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_Compact{Compact: &logv1.Compact{Revision: g.token() - 5}}
	},
	"import_keys": func(g *generator, c *logv1.Command) {
		c.NamespaceId = importNamespace
		c.Body = &logv1.Command_ImportKeys{ImportKeys: g.importKeys()}
	},
	"grant_lease": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{
			LeaseId: g.lease(), TtlMs: 5000 + int64(g.rng.IntN(60_000)), Card: g.card()}}
	},
	"revoke_lease": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: g.lease(), Reason: "done"}}
	},
	"renew_lease": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: g.lease()}}
		if g.small(2) == 0 {
			c.GetRenewLease().Attach, c.GetRenewLease().GraceMs = g.stream(), 50
		}
	},
	"detach_stream": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_DetachStream{DetachStream: &logv1.DetachStream{LeaseId: g.lease(), Stream: g.stream()}}
	},
	"cancel_request": func(g *generator, c *logv1.Command) {
		client := g.name("client", 2)
		c.Body = &logv1.Command_CancelRequest{CancelRequest: &logv1.CancelRequest{Client: client, Sequence: max(g.next[client], 3) + 1 - uint64(g.small(4))}}
	},
	"abandon_lease": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_AbandonLease{AbandonLease: &logv1.AbandonLease{LeaseId: g.lease()}}
	},
	"extend_holds": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_ExtendHolds{ExtendHolds: &logv1.ExtendHolds{Holds: []*logv1.HoldRef{g.ref()}}}
	},
	"extend_term": func(g *generator, c *logv1.Command) {
		name := g.vote()
		c.Body = &logv1.Command_ExtendTerm{ExtendTerm: &logv1.ExtendTerm{Name: name, Term: g.hold(name)}}
	},
	"expire_timers": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{Limit: g.small(4)}}
	},
	"acquire_mutex": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{
			Name: g.mutex(), LeaseId: g.lease(), WaitMs: g.wait(), Reentrant: g.chance(), Separate: g.chance(),
			LockDelayMs: int64(g.small(2)) * 700, TimeLimitMs: g.sometimes(9000), Card: g.card()}}
	},
	"release_mutex": func(g *generator, c *logv1.Command) {
		name := g.mutex()
		c.Body = &logv1.Command_ReleaseMutex{ReleaseMutex: &logv1.ReleaseMutex{Name: name, Token: g.hold(name)}}
	},
	"cancel_acquire": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_CancelAcquire{CancelAcquire: &logv1.CancelAcquire{Name: g.mutex(), Ticket: g.token()}}
	},
	"break_mutex": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_BreakMutex{BreakMutex: &logv1.BreakMutex{Name: g.mutex(), Reason: "stuck", Actor: "me", Now: g.chance()}}
	},
	"add_counter": func(g *generator, c *logv1.Command) {
		most := int64(20)
		c.Body = &logv1.Command_AddCounter{AddCounter: &logv1.AddCounter{Name: g.mutex(), Delta: int64(g.small(9)) - 3, Max: &most, Clamp: g.chance()}}
	},
	"set_counter": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_SetCounter{SetCounter: &logv1.SetCounter{Name: g.mutex(), Value: int64(g.small(5)), Given: g.small(9) == 0}}
	},
	"delete_counters": func(g *generator, c *logv1.Command) {
		del := &logv1.DeleteCounters{Name: g.mutex(), Force: g.chance()}
		if g.chance() {
			del.RangeEnd, del.After = []byte{0}, g.mutex()
		}
		c.Body = &logv1.Command_DeleteCounters{DeleteCounters: del}
	},
	"take_ids": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_TakeIds{TakeIds: &logv1.TakeIds{Name: g.queue(), Count: int64(g.small(3))}}
	},
	"enter_barrier": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_EnterBarrier{EnterBarrier: &logv1.EnterBarrier{
			Name: g.mutex(), Parties: 2, OnLoss: logv1.OnLoss(g.small(3)), LeaseId: g.lease(), WaitMs: g.wait(), Card: g.card()}}
	},
	"leave_barrier": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_LeaveBarrier{LeaveBarrier: &logv1.LeaveBarrier{
			Name: g.mutex(), Round: g.token(), LeaseId: g.lease(), WaitMs: g.wait(), Lost: g.chance()}}
	},
	"cancel_barrier": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_CancelBarrier{CancelBarrier: &logv1.CancelBarrier{Name: g.mutex(), LeaseId: g.lease()}}
	},
	"break_barrier": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_BreakBarrier{BreakBarrier: &logv1.BreakBarrier{Name: g.mutex(), Reason: "stuck", Actor: "me"}}
	},
	"await_counter": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_AwaitCounter{AwaitCounter: &logv1.AwaitCounter{
			Name: g.mutex(), AtLeast: int64(g.small(25)), LeaseId: g.lease(), WaitMs: g.wait(), Card: g.card()}}
	},
	"cancel_await": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_CancelAwait{CancelAwait: &logv1.CancelAwait{Name: g.mutex(), LeaseId: g.lease(), AtLeast: int64(g.small(25))}}
	},
	"take_rate": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_TakeRate{TakeRate: &logv1.TakeRate{
			Name: g.mutex(), Tokens: 1, Rate: &logv1.Rate{Tokens: 1, PeriodMs: 900, Burst: int64(g.small(4))}, MaxWaitMs: g.wait()}}
	},
	"cancel_rate": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_CancelRate{CancelRate: &logv1.CancelRate{Name: g.mutex(), Reservation: g.reservation}}
	},
	"set_rate": func(g *generator, c *logv1.Command) {
		set := &logv1.SetRate{Name: g.mutex()}
		if g.chance() {
			set.Rate = &logv1.Rate{Tokens: 2, PeriodMs: 1000, Burst: 3}
		}
		c.Body = &logv1.Command_SetRate{SetRate: set}
	},
	"put_schedule": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_PutSchedule{PutSchedule: &logv1.PutSchedule{
			Name: g.queue(), DueMs: 1 + int64(g.small(5)), Replace: g.chance(), Schedule: &logv1.Schedule{Cron: "@hourly", Job: g.enqueue(), Alone: g.chance()}}}
	},
	"delete_schedule": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_DeleteSchedule{DeleteSchedule: &logv1.DeleteSchedule{Name: g.queue()}}
	},
	"pause_schedule": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_PauseSchedule{PauseSchedule: &logv1.PauseSchedule{Name: g.queue(), Paused: g.chance(), DueMs: 3, OnlyVersion: g.sometimes(g.token())}}
	},
	"run_schedule": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_RunSchedule{RunSchedule: &logv1.RunSchedule{Name: g.queue(), OnlyVersion: g.sometimes(g.token())}}
	},
	"fire_schedule": func(g *generator, c *logv1.Command) {
		due := 1 + int64(g.small(5))
		c.Body = &logv1.Command_FireSchedule{FireSchedule: &logv1.FireSchedule{
			Name: g.queue(), Version: g.token(), DueMs: due, NextMs: due + 1, TimesMs: []int64{due}, RetryMs: due + 5}}
	},
	"join_group": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_JoinGroup{JoinGroup: &logv1.JoinGroup{Name: g.queue(), Of: 7, Weight: uint32(1 + g.small(3)), LeaseId: g.lease(), Card: g.card(), Value: g.value()}}
	},
	"leave_group": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_LeaveGroup{LeaveGroup: &logv1.LeaveGroup{Name: g.queue(), LeaseId: g.lease()}}
	},
	"yield_partitions": func(g *generator, c *logv1.Command) {
		partition := uint32(g.small(7))
		c.Body = &logv1.Command_YieldPartitions{YieldPartitions: &logv1.YieldPartitions{
			Name: g.queue(), LeaseId: g.lease(), Partitions: []*logv1.PartitionRange{{First: partition, Last: partition, Token: g.token()}}, Leaving: g.chance()}}
	},
	"break_membership": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_BreakMembership{BreakMembership: &logv1.BreakMembership{Name: g.queue(), LeaseId: g.lease(), Reason: "stuck", Now: g.chance()}}
	},
	"acquire_locks": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_AcquireLocks{AcquireLocks: &logv1.AcquireLocks{
			Parts: g.parts(), LeaseId: g.lease(), Ask: uint64(1 + g.rng.IntN(9)), WaitMs: g.wait(),
			LockDelayMs: int64(g.small(2)) * 700, TimeLimitMs: g.sometimes(9000), Card: g.card(), Keeps: g.refs()}}
	},
	"release_locks": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_ReleaseLocks{ReleaseLocks: &logv1.ReleaseLocks{Holds: append(g.refs(), g.ref())}}
	},
	"cancel_locks": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_CancelLocks{CancelLocks: &logv1.CancelLocks{
			LeaseId: g.lease(), Ask: uint64(1 + g.rng.IntN(9)), Parts: g.parts()}}
	},
	"change_lock": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_ChangeLock{ChangeLock: &logv1.ChangeLock{
			Hold: g.ref(), Alone: g.chance(), WaitMs: g.wait(), Ask: uint64(1 + g.rng.IntN(9)), Keeps: g.refs()}}
	},
	"set_mutex_limit": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_SetMutexLimit{SetMutexLimit: &logv1.SetMutexLimit{
			Name: g.mutex(), Limit: int64(g.small(5)), Remove: g.chance()}}
	},
	"campaign": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_Campaign{Campaign: &logv1.Campaign{
			Name: g.vote(), LeaseId: g.lease(), Value: g.value(), Priority: g.small(3), WaitMs: g.wait(), TimeLimitMs: g.sometimes(9000), Card: g.card()}}
	},
	"proclaim": func(g *generator, c *logv1.Command) {
		name := g.vote()
		c.Body = &logv1.Command_Proclaim{Proclaim: &logv1.Proclaim{Name: name, Term: g.hold(name), Value: g.value()}}
	},
	"resign": func(g *generator, c *logv1.Command) {
		name := g.vote()
		c.Body = &logv1.Command_Resign{Resign: &logv1.Resign{Name: name, Term: g.hold(name)}}
	},
	"cancel_campaign": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_CancelCampaign{CancelCampaign: &logv1.CancelCampaign{Name: g.vote(), Ticket: g.token()}}
	},
	"hand_over": func(g *generator, c *logv1.Command) {
		name := g.vote()
		c.Body = &logv1.Command_HandOver{HandOver: &logv1.HandOver{Name: name, Reason: "upgrade", Actor: "me", Term: g.sometimes(g.hold(name)), Now: g.chance()}}
	},
	"enqueue": func(g *generator, c *logv1.Command) {
		job := g.enqueue()
		if g.rng.IntN(4) == 0 {
			job.Evict, job.AtLimit = 2, g.chance()
		}
		c.Body = &logv1.Command_Enqueue{Enqueue: job}
	},
	"claim_jobs": func(g *generator, c *logv1.Command) {
		claim := g.claimJobs()
		claim.Confirms = g.rng.IntN(2) == 0
		claim.Ahead = g.rng.Int32N(3)
		c.Body = &logv1.Command_ClaimJobs{ClaimJobs: claim}
	},
	"extend_claim": func(g *generator, c *logv1.Command) {
		job := g.job()
		c.Body = &logv1.Command_ExtendClaim{ExtendClaim: &logv1.ExtendClaim{
			Queue: job.queue, JobId: job.id, Receipt: job.receipt, ClaimMs: 3000, Note: "half"}}
	},
	"ack_job": func(g *generator, c *logv1.Command) { c.Body = &logv1.Command_AckJob{AckJob: g.ackJob()} },
	"nack_job": func(g *generator, c *logv1.Command) {
		job := g.job()
		c.Body = &logv1.Command_NackJob{NackJob: &logv1.NackJob{
			Queue: job.queue, JobId: job.id, Receipt: job.receipt, DelayMs: g.wait(), Reason: "no"}}
	},
	"bury_job": func(g *generator, c *logv1.Command) {
		job := g.job()
		c.Body = &logv1.Command_BuryJob{BuryJob: &logv1.BuryJob{Queue: job.queue, JobId: job.id, Receipt: job.receipt, Reason: "bad"}}
	},
	"kick_jobs": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_KickJobs{KickJobs: &logv1.KickJobs{Queue: g.queue(), Limit: 2}}
	},
	"cancel_job": func(g *generator, c *logv1.Command) {
		job := g.job()
		c.Body = &logv1.Command_CancelJob{CancelJob: &logv1.CancelJob{Queue: job.queue, JobId: job.id}}
		if id := g.enqueue().GetDedupId(); id != "" {
			c.GetCancelJob().JobId, c.GetCancelJob().DedupId = 0, id
		}
	},
	"kick_selected_jobs": func(g *generator, c *logv1.Command) {
		job := g.job()
		kick := &logv1.KickSelectedJobs{Queue: job.queue, JobIds: []uint64{job.id, job.id + 1}, OnlyState: g.onlyState(), Claimed: g.chance()}
		if g.rng.IntN(2) == 0 {
			kick = &logv1.KickSelectedJobs{Queue: g.queue(), State: logv1.JobState(g.rng.IntN(7)), Limit: 2}
		}
		c.Body = &logv1.Command_KickSelectedJobs{KickSelectedJobs: kick}
	},
	"cancel_jobs": func(g *generator, c *logv1.Command) {
		job := g.job()
		c.Body = &logv1.Command_CancelJobs{CancelJobs: &logv1.CancelJobs{Queue: job.queue, JobIds: []uint64{job.id + 1, job.id + 2}, OnlyState: g.onlyState()}}
	},
	"set_queue_policy": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_SetQueuePolicy{SetQueuePolicy: &logv1.SetQueuePolicy{
			Queue: g.queue(), MaxRunning: new(g.sometimes(3)), MaxRunningPerLane: new(g.sometimes(1)), JobTimeoutMs: new(g.sometimes(900)),
			RetainDoneMs: new(g.sometimes(700)), ExpireDeadMs: new(g.sometimes(700)), FreeDedupOnDeath: new(g.chance()),
			Rate: &logv1.Rate{Tokens: g.sometimes(5), PeriodMs: 1000, Burst: 3}}}
	},
	"pause_queue": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_PauseQueue{PauseQueue: &logv1.PauseQueue{Queue: g.queue(), Lane: g.enqueue().GetLane(), ForMs: 1 + int64(g.small(3))*300}}
	},
	"resume_queue": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_ResumeQueue{ResumeQueue: &logv1.ResumeQueue{Queue: g.queue(), Lane: g.enqueue().GetLane()}}
	},
	"purge_queue": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_PurgeQueue{PurgeQueue: &logv1.PurgeQueue{
			Queue: g.queue(), State: logv1.JobState(g.rng.IntN(7)), Lane: g.enqueue().GetLane(), Cursor: g.jobCursor(), LastJobId: uint64(g.sometimes(int64(g.job().id)))}}
	},
	"delete_queue": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_DeleteQueue{DeleteQueue: &logv1.DeleteQueue{Queue: g.queue(), Cursor: g.jobCursor()}}
	},
	"cancel_claim": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_CancelClaim{CancelClaim: &logv1.CancelClaim{Queue: g.queue(), Ticket: g.token()}}
	},
	"register_instance": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_RegisterInstance{RegisterInstance: &logv1.RegisterInstance{Instance: &logv1.Instance{
			Service: g.name("s", 2), Id: g.name("i", 3), Address: "10.0.0.1:80", LeaseId: g.lease(),
			Metadata: map[string]string{"a": "1", "b": "2", "c": "3"}, Card: g.card(),
			Status: logv1.InstanceStatus_INSTANCE_STATUS_SERVING}, FormerLeaseIds: []int64{g.maybe(), g.maybe()}}}
	},
	"update_instance": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_UpdateInstance{UpdateInstance: &logv1.UpdateInstance{
			Service: g.name("s", 2), Id: g.name("i", 3), LeaseId: g.maybe(), CreateRevision: g.sometimes(g.token()),
			Status: logv1.InstanceStatus(g.sometimes(int64(logv1.InstanceStatus_INSTANCE_STATUS_DOWN))), CheckError: g.name("error", 2),
			Metadata: map[string]string{"a": "", "d": "4", "e": "5"}}}
	},
	"deregister_instance": func(g *generator, c *logv1.Command) {
		c.Body = &logv1.Command_DeregisterInstance{DeregisterInstance: &logv1.DeregisterInstance{
			Service: g.name("s", 2), Id: g.name("i", 3), LeaseId: g.maybe()}}
	},
	"claim_epoch": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_ClaimEpoch{ClaimEpoch: &logv1.ClaimEpoch{Epoch: uint64(g.small(5)), Node: "n"}}
	},
	"register_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_RegisterNode{RegisterNode: &logv1.RegisterNode{Node: &logv1.Node{
			Name: g.node(), Incarnation: uint64(g.small(2)) + 1, PeerUrl: g.name("http://h", 3)}}}
	},
	"replace_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_ReplaceNode{ReplaceNode: &logv1.ReplaceNode{Name: g.node()}}
	},
	"create_namespace": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_CreateNamespace{CreateNamespace: &logv1.CreateNamespace{Name: g.space(), ShardIds: []uint64{2, 4}}}
	},
	"delete_namespace": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_DeleteNamespace{DeleteNamespace: &logv1.DeleteNamespace{Name: g.space(), Finished: g.chance(), LastRevision: int64(g.small(9))}}
	},
	"drop_namespace": func(g *generator, c *logv1.Command) {
		c.NamespaceId = uint32(g.small(12)) + 2
		c.Body = &logv1.Command_DropNamespace{DropNamespace: &logv1.DropNamespace{}}
	},
	"restore_namespace": func(g *generator, c *logv1.Command) {
		c.NamespaceId = uint32(g.small(3)) + 20
		c.Body = &logv1.Command_RestoreNamespace{RestoreNamespace: &logv1.RestoreNamespace{
			Attempt: uint64(g.small(2)) + 1, Part: uint64(g.small(3)), Abandon: g.small(4) == 0,
			Records: []*logv1.StoredRecord{{Key: []byte{0x10, 'a' + byte(g.small(3))}, Value: []byte{1, 2, 2, 1, 0, 'v'}}},
		}}
	},
	"compute_hash": func(_ *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_ComputeHash{ComputeHash: &logv1.ComputeHash{}}
	},
	"add_user": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: g.name("u", 3), PasswordHash: g.value(), Roles: []string{g.name("r", 3)}}}
	},
	"delete_user": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_DeleteUser{DeleteUser: &logv1.DeleteUser{Name: g.name("u", 3)}}
	},
	"change_password": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_ChangePassword{ChangePassword: &logv1.ChangePassword{Name: g.name("u", 3), PasswordHash: g.value()}}
	},
	"revoke_tokens": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_RevokeTokens{RevokeTokens: &logv1.RevokeTokens{Name: g.name("u", 3)}}
	},
	"grant_role": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_GrantRole{GrantRole: &logv1.GrantRole{User: g.name("u", 3), Role: g.name("r", 3)}}
	},
	"revoke_role": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_RevokeRole{RevokeRole: &logv1.RevokeRole{User: g.name("u", 3), Role: g.name("r", 3)}}
	},
	"add_role": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: g.name("r", 3)}}
	},
	"delete_role": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_DeleteRole{DeleteRole: &logv1.DeleteRole{Name: g.name("r", 3)}}
	},
	"grant_permission": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_GrantPermission{GrantPermission: &logv1.GrantPermission{Role: g.name("r", 3), Permission: g.permission(), Create: g.chance()}}
	},
	"revoke_permission": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_RevokePermission{RevokePermission: &logv1.RevokePermission{Role: g.name("r", 3), Permission: g.permission()}}
	},
	"enable_auth": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_EnableAuth{EnableAuth: &logv1.EnableAuth{TokenKey: g.value(), GrantRoot: g.chance()}}
	},
	"disable_auth": func(_ *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_DisableAuth{DisableAuth: &logv1.DisableAuth{}}
	},
	"add_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_AddNode{AddNode: &logv1.AddNode{Name: g.node(), PeerUrl: g.name("http://h", 9), Learner: g.chance()}}
	},
	"remove_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_RemoveNode{RemoveNode: &logv1.RemoveNode{Name: g.node()}}
	},
	"promote_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_PromoteNode{PromoteNode: &logv1.PromoteNode{Name: g.node()}}
	},
	"update_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_UpdateNode{UpdateNode: &logv1.UpdateNode{Name: g.node(), PeerUrl: g.name("http://h", 9)}}
	},
	"finish_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_FinishNode{FinishNode: &logv1.FinishNode{
			Name: g.node(), ReplicaId: uint64(g.small(9)), Stage: logv1.Node_Stage(1 + g.small(2))}}
	},
	"refound": func(g *generator, c *logv1.Command) {
		refound := &logv1.Refound{Skip: int64(g.small(9)), EndSessions: g.chance(), Linger: g.chance()}
		if c.NamespaceId == 0 {
			refound.Nodes = []*logv1.Node{{Name: g.node(), Generation: 1, ReplicaId: uint64(1 + g.small(9))}}
		}
		c.Body = &logv1.Command_Refound{Refound: refound}
	},
	"set_quota": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_SetQuota{SetQuota: &logv1.SetQuota{Name: g.space(), MaxBytes: new(int64(g.small(3)))}}
	},
	"protect_namespace": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_ProtectNamespace{ProtectNamespace: &logv1.ProtectNamespace{Name: g.space(), Protected: g.chance()}}
	},
	"set_etcd_namespace": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_SetEtcdNamespace{SetEtcdNamespace: &logv1.SetEtcdNamespace{User: g.name("u", 3), NamespaceId: uint32(g.small(3))}}
	},
	"set_placement": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_SetPlacement{SetPlacement: &logv1.SetPlacement{
			Placement: &logv1.Placement{Replicas: uint32(g.small(4))}, ShardIds: []uint64{2, 4}}}
	},
	"drain_node": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_DrainNode{DrainNode: &logv1.DrainNode{Name: g.node(), Undo: g.chance()}}
	},
	"add_shard": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_AddShard{AddShard: &logv1.AddShard{ShardId: uint64(2 * g.small(9)), Nodes: []string{g.node()}, Namespace: g.space()}}
	},
	"change_shard": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_ChangeShard{ChangeShard: &logv1.ChangeShard{
			ShardId: uint64(2 + 2*g.small(3)), Version: uint64(1 + g.small(2)), Change: logv1.ChangeShard_Change(g.small(7)),
			ReplicaId: uint64(g.small(9)), Node: g.node()}}
	},
	"raise_floor": func(g *generator, c *logv1.Command) {
		c.NamespaceId = 0
		c.Body = &logv1.Command_RaiseFloor{RaiseFloor: &logv1.RaiseFloor{Revision: uint64(g.small(9)), Off: g.chance()}}
	},
}
