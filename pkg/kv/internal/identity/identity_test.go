package identity

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/metadata"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// start returns a member whose checks are on, with the user root, whose password is pw.
func start(t *testing.T, config Config) (*server.Server, *Authority) {
	log := logrus.New()
	log.SetOutput(io.Discard)
	s, err := server.Start(server.Config{Dir: t.TempDir(), Log: logrus.NewEntry(log)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	config.Cost = bcrypt.MinCost
	a, err := New(s, config)
	if err != nil {
		t.Fatal(err)
	}
	do(t, s, &etcdserverpb.InternalRaftRequest{AuthUserAdd: &etcdserverpb.AuthUserAddRequest{Name: auth.Root, HashedPassword: hash(t, a, "pw")}})
	do(t, s, &etcdserverpb.InternalRaftRequest{AuthUserGrantRole: &etcdserverpb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}})
	do(t, s, &etcdserverpb.InternalRaftRequest{AuthEnable: &etcdserverpb.AuthEnableRequest{}})
	return s, a
}

func do(t *testing.T, s *server.Server, r *etcdserverpb.InternalRaftRequest) {
	t.Helper()
	r.Header = &etcdserverpb.RequestHeader{Username: auth.Root}
	if _, err := s.Do(t.Context(), r); err != nil {
		t.Fatal(err)
	}
}

func hash(t *testing.T, a *Authority, password string) string {
	t.Helper()
	hash, err := a.Hash(password)
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

func with(t *testing.T, name, value string) context.Context {
	return metadata.NewIncomingContext(t.Context(), metadata.Pairs(name, value))
}

func TestLogin(t *testing.T) {
	for _, kind := range []string{"simple", "jwt,sign-method=HS256,priv-key=testdata/secret"} {
		s, a := start(t, Config{Token: kind})
		token, err := a.Login(t.Context(), auth.Root, "pw")
		if err != nil {
			t.Fatal(err)
		}
		for _, ctx := range []context.Context{with(t, "token", token), with(t, "authorization", "Bearer "+token), with(t, "authorization", token)} {
			if caller, err := a.Caller(ctx); err != nil || caller != (auth.Caller{Name: auth.Root, Revision: 3}) {
				t.Errorf("%s: %v, %v", kind, caller, err)
			}
		}
		if caller, err := a.Caller(t.Context()); err != nil || caller != (auth.Caller{}) {
			t.Errorf("%s: nobody is %v, %v", kind, caller, err)
		}
		if _, err := a.Caller(with(t, "token", "other")); !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			t.Errorf("%s: another token: %v", kind, err)
		}
		for name, password := range map[string]string{auth.Root: "wrong", "nobody": "pw", "": ""} {
			if _, err := a.Login(t.Context(), name, password); !errors.Is(err, rpctypes.ErrGRPCAuthFailed) {
				t.Errorf("%s: %q with password %q: %v", kind, name, password, err)
			}
		}
		do(t, s, &etcdserverpb.InternalRaftRequest{AuthDisable: &etcdserverpb.AuthDisableRequest{}})
		if _, err := a.Login(t.Context(), auth.Root, "pw"); !errors.Is(err, rpctypes.ErrGRPCAuthNotEnabled) {
			t.Errorf("%s: without checks: %v", kind, err)
		}
		if caller, err := a.Caller(with(t, "token", "other")); err != nil {
			t.Errorf("%s: without checks a token is %v, %v", kind, caller, err)
		}
	}
}

func TestUnknownToken(t *testing.T) {
	for kind, want := range map[string]string{
		"magic": `cannot use the token "magic": it is neither simple nor jwt`,
		"jwt":   `cannot use the token "jwt": "" is not of the form option=value`,
		"jwt,sign-method=none,priv-key=testdata/secret": `cannot use the token "jwt,sign-method=none,priv-key=testdata/secret": sign-method "none" is unknown; use for example RS256, ES256, EdDSA or HS256`,
		"jwt,sign-method=HS256":                         `cannot use the token "jwt,sign-method=HS256": priv-key has no key`,
		"jwt,sign-method=RS256":                         `cannot use the token "jwt,sign-method=RS256": neither priv-key nor pub-key is given`,
		"jwt,sign-method=RS256,pub-key=none":            `cannot use the token "jwt,sign-method=RS256,pub-key=none": open none: no such file or directory`,
		"jwt,sign-method=RS256,ttl=x":                   `cannot use the token "jwt,sign-method=RS256,ttl=x": ttl: time: invalid duration "x"`,
	} {
		if _, err := New(nil, Config{Token: kind}); err == nil || err.Error() != want {
			t.Errorf("%s\ngave %v\nwant %s", kind, err, want)
		}
	}
}

func TestWhichClaimsATokenNeeds(t *testing.T) {
	s, err := newSigner("sign-method=HS256,priv-key=testdata/secret")
	require.NoError(t, err)
	for _, c := range []struct {
		claims
		valid bool
	}{
		{claims{Username: "a", Revision: new(0.0)}, true},
		{claims{Username: "a", Revision: new(-1.0)}, false},
		{claims{Username: "a"}, false},
		{claims{Revision: new(1.0)}, false},
	} {
		token, err := jwt.NewWithClaims(s.method, c.claims).SignedString(s.key)
		require.NoError(t, err)
		_, err = s.verify(token)
		require.Equal(t, c.valid, err == nil, "%+v", c)
	}
}
