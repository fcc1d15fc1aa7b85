// Package identity finds out who makes a request to the store, for all its APIs: by a token
// that the caller got for his password, by the password itself, or by his certificate. What
// he may then do is for package auth.
package identity

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/server"
)

// Config says how callers are known.
type Config struct {
	// Token is etcd's --auth-token: "simple", which is the default, or "jwt" with options.
	Token        string
	TTL          time.Duration // of simple tokens that are not used; 5 minutes when zero
	Cost         int           // of a password's hash, bcrypt's; its default when out of bounds
	Certificates bool          // whether the name in a client's certificate is a user
}

// An Authority knows callers and gives out tokens.
type Authority struct {
	server *server.Server
	config Config
	jwt    *signer  // nil for simple tokens
	right  sync.Map // user name -> sum of the last right password and its hash
	// working holds one for each password that is hashed. Whoever guesses does not get all
	// processors: the member needs some.
	working chan struct{}
}

// New returns the authority of a member.
func New(s *server.Server, config Config) (*Authority, error) {
	a := &Authority{server: s, config: config, working: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
	if config.Cost < bcrypt.MinCost || config.Cost > bcrypt.MaxCost {
		a.config.Cost = bcrypt.DefaultCost
	}
	kind, options, _ := strings.Cut(config.Token, ",")
	switch kind {
	case "", "simple":
		s.Auth().SetTTL(config.TTL)
	case "jwt":
		signer, err := newSigner(options)
		if err != nil {
			return nil, fmt.Errorf("cannot use the token %q: %w", config.Token, err)
		}
		a.jwt = signer
	default:
		return nil, fmt.Errorf("cannot use the token %q: it is neither simple nor jwt", config.Token)
	}
	return a, nil
}

// Caller returns who makes the gRPC call of ctx. While nobody is checked it does not look.
func (a *Authority) Caller(ctx context.Context) (auth.Caller, error) {
	users := a.server.Auth()
	view := users.View()
	if !view.Enabled {
		return auth.Caller{}, nil
	}
	if token, ok := tokenOf(ctx); ok {
		return a.owner(ctx, token)
	}
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			return a.certified(view, &info.State), nil
		}
	}
	return auth.Caller{}, nil
}

// HTTPCaller returns who makes an HTTP request: the user whose name and password it has, or
// whom the client's certificate names. One of etcd's v2 API may also be the user that is named
// like the authority that signed the certificate, and so stand for all its clients.
func (a *Authority) HTTPCaller(r *http.Request) (auth.Caller, error) {
	view := a.server.Auth().View()
	if !view.Enabled {
		return auth.Caller{}, nil
	}
	if name, password, ok := r.BasicAuth(); ok {
		return a.Password(name, password)
	}
	for _, name := range a.names(r.TLS) {
		if view.User(name) != nil {
			return auth.Caller{Name: name, Revision: view.Revision}, nil
		}
	}
	return auth.Caller{}, nil
}

func tokenOf(ctx context.Context) (string, bool) {
	for _, name := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
			return strings.TrimPrefix(values[0], "Bearer "), true
		}
	}
	return "", false
}

// certified returns the user whom a certificate names, if that counts.
func (a *Authority) certified(view *auth.View, state *tls.ConnectionState) auth.Caller {
	names := a.names(state)
	if len(names) == 0 || names[0] == "" {
		return auth.Caller{}
	}
	return auth.Caller{Name: names[0], Revision: view.Revision}
}

// names returns the common names in the client's certificate and in those that vouch for it,
// if they count.
func (a *Authority) names(state *tls.ConnectionState) (names []string) {
	if !a.config.Certificates || state == nil || len(state.VerifiedChains) == 0 {
		return nil
	}
	return lists.Map(state.VerifiedChains[0], func(c *x509.Certificate) string { return c.Subject.CommonName })
}

func (a *Authority) owner(ctx context.Context, token string) (auth.Caller, error) {
	if a.jwt != nil {
		caller, err := a.jwt.verify(token)
		if err != nil {
			return auth.Caller{}, rpctypes.ErrGRPCInvalidAuthToken
		}
		return caller, nil
	}
	name, ok := a.server.Auth().Owner(token, time.Now())
	if !ok {
		// Another member may have given it out a moment ago.
		if _, err := a.server.Read(ctx); err != nil {
			return auth.Caller{}, err
		}
		if name, ok = a.server.Auth().Owner(token, time.Now()); !ok {
			return auth.Caller{}, rpctypes.ErrGRPCInvalidAuthToken
		}
	}
	return auth.Caller{Name: name, Revision: a.server.Auth().View().Revision}, nil
}

// Login returns a token for a user with the right password.
func (a *Authority) Login(ctx context.Context, name, password string) (string, error) {
	if _, err := a.server.Read(ctx); err != nil {
		return "", err
	}
	for {
		caller, err := a.Password(name, password)
		if err != nil {
			return "", err
		}
		token, err := a.token(ctx, caller)
		if err != nil || a.server.Auth().View().Revision == caller.Revision {
			return token, err
		}
		// The password may have been changed meanwhile.
	}
}

func (a *Authority) token(ctx context.Context, caller auth.Caller) (string, error) {
	if a.jwt != nil {
		return a.jwt.sign(caller)
	}
	token := rand.Text()
	_, err := a.server.Do(ctx, &etcdserverpb.InternalRaftRequest{
		Authenticate: &etcdserverpb.InternalAuthenticateRequest{Name: caller.Name, SimpleToken: token},
	})
	return token, err
}

// Password returns the user of that name if the password is his. That takes long, so that
// guessing does, but not for the password that was right the last time.
func (a *Authority) Password(name, password string) (auth.Caller, error) {
	view := a.server.Auth().View()
	if !view.Enabled {
		return auth.Caller{}, rpctypes.ErrGRPCAuthNotEnabled
	}
	user := view.User(name)
	if user == nil {
		return auth.Caller{}, rpctypes.ErrGRPCAuthFailed
	}
	if user.Options.GetNoPassword() {
		return auth.Caller{}, auth.ErrNoPassword
	}
	sum := sha256.Sum256(append(slices.Clip(user.Password), password...))
	if last, ok := a.right.Load(name); !ok || last != sum {
		a.working <- struct{}{}
		err := bcrypt.CompareHashAndPassword(user.Password, []byte(password))
		<-a.working
		if err != nil {
			return auth.Caller{}, rpctypes.ErrGRPCAuthFailed
		}
		a.right.Store(name, sum)
	}
	return auth.Caller{Name: name, Revision: view.Revision}, nil
}

// Hash returns a password's hash as requests carry it.
func (a *Authority) Hash(password string) (string, error) {
	a.working <- struct{}{}
	defer func() { <-a.working }()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), a.config.Cost)
	if errors.Is(err, bcrypt.ErrPasswordTooLong) {
		return "", err // etcd's answer has this text
	}
	if err != nil {
		return "", fmt.Errorf("cannot hash a password: %w", err)
	}
	return base64.StdEncoding.EncodeToString(hash), nil
}
