package proxy

import (
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// pipelinedCall is a Call of pipeline.proto, whose procedure is a path.
type pipelinedCall struct {
	CallID    uint64
	Procedure string
	Request   json.RawMessage // in the encoding of the pipeline
	Cancel    bool
	TimeoutMs uint32
	Done      uint64
}

func decodeCalls(frame []byte, isJSON bool) []pipelinedCall {
	var decoded struct{ Calls []pipelinedCall }
	if isJSON {
		must(json.Unmarshal(frame, &decoded))
		return decoded.Calls
	}
	var request conclavev1.PipelineRequest
	must(proto.Unmarshal(frame, &request))
	for _, c := range request.GetCalls() {
		decoded.Calls = append(decoded.Calls, pipelinedCall{c.GetCallId(), pathOf(c.GetProcedure()), c.GetRequest(), c.GetCancel(), c.GetTimeoutMs(), c.GetDone()})
	}
	return decoded.Calls
}

func encodeReplies(response *conclavev1.PipelineResponse, isJSON bool) wire.Encoded {
	if !isJSON {
		return value(proto.Marshal(response))
	}
	type reply struct {
		CallID   uint64          `json:"callId"`
		Response json.RawMessage `json:"response,omitempty"`
		Error    json.RawMessage `json:"error,omitempty"`
		More     bool            `json:"more,omitempty"`
		Cost     uint64          `json:"cost,omitempty"`
	}
	encoded := struct {
		Replies    []reply  `json:"replies,omitempty"`
		LeaderURLs []string `json:"leaderUrls,omitempty"`
	}{LeaderURLs: response.GetLeaderUrls()}
	for _, r := range response.GetReplies() {
		next := reply{CallID: r.GetCallId(), Response: r.GetResponse(), More: r.GetMore(), Cost: r.GetCost()}
		if r.GetError() != nil {
			next.Error = value(protojson.Marshal(r.GetError()))
		}
		encoded.Replies = append(encoded.Replies, next)
	}
	return value(json.Marshal(encoded))
}

// pathOf returns the path of a procedure. Its name in pipeline.proto consists of those of the service and the method.
func pathOf(number conclavev1.Procedure) (path string) {
	name := strings.ReplaceAll(strings.TrimPrefix(number.String(), "PROCEDURE_"), "_", "")
	protoregistry.GlobalFiles.RangeFilesByPackage("conclave.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				if method := string(service.Methods().Get(j).Name()); strings.EqualFold(strings.TrimSuffix(string(service.Name()), "Service")+method, name) {
					path = "/" + string(service.FullName()) + "/" + method
				}
			}
		}
		return path == ""
	})
	return path
}

// methodOf returns the method at a path, or nil.
func methodOf(path string) protoreflect.MethodDescriptor {
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(path, "/"), "/", ".")))
	method, _ := found.(protoreflect.MethodDescriptor)
	return method
}

// must ends the test if a client or a node has broken the protocol.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func value[T any](v T, err error) T {
	must(err)
	return v
}
