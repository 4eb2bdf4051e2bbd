package etcdauth

import (
	"bytes"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/shape"
)

// maxHashBytes limits a password hash. One of bcrypt has 60 bytes.
const maxHashBytes = 128

// Encoded is a State as it is sent to and from a node: each user and role in etcd's encoding.
type Encoded struct {
	Enabled      bool
	Revision     uint64
	Users, Roles [][]byte
}

// Encode encodes the state.
func (s State) Encode() (e Encoded, err error) {
	e = Encoded{Enabled: s.Enabled, Revision: s.Revision}
	if e.Users, err = encode(s.Users); err != nil {
		return e, err
	}
	e.Roles, err = encode(s.Roles)
	return e, err
}

// Decode decodes and validates a state.
func (e Encoded) Decode() (s State, err error) {
	s = State{Enabled: e.Enabled, Revision: e.Revision}
	if s.Users, err = decode[authpb.User](e.Users); err != nil {
		return State{}, fmt.Errorf("invalid user: %w", err)
	}
	if s.Roles, err = decode[authpb.Role](e.Roles); err != nil {
		return State{}, fmt.Errorf("invalid role: %w", err)
	}
	for _, user := range s.Users {
		if len(user.GetPassword()) > maxHashBytes {
			return State{}, fmt.Errorf("invalid user: the password hash of %.64q has more than %d bytes", user.GetName(), maxHashBytes)
		}
	}
	return s, nil
}

func encode[M proto.Message](messages []M) (records [][]byte, err error) {
	for _, m := range messages {
		record, err := proto.Marshal(m)
		if err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	return records, nil
}

// decode returns users or roles, sorted by name.
func decode[T any, M interface {
	*T
	proto.Message
	GetName() []byte
}](records [][]byte) (messages []M, err error) {
	elements := 0
	for _, record := range records {
		m := M(new(T))
		n, err := shape.Elements(record, m)
		if err != nil {
			return nil, err
		}
		if elements += n; elements > shape.MaxElements {
			return nil, fmt.Errorf("more than %d permissions or roles of users", shape.MaxElements)
		}
		if err := proto.Unmarshal(record, m); err != nil {
			return nil, err
		}
		messages = append(messages, m)
	}
	slices.SortFunc(messages, func(a, b M) int { return bytes.Compare(a.GetName(), b.GetName()) })
	for i := 1; i < len(messages); i++ {
		if name := messages[i].GetName(); bytes.Equal(name, messages[i-1].GetName()) {
			return nil, fmt.Errorf("%.64q occurs twice", name)
		}
	}
	return messages, nil
}
