// Command generate writes the code that follows from the protos alone: which rule decides
// a command, and which types a call of the API has. It also trims the decoders of buf, after which `make generate` runs it.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/format"
	"os"
	"strings"
	"text/template"
	"unicode"

	"google.golang.org/protobuf/reflect/protoreflect"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

func main() {
	err := errors.Join(trimDecoders(), write("internal/api/procedures/list.go", list, unary()), write("recipes/dispatch.go", dispatch, []oneof{
		bodies("logv1", logv1.File_conclave_log_v1_command_proto, "Command", "Result"),
		bodies("queryv1", queryv1.File_conclave_query_v1_query_proto, "Query", "Answer"),
	}))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func write(path, text string, data any) error {
	var out bytes.Buffer
	if err := template.Must(template.New(path).Parse(text)).Execute(&out, data); err != nil {
		return err
	}
	return writeSource(path, out.Bytes())
}

func writeSource(path string, source []byte) error {
	formatted, err := format.Source(source)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, formatted, 0o644)
}

// oneof is the body of a command or query, and the type of its answer.
type oneof struct {
	Package string
	In, Out string
	Fields  []field
}

// field is one kind of command or query. Its rule is named after the field, not after the
// message, which two fields can share.
type field struct{ Name, Rule string }

// replica has the bodies that the state machine answers itself.
var replica = map[protoreflect.Name]bool{"claim_epoch": true, "drop_namespace": true, "restore_namespace": true, "compute_hash": true,
	"get_status": true, "list_keys": true, "get_key_history": true, "list_holds": true, "get_usage": true, "diff_keys": true}

// rules has the rules that are not named after their field.
var rules = map[protoreflect.Name]string{"range": "GetRange"}

func bodies(imported string, file protoreflect.FileDescriptor, in, out protoreflect.Name) oneof {
	o := oneof{Package: imported, In: string(in), Out: string(out)}
	fields := file.Messages().ByName(in).Oneofs().ByName("body").Fields()
	for i := range fields.Len() {
		name := fields.Get(i).Name()
		if replica[name] {
			continue
		}
		f := field{Name: camel(string(name)), Rule: rules[name]}
		if f.Rule == "" {
			f.Rule = f.Name
		}
		o.Fields = append(o.Fields, f)
	}
	return o
}

// method is a unary call of the API.
type method struct{ Service, Name, Req, Res, Number string }

func unary() (all []method) {
	for _, file := range []protoreflect.FileDescriptor{
		conclavev1.File_conclave_v1_kv_proto, conclavev1.File_conclave_v1_lease_proto, conclavev1.File_conclave_v1_mutex_proto,
		conclavev1.File_conclave_v1_election_proto, conclavev1.File_conclave_v1_queue_proto, conclavev1.File_conclave_v1_registry_proto,
		conclavev1.File_conclave_v1_namespace_proto, conclavev1.File_conclave_v1_cluster_proto, conclavev1.File_conclave_v1_watch_proto,
		conclavev1.File_conclave_v1_transfer_proto, conclavev1.File_conclave_v1_auth_proto, conclavev1.File_conclave_v1_backup_proto,
		conclavev1.File_conclave_v1_rate_proto, conclavev1.File_conclave_v1_ratewait_proto, conclavev1.File_conclave_v1_counter_proto,
		conclavev1.File_conclave_v1_counteradmin_proto,
		conclavev1.File_conclave_v1_schedule_proto, conclavev1.File_conclave_v1_barrier_proto, conclavev1.File_conclave_v1_partition_proto,
		conclavev1.File_conclave_v1_queueadmin_proto, conclavev1.File_conclave_v1_migration_proto, conclavev1.File_conclave_v1_inspect_proto,
		conclavev1.File_conclave_v1_tenant_proto, conclavev1.File_conclave_v1_placement_proto, conclavev1.File_conclave_v1_upgrade_proto,
		conclavev1.File_conclave_v1_undo_proto, conclavev1.File_conclave_v1_queueflow_proto, conclavev1.File_conclave_v1_job_proto,
		conclavev1.File_conclave_v1_lane_proto,
	} {
		service := file.Services().Get(0)
		for i := range service.Methods().Len() {
			m := service.Methods().Get(i)
			if m.IsStreamingClient() || m.IsStreamingServer() {
				continue
			}
			name, of := string(m.Name()), string(service.Name())
			all = append(all, method{
				Service: of, Name: name, Req: string(m.Input().Name()), Res: string(m.Output().Name()),
				Number: "PROCEDURE_" + strings.ToUpper(strings.TrimSuffix(of, "Service")) + snake(name),
			})
		}
	}
	return all
}

func camel(name string) string {
	var out strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		out.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return out.String()
}

func snake(name string) string {
	var out strings.Builder
	for _, r := range name {
		if unicode.IsUpper(r) {
			out.WriteByte('_')
		}
		out.WriteRune(unicode.ToUpper(r))
	}
	return out.String()
}

const dispatch = `// Code generated by internal/dev/generate from the protos of the log. DO NOT EDIT.

package recipes

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)
{{range .}}{{$o := .}}{{if eq .In "Command"}}
// Apply runs the rule of a command and puts its result into out; a refused command
// has no result. A command that this program does not know panics: see unknownCommand.
func Apply(tx Tx, command *logv1.Command, out *logv1.Result) *logv1.Refusal {
	switch c := command.GetBody().(type) {
{{- else}}
// Answer runs the rule of a query and puts its result into out; a refused query has
// no result. A query that this program does not know is refused.
func Answer(tx Reader, query *queryv1.Query, out *queryv1.Answer) *logv1.Refusal {
	switch c := query.GetBody().(type) {
{{- end}}
{{- range .Fields}}
	case *{{$o.Package}}.{{$o.In}}_{{.Name}}:
		{{if eq $o.In "Command"}}known(c.{{.Name}})
		{{end}}result, refusal := {{.Rule}}(tx, c.{{.Name}})
		if refusal == nil {
			out.Body = &{{$o.Package}}.{{$o.Out}}_{{.Name}}{ {{- .Name}}: result}
		}
		return refusal
{{- end}}
	}
	return unknown{{.In}}({{if eq .In "Command"}}command{{end}})
}
{{end}}`

const list = `// Code generated by internal/dev/generate from the protos of the API. DO NOT EDIT.

package procedures

import (
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// The unary calls of the API.
var (
{{- range .}}
	{{.Name}} = Procedure[*conclavev1.{{.Req}}, *conclavev1.{{.Res}}]{conclavev1.Procedure_{{.Number}}, conclavev1connect.{{.Service}}{{.Name}}Procedure}
{{- end}}
)
`
