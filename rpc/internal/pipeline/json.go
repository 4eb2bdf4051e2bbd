package pipeline

import (
	"encoding/json"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/conclavehq/conclave/internal/net/shape"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/jsoncodec"
)

// jsonCall is a Call in JSON.
type jsonCall struct {
	CallID    uint64          `json:"callId"`
	Procedure string          `json:"procedure"`
	Request   json.RawMessage `json:"request"`
	Cancel    bool            `json:"cancel"`
	TimeoutMs uint32          `json:"timeoutMs"`
	Done      uint64          `json:"done"`
}

// decodeJSON decodes a message. The requests of its calls remain JSON.
func (s *Server) decodeJSON(data []byte) (*conclavev1.PipelineRequest, error) {
	var message struct {
		Calls []jsonCall `json:"calls"`
	}
	const levels = 2 // the message and its list of calls
	if err := shape.Limit(0).Envelope(data, levels, func() error { return json.Unmarshal(data, &message) }); err != nil {
		return nil, apierror.Unreadable(fmt.Errorf("a message of the stream is not a PipelineRequest in JSON: %w", err))
	}
	request := &conclavev1.PipelineRequest{Calls: make([]*conclavev1.Call, len(message.Calls))}
	for i, c := range message.Calls {
		request.Calls[i] = &conclavev1.Call{
			CallId: c.CallID, Procedure: s.numbers[c.Procedure], Request: c.Request, Cancel: c.Cancel, TimeoutMs: c.TimeoutMs, Done: c.Done,
		}
	}
	return request, nil
}

// transcode replaces the JSON request of a call by its binary form.
func transcode(call *conclavev1.Call, procedure *Procedure) (err error) {
	if procedure == unknown || len(call.Request) == 0 {
		return nil
	}
	request := procedure.Request.ProtoReflect().New().Interface()
	if err := (jsoncodec.Codec{}).Unmarshal(call.Request, request); err != nil {
		return apierror.Unreadable(err)
	}
	call.Request, err = wire.Codec{}.Marshal(request)
	return err
}

// encodeJSON encodes a message whose responses are JSON already. encoding/json would parse each of them again.
func encodeJSON(response *conclavev1.PipelineResponse) (wire.Encoded, error) {
	rest, err := protojson.Marshal(&conclavev1.PipelineResponse{LeaderUrls: response.GetLeaderUrls(), Ended: response.GetEnded()})
	if err != nil || len(response.GetReplies()) == 0 {
		return rest, err
	}
	size := len(rest)
	for _, reply := range response.GetReplies() {
		size += len(reply.GetResponse()) + messageCost
	}
	out := append(make([]byte, 0, size+messageCost), `{"replies":[`...)
	for _, reply := range response.GetReplies() {
		if out, err = appendReply(out, reply); err != nil {
			return nil, err
		}
		out = append(out, ',')
	}
	out[len(out)-1] = ']'
	if len(rest) > len("{}") {
		out = append(out, ',')
	}
	return append(out, rest[1:]...), nil
}

func appendReply(out []byte, reply *conclavev1.Reply) (_ []byte, err error) {
	out = strconv.AppendUint(append(out, `{"callId":`...), reply.GetCallId(), 10)
	if len(reply.GetResponse()) > 0 {
		out = append(append(out, `,"response":`...), reply.GetResponse()...)
	}
	if reply.GetMore() {
		out = strconv.AppendUint(append(out, `,"more":true,"cost":`...), reply.GetCost(), 10)
	}
	if reply.GetError() != nil {
		out, err = protojson.MarshalOptions{}.MarshalAppend(append(out, `,"error":`...), reply.GetError())
	}
	return append(out, '}'), err
}
