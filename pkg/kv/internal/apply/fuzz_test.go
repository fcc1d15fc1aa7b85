package apply

import (
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// A durable is a machine with its file.
type durable struct {
	*Machine
	t     *testing.T
	file  *backend.Backend
	index uint64
}

func newDurable(t *testing.T) *durable {
	file, err := backend.Open(filepath.Join(t.TempDir(), "db"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, file.Close()) })
	m, err := Load(file)
	require.NoError(t, err)
	return &durable{Machine: m, t: t, file: file}
}

// restart flushes the machine and replaces it with what the file holds.
func (d *durable) restart() {
	d.t.Helper()
	d.index++
	require.NoError(d.t, d.file.Commit(d.TakeBatch(), d.index, 1))
	var err error
	d.Machine, err = Load(d.file)
	require.NoError(d.t, err)
}

// state describes all that members must agree on.
func (d *durable) state() string {
	view, users := d.Store.View(), d.Auth.View()
	s := fmt.Sprintln(view.Rev, view.Compacted, users.Enabled, users.Revision, d.Alarms(), d.Quotas())
	for v, err := range view.Range(nil, nil, 0) {
		s += fmt.Sprintf("key %.20q %x %d %v\n", v.Key(), d.sum(KeyValue(v)), v.Note, err)
	}
	for _, l := range d.Leases.All() {
		s += fmt.Sprintf("lease %v %.20q\n", l, d.Leases.Keys(l.ID))
	}
	for _, name := range users.Users() {
		s += fmt.Sprintf("user %.20q %x\n", name, d.sum(users.User(name)))
	}
	for _, name := range users.Roles() {
		s += fmt.Sprintf("role %.20q %x\n", name, d.sum(users.Role(name)))
	}
	return s
}

func (d *durable) sum(m proto.Message) uint32 {
	data, err := proto.Marshal(m)
	require.NoError(d.t, err)
	return crc32.ChecksumIEEE(data)
}

// choices turns a fuzzer's bytes into requests whose names collide often and reach the limits.
type choices []byte

func (c *choices) pick(n int) int {
	if len(*c) == 0 {
		return 0
	}
	b := (*c)[0]
	*c = (*c)[1:]
	return int(b) % n
}

func oneOf[T any](c *choices, values ...T) T { return values[c.pick(len(values))] }

func (c *choices) text() string {
	if c.pick(16) == 15 {
		return strings.Repeat(oneOf(c, "/a", "xx"), oneOf(c, 256, 257, 16384, 16385, 60000))
	}
	return oneOf(c, "/a", "/a", "/a/b", "/a/", "/b", "root", "root", "\x00", "\xff", "v2dir:/a/", "v2dir:", "kvquota:/a", "keys=2")
}

func (c *choices) number() int64 {
	return oneOf[int64](c, 1, 1, -1, -1, 2, 5, int64(c.pick(60)), math.MaxInt64, math.MinInt64)
}

func (c *choices) fill(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.Number() > 1 && c.pick(5) < 3 || f.Message() != nil && depth > 6 {
			continue
		}
		if f.IsList() {
			for range c.pick(4) {
				c.fill(m.Mutable(f).List().AppendMutable().Message(), depth+1)
			}
			continue
		}
		switch f.Kind() {
		case protoreflect.MessageKind:
			c.fill(m.Mutable(f).Message(), depth+1)
		case protoreflect.BytesKind:
			m.Set(f, protoreflect.ValueOfBytes([]byte(c.text())))
		case protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString(c.text()))
		case protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(c.pick(2) == 1))
		case protoreflect.EnumKind:
			m.Set(f, protoreflect.ValueOfEnum(protoreflect.EnumNumber(c.pick(6))))
		case protoreflect.Uint64Kind:
			m.Set(f, protoreflect.ValueOfUint64(uint64(c.number())))
		default:
			m.Set(f, protoreflect.ValueOfInt64(c.number()))
		}
	}
}

func (c *choices) request() *etcdserverpb.InternalRaftRequest {
	var kind protoreflect.Name
	switch c.pick(4) {
	case 0:
		return v2store.Wrap(&v2store.Request{
			Op: v2store.Operation(1 + c.pick(7)), Path: v2store.Clean(c.text()), Value: oneOf(c, "", "v"), PrevValue: oneOf(c, "", "v"),
			Dir: c.pick(3) == 1, Recursive: c.pick(3) == 1, Refresh: c.pick(5) == 1, Deadline: oneOf[int64](c, 0, 1, math.MaxInt64),
		})
	case 1:
		kind = oneOf[protoreflect.Name](c, "alarm", "auth_enable", "auth_disable", "authenticate", "auth_user_add", "auth_user_delete",
			"auth_user_change_password", "auth_user_grant_role", "auth_user_revoke_role", "auth_role_add", "auth_role_delete",
			"auth_role_grant_permission", "auth_role_revoke_permission")
	default:
		kind = oneOf[protoreflect.Name](c, "put", "put", "txn", "txn", "delete_range", "compaction", "lease_grant", "lease_revoke", "lease_checkpoint")
	}
	r := &etcdserverpb.InternalRaftRequest{Header: &etcdserverpb.RequestHeader{Username: "root", AuthRevision: math.MaxUint64}}
	m := r.ProtoReflect()
	c.fill(m.Mutable(m.Descriptor().Fields().ByName(kind)).Message(), 0)
	return r
}

// FuzzApplyFlushRestart feeds whatever Check admits to two members, one of which keeps
// restarting. Every entry must encode, apply and flush, and the two must never differ.
func FuzzApplyFlushRestart(f *testing.F) {
	for seed := range byte(40) {
		script := make([]byte, 4000)
		_, _ = rand.NewChaCha8([32]byte{seed}).Read(script) // never fails
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script []byte) {
		steady, restarted := newDurable(t), newDurable(t)
		for c := choices(script); len(c) > 0; {
			if r := c.request(); steady.Check(r) == nil {
				entry, err := proto.Marshal(r)
				require.NoError(t, err)
				if want, got := steady.play(entry), restarted.play(entry); got != want {
					t.Fatalf("%.300v: %.300s after a restart, %.300s without", r, got, want)
				}
			}
			if c.pick(32) == 31 || len(c) == 0 {
				restarted.restart()
				if want, got := steady.state(), restarted.state(); got != want {
					t.Fatalf("after a restart:\n%s\nwithout:\n%s", got, want)
				}
			}
		}
	})
}

// play applies an encoded entry and describes the result.
func (d *durable) play(entry []byte) string {
	r := &etcdserverpb.InternalRaftRequest{}
	require.NoError(d.t, proto.Unmarshal(entry, r))
	response, err := d.Apply(r, time.Time{})
	if _, forClient := status.FromError(err); !forClient {
		d.t.Fatalf("%.300v fails the member: %v", r, err)
	}
	if err != nil {
		return err.Error()
	}
	if answer, ok := response.(*v2store.Answer); ok && answer.Err != nil {
		return answer.Err.Error()
	}
	return fmt.Sprint(d.sum(response))
}
