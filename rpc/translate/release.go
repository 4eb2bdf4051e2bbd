package translate

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// ReleaseLocksCommand returns the command for a release.
func ReleaseLocksCommand(req *conclavev1.ReleaseLocksRequest) *logv1.ReleaseLocks {
	return &logv1.ReleaseLocks{Holds: Each(req.GetHolds(), LogHoldRef)}
}

// ReleaseLocksResponse returns the response to a release.
func ReleaseLocksResponse(revision int64, r *logv1.ReleaseLocksResult) *conclavev1.ReleaseLocksResponse {
	return &conclavev1.ReleaseLocksResponse{Revision: revision, Lost: Each(r.GetLost(), HoldRef)}
}

// ResignCommand returns the command for a resignation.
func ResignCommand(req *conclavev1.ResignRequest) *logv1.Resign {
	return &logv1.Resign{Name: req.GetName(), Term: req.GetTerm(), To: req.GetTo()}
}

// ResignResponse returns the response to a resignation.
func ResignResponse(revision int64, r *logv1.ResignResult) *conclavev1.ResignResponse {
	return &conclavev1.ResignResponse{Revision: revision, NextTerm: r.GetNextTerm()}
}
