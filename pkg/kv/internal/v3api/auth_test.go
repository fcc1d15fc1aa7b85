package v3api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/kv/internal/identity"
)

// calls is what a user may try. The answer is printed, or the error.
var calls = map[string]func(ctx context.Context, c *clientv3.Client, a []string) (any, error){
	"enable": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.AuthEnable(ctx))
	},
	"disable": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.AuthDisable(ctx))
	},
	"status": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, err := c.AuthStatus(ctx)
		if err != nil {
			return nil, err
		}
		return []any{r.Enabled, r.AuthRevision}, nil
	},
	"login": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Authenticate(ctx, a[0], a[1]))
	},
	"user": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		if len(a) == 1 {
			return quiet(c.UserAddWithOptions(ctx, a[0], "", &clientv3.UserAddOptions{NoPassword: true}))
		}
		return quiet(c.UserAdd(ctx, a[0], a[1]))
	},
	"password": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.UserChangePassword(ctx, a[0], a[1]))
	},
	"user-get": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, err := c.UserGet(ctx, a[0])
		if err != nil {
			return nil, err
		}
		return r.Roles, nil
	},
	"users": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, err := c.UserList(ctx)
		if err != nil {
			return nil, err
		}
		return r.Users, nil
	},
	"delete-user": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.UserDelete(ctx, a[0]))
	},
	"join": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.UserGrantRole(ctx, a[0], a[1]))
	},
	"leave": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.UserRevokeRole(ctx, a[0], a[1]))
	},
	"role": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.RoleAdd(ctx, a[0]))
	},
	"role-get": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, err := c.RoleGet(ctx, a[0])
		if err != nil {
			return nil, err
		}
		var out []string
		for _, p := range r.Perm {
			out = append(out, fmt.Sprintf("%s %q %q", p.PermType, p.Key, p.RangeEnd))
		}
		return out, nil
	},
	"roles": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, err := c.RoleList(ctx)
		if err != nil {
			return nil, err
		}
		return r.Roles, nil
	},
	"delete-role": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.RoleDelete(ctx, a[0]))
	},
	"grant": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		kind := clientv3.PermissionType(authpb.Permission_Type_value[strings.ToUpper(a[1])])
		return quiet(c.RoleGrantPermission(ctx, a[0], a[2], strings.Join(a[3:], ""), kind))
	},
	"revoke": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.RoleRevokePermission(ctx, a[0], a[1], strings.Join(a[2:], "")))
	},
	"put": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Put(ctx, a[0], a[1]))
	},
	"put-prev": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Put(ctx, a[0], a[1], clientv3.WithPrevKV()))
	},
	"put-lease": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Put(ctx, a[0], a[1], clientv3.WithLease(7)))
	},
	"get": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, err := c.Get(ctx, a[0], clientv3.WithRange(strings.Join(a[1:], "")))
		if err != nil {
			return nil, err
		}
		return r.Count, nil
	},
	"get-local": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Get(ctx, a[0], clientv3.WithSerializable()))
	},
	"del": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Delete(ctx, a[0]))
	},
	"del-prev": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Delete(ctx, a[0], clientv3.WithPrevKV()))
	},
	"txn": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Txn(ctx).If(clientv3.Compare(clientv3.Version(a[0]), ">", 0)).Then(clientv3.OpGet(a[1])).Else(clientv3.OpGet(a[2])).Commit())
	},
	"txn-put": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Txn(ctx).Then(clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(a[0], "")}, nil)).Commit())
	},
	"watch": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, ok := <-c.Watch(ctx, a[0], clientv3.WithCreatedNotify())
		return ok, r.Err()
	},
	"lease": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		leases := etcdserverpb.NewLeaseClient(c.ActiveConnection())
		return quiet(leases.LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{ID: 7, TTL: 1000}))
	},
	"lease-revoke": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) { return quiet(c.Revoke(ctx, 7)) },
	"lease-ttl": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.TimeToLive(ctx, 7))
	},
	"lease-keys": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.TimeToLive(ctx, 7, clientv3.WithAttachedKeys()))
	},
	"leases": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) { return quiet(c.Leases(ctx)) },
	"lease-renew": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.KeepAliveOnce(ctx, 7))
	},
	"compact": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Compact(ctx, 2))
	},
	"defragment": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Defragment(ctx, c.Endpoints()[0]))
	},
	"member-status": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.Status(ctx, c.Endpoints()[0]))
	},
	"hash": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.HashKV(ctx, c.Endpoints()[0], 0))
	},
	"alarms": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) { return quiet(c.AlarmList(ctx)) },
	"disarm": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.AlarmDisarm(ctx, &clientv3.AlarmMember{}))
	},
	"members": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.MemberList(ctx))
	},
	"member-remove": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.MemberRemove(ctx, 1))
	},
	"move-leader": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		return quiet(c.MoveLeader(ctx, 1))
	},
	"snapshot": func(ctx context.Context, c *clientv3.Client, a []string) (any, error) {
		r, err := c.Snapshot(ctx)
		if err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		return nil, err
	},
}

// quiet keeps only the error.
func quiet[T any](_ T, err error) (any, error) { return nil, err }

// TestAuth plays testdata/auth: `as NAME password=PW` makes calls as a user, `as nobody`
// without a name. What is expected there is what etcd 3.7 answers.
func TestAuth(t *testing.T) {
	s, client := start(t, Config{})
	callers, err := identity.New(s, identity.Config{Cost: bcrypt.MinCost})
	if err != nil {
		t.Fatal(err)
	}
	client = connect(t, New(s, Config{Callers: callers}))
	playAuth(t, client.Endpoints(), "testdata/auth")
}

// TestUsersChange writes while users come and go, which makes what is known of callers old.
func TestUsersChange(t *testing.T) {
	s, client := start(t, Config{})
	callers, err := identity.New(s, identity.Config{Cost: bcrypt.MinCost})
	if err != nil {
		t.Fatal(err)
	}
	endpoints := connect(t, New(s, Config{Callers: callers})).Endpoints()
	_, err1 := client.UserAdd(t.Context(), "root", "pw")
	_, err2 := client.UserGrantRole(t.Context(), "root", "root")
	_, err3 := client.AuthEnable(t.Context())
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	root, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Username: "root", Password: "pw"})
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	var clients sync.WaitGroup
	clients.Go(func() {
		for i := range 50 {
			name := fmt.Sprint("user", i)
			_, err1 := root.UserAdd(t.Context(), name, "pw")
			_, err2 := root.UserDelete(t.Context(), name)
			if err := errors.Join(err1, err2); err != nil {
				t.Error(err)
			}
		}
	})
	clients.Go(func() {
		for range 200 {
			if _, err := root.Put(t.Context(), "key", ""); err != nil {
				t.Error(err)
			}
		}
	})
	clients.Wait()
}

func playAuth(t *testing.T, endpoints []string, path string) {
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		config := clientv3.Config{Endpoints: endpoints}
		if d.HasArg("password") {
			config.Username = d.CmdArgs[0].Key
			d.ScanArgs(t, "password", &config.Password)
		}
		client, err := clientv3.New(config)
		if err != nil {
			return fmt.Sprintln(err)
		}
		defer client.Close()
		var out strings.Builder
		for line := range strings.Lines(d.Input) {
			words := strings.Fields(line)
			answer, err := calls[words[0]](ctx, client, words[1:])
			if errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("%s: %v", line, err)
			}
			if err != nil {
				answer = err
			}
			if answer != nil {
				fmt.Fprintf(&out, "%s: %v\n", strings.TrimSpace(line), answer)
			}
		}
		return out.String()
	})
}
