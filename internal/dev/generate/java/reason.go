package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// clientReasons are the reasons that only the client reports.
var clientReasons = []struct{ name, comment string }{
	{"UNAVAILABLE", "No node responded in time."},
	{"UNIMPLEMENTED", "The node does not know the call."},
	{"CLUSTER_REPLACED", "The cluster was restored or recreated."},
	{"SESSION_EXPIRED", "No renewal was confirmed in time."},
	{"SESSION_CLOSED", "The application has closed the session."},
	{"CLOSED", "The application has closed the client or the watch."},
	{"LOST", "A grant has ended without a release."},
	{"BROKEN", "An administrator has ended a grant."},
	{"TIME_LIMIT", "A hold or a term was not extended within its time limit."},
	{"RELEASED", "The application has released the grant."},
	{"STOPPED", "The worker or the election loop is stopping."},
	{"PARTITIONS_CHANGED", "The group is rebalanced. The member keeps its partitions until its code has ended."},
	{"OUTSIDE_SANDBOX", "A test uses a sandbox, and the client is for another cluster."},
	{"INTERRUPTED", "The calling thread was interrupted. Its flag is set."},
	{"HANDLERS_ABANDONED", "Too many handlers ignore their signals."},
	{"RESULT_DROPPED", "A job's result was not stored."},
	{"RESULT_EXPIRED", "A job's result was removed with the job."},
}

// reasonEnum writes Reason: the server's reasons without UNSPECIFIED, and then the client's.
func reasonEnum(out *source) error {
	enum := conclavev1.ErrorReason(0).Descriptor()
	comments, err := goComments("proto/gen/" + strings.TrimSuffix(enum.ParentFile().Path(), ".proto") + ".pb.go")
	if err != nil {
		return err
	}
	out.linef(header, javaPackage)
	out.linef("/** Identifies an error. Reasons are stable, while messages may change. */")
	out.linef("public enum Reason {")
	for _, name := range constants(enum)[1:] {
		comment := comments[fmt.Sprintf("%s_%s", enum.Name(), name)]
		if comment != "" {
			comment = "/** " + comment + " */ "
		}
		out.linef("  %s%s,", comment, strings.TrimPrefix(name, "ERROR_REASON_"))
	}
	for _, reason := range clientReasons {
		out.linef("  /** %s */ %s,", reason.comment, reason.name)
	}
	out.linef("}")
	return nil
}

// goComments returns the comment of each constant in a Go file, on one line. A registered descriptor
// has no comments, but buf copies them from the protos into the Go code.
func goComments(path string) (map[string]string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	comments := make(map[string]string)
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.ValueSpec); ok {
			comments[spec.Names[0].Name] = strings.Join(strings.Fields(spec.Doc.Text()), " ")
		}
	}
	return comments, nil
}
