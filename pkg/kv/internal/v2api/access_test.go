package v2api

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/internal/identity"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

// TestUsers has alice, who may write to /a and what is below, and read /r alone.
func TestUsers(t *testing.T) {
	s, front := start(t)
	callers, err := identity.New(s, identity.Config{Cost: bcrypt.MinCost})
	if err != nil {
		t.Fatal(err)
	}
	hash, err := callers.Hash("pw")
	if err != nil {
		t.Fatal(err)
	}
	grant := func(kind authpb.Permission_Type, key, end string) *etcdserverpb.InternalRaftRequest {
		return &etcdserverpb.InternalRaftRequest{AuthRoleGrantPermission: &etcdserverpb.AuthRoleGrantPermissionRequest{
			Name: "r", Perm: &authpb.Permission{PermType: kind, Key: []byte(key), RangeEnd: []byte(end)},
		}}
	}
	for _, r := range []*etcdserverpb.InternalRaftRequest{
		{Put: &etcdserverpb.PutRequest{Key: []byte("/r/below")}},
		{Put: &etcdserverpb.PutRequest{Key: []byte("/r2")}},
		{AuthUserAdd: &etcdserverpb.AuthUserAddRequest{Name: auth.Root, HashedPassword: hash}},
		{AuthUserAdd: &etcdserverpb.AuthUserAddRequest{Name: "alice", HashedPassword: hash}},
		{AuthUserGrantRole: &etcdserverpb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}},
		{AuthRoleAdd: &etcdserverpb.AuthRoleAddRequest{Name: "r"}},
		grant(authpb.Permission_READWRITE, "/a", ""), grant(authpb.Permission_READWRITE, "/a/", "/a0"),
		grant(authpb.Permission_READ, "/r", ""), grant(authpb.Permission_READ, "/r2", ""), grant(authpb.Permission_WRITE, "/f", ""),
		{AuthUserGrantRole: &etcdserverpb.AuthUserGrantRoleRequest{User: "alice", Role: "r"}},
		{AuthEnable: &etcdserverpb.AuthEnableRequest{}},
	} {
		if _, err := s.Do(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		user, request string
		code          int
	}{
		{"", "PUT /v2/keys/a/b", 401},
		{"", "GET /v2/keys/a", 401},
		{"", "GET /v2/keys/none", 401},
		{"", "GET /v2/keys/a?wait=true", 401},
		{"", "POST /v2/members", 401},
		{"", "GET /v2/members", 200},
		{"nobody", "GET /v2/keys/a", 401},
		{"alice", "PUT /v2/keys/a/b", 201},
		{"alice", "POST /v2/keys/a", 201},
		{"alice", "GET /v2/keys/a?recursive=true", 200},
		{"alice", "DELETE /v2/keys/a?recursive=true", 200},
		{"alice", "GET /v2/keys/r", 401}, // it is a directory
		{"alice", "GET /v2/keys/r2", 200},
		{"alice", "GET /v2/keys/", 401},
		{"alice", "PUT /v2/keys/r2", 401},
		{"alice", "PUT /v2/keys/f", 201},
		{"alice", "GET /v2/keys/f", 401},
		{"alice", "DELETE /v2/keys/f?recursive=true", 401},
		{"alice", "POST /v2/keys/f", 401},
		{"alice", "DELETE /v2/members/1", 401},
		{"root", "GET /v2/keys/?recursive=true", 200},
		{"root", "DELETE /v2/members/1", 404},
	} {
		method, path, _ := strings.Cut(test.request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, front.URL+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if test.user != "" {
			r.SetBasicAuth(test.user, "pw")
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != test.code || test.code == 401 && !strings.Contains(string(body), "Insufficient credentials") {
			t.Errorf("%s: %s: %d %s %v, want %d", test.user, test.request, resp.StatusCode, body, err, test.code)
		}
	}
}

func TestThePolicyHidesANodeButNotTheRoot(t *testing.T) {
	s, _ := start(t)
	callers, err := identity.New(s, identity.Config{})
	require.NoError(t, err)
	a := &api{server: s, config: Config{Callers: callers}}
	p, err := policy.Parse([]byte(`{"format":1,"admin":"admin","anonymous":"guest","rules":[{"prefix":"/public","read":["guest"]}]}`))
	require.NoError(t, err)
	rights, err := p.Rights(nil)
	require.NoError(t, err)
	request := httptest.NewRequestWithContext(policy.With(t.Context(), rights), http.MethodGet, "/", nil)
	require.NoError(t, a.mayRead(request, "", true))
	require.NoError(t, a.mayRead(request, "/public", false))
	require.ErrorContains(t, a.mayRead(request, "/pay", false), "permission denied")
}
