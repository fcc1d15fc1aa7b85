package apply

import (
	"encoding/binary"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
)

// caller returns who proposed r.
func caller(r *etcdserverpb.InternalRaftRequest) auth.Caller {
	return auth.Caller{Name: r.Header.GetUsername(), Revision: r.Header.GetAuthRevision()}
}

// auth plays a request that is about users and roles; for any other there is no response.
func (m *Machine) auth(r *etcdserverpb.InternalRaftRequest, now time.Time) (proto.Message, error) {
	before := m.Auth.View()
	resp, changes, err := m.Auth.Apply(r, m.header(), now)
	after := m.Auth.View()
	if err != nil || after == before {
		return resp, err
	}
	m.batch.Put(backend.Auth, []byte(backend.AuthEnabled), flag(after.Enabled))
	m.batch.Put(backend.Auth, []byte(backend.AuthRevision), binary.BigEndian.AppendUint64(nil, after.Revision))
	for _, name := range changes.Users {
		if err := m.keep(backend.Users, name, after.User(name)); err != nil {
			return nil, err
		}
	}
	for _, name := range changes.Roles {
		if err := m.keep(backend.Roles, name, after.Role(name)); err != nil {
			return nil, err
		}
	}
	return resp, nil
}

func flag(on bool) []byte {
	if on {
		return []byte{1}
	}
	return []byte{0}
}

// keep writes a message under its name, or deletes the name when the message is nil.
func (m *Machine) keep(bucket backend.Bucket, name string, message proto.Message) error {
	if !message.ProtoReflect().IsValid() {
		m.batch.Delete(bucket, []byte(name))
		return nil
	}
	data, err := proto.Marshal(message)
	if err != nil {
		return fmt.Errorf("cannot encode %q for the bucket %s: %w", name, bucket, err)
	}
	m.batch.Put(bucket, []byte(name), data)
	return nil
}

func loadAuth(b *backend.Backend) (*auth.Store, error) {
	var users []*authpb.User
	err := b.Each(backend.Users, func(name, data []byte) error {
		user := &authpb.User{}
		users = append(users, user)
		return decode(data, user, name)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot load the users: %w", err)
	}
	var roles []*authpb.Role
	err = b.Each(backend.Roles, func(name, data []byte) error {
		role := &authpb.Role{}
		roles = append(roles, role)
		return decode(data, role, name)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot load the roles: %w", err)
	}
	enabled := b.Get(backend.Auth, backend.AuthEnabled)
	revision := b.Get(backend.Auth, backend.AuthRevision)
	if len(revision) != 8 {
		revision = make([]byte, 8)
	}
	return auth.Load(len(enabled) == 1 && enabled[0] == 1, binary.BigEndian.Uint64(revision), users, roles), nil
}

func decode(data []byte, message proto.Message, name []byte) error {
	if err := proto.Unmarshal(data, message); err != nil {
		return fmt.Errorf("%q: %w", name, err)
	}
	return nil
}
