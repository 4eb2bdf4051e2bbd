// Package connectiontest is the node's end of a pipeline, for tests.
package connectiontest

import (
	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// PutReply answers a put with the sequence number of its request ID.
func PutReply(call *conclavev1.Call) *conclavev1.Reply {
	var req conclavev1.PutRequest
	if err := proto.Unmarshal(call.GetRequest(), &req); err != nil {
		panic(err)
	}
	data, _ := proto.Marshal(&conclavev1.PutResponse{Revision: int64(req.GetRequestId().GetSequence())})
	return &conclavev1.Reply{CallId: call.GetCallId(), Response: data}
}

// Greet sends the first message.
func Greet(conn *wire.Conn) error { return conn.Send(&conclavev1.PipelineResponse{}) }

// End sends the reason for which the node ends the connection.
func End(conn *wire.Conn, reason conclavev1.ErrorReason) error {
	return conn.Send(&conclavev1.PipelineResponse{Ended: &conclavev1.CallError{
		Code: uint32(connect.CodeUnavailable), Message: "no", Info: &conclavev1.ErrorInfo{Reason: reason},
	}})
}

// Serve greets, and answers puts and empty messages until the connection ends.
func Serve(conn *wire.Conn) error {
	if err := Greet(conn); err != nil {
		return err
	}
	return Answer(conn)
}

// Answer answers puts, and empty messages, until the connection ends.
func Answer(conn *wire.Conn) error {
	for {
		var request conclavev1.PipelineRequest
		if err := conn.Receive(&request); err != nil {
			return err
		}
		response := &conclavev1.PipelineResponse{}
		for _, call := range request.GetCalls() {
			if !call.GetCancel() {
				response.Replies = append(response.Replies, PutReply(call))
			}
		}
		if len(request.GetCalls()) > 0 && len(response.GetReplies()) == 0 {
			continue // as a node does with a call that is over
		}
		if err := conn.Send(response); err != nil {
			return err
		}
	}
}
