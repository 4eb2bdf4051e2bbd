package boltfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
)

// ReadAuth reads only the users and roles of a file.
func ReadAuth(path string) (s etcdauth.State, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return s, err
	}
	if err := checkSum(path, info.Size()); err != nil {
		return s, err
	}
	err = view(path, func(tx *bolt.Tx) (err error) {
		s, err = readAuth(tx)
		return err
	})
	return s, err
}

func readAuth(tx *bolt.Tx) (etcdauth.State, error) {
	s := etcdauth.State{
		Enabled:  bytes.Equal(get(tx, authBucket, authEnabledKey), []byte{1}),
		Revision: number(tx, authBucket, authRevisionKey),
	}
	users := each(tx, usersBucket, func(_, value []byte) error {
		user := &authpb.User{}
		s.Users = append(s.Users, user)
		return proto.Unmarshal(value, user)
	})
	roles := each(tx, rolesBucket, func(_, value []byte) error {
		role := &authpb.Role{}
		s.Roles = append(s.Roles, role)
		return proto.Unmarshal(value, role)
	})
	return s, errors.Join(users, roles)
}

// writeAuth fills the buckets of users and roles, which must exist.
func writeAuth(tx *bolt.Tx, s etcdauth.State) error {
	put := func(bucket, name []byte, record proto.Message) error {
		value, err := proto.Marshal(record)
		if err != nil {
			return err
		}
		return tx.Bucket(bucket).Put(name, value)
	}
	for _, user := range s.Users {
		if err := put(usersBucket, user.GetName(), user); err != nil {
			return err
		}
	}
	for _, role := range s.Roles {
		if err := put(rolesBucket, role.GetName(), role); err != nil {
			return err
		}
	}
	enabled := []byte{0}
	if s.Enabled {
		enabled[0] = 1
	}
	auth := tx.Bucket(authBucket)
	return errors.Join(auth.Put(authEnabledKey, enabled), auth.Put(authRevisionKey, binary.BigEndian.AppendUint64(nil, max(1, s.Revision))))
}
