package auth

import (
	"bytes"
	"maps"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Tokens knows the simple tokens that users got for their passwords. Every member learns of
// them from the log, and each counts the time since it last saw one used. They are not kept
// on the disk.
type Tokens struct {
	mu      sync.Mutex
	ttl     time.Duration // 5 minutes when zero
	byToken map[string]*token
	swept   time.Time
}

type token struct {
	user   string
	expiry time.Time
}

// SetTTL says how long a token lives without being used. Call it before the first one.
func (t *Tokens) SetTTL(ttl time.Duration) { t.ttl = ttl }

func (t *Tokens) expiry(now time.Time) time.Time {
	if t.ttl <= 0 {
		return now.Add(5 * time.Minute)
	}
	return now.Add(t.ttl)
}

// Owner returns the user who has a token, and gives the token its full time again.
func (t *Tokens) Owner(name string, now time.Time) (user string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	found := t.byToken[name]
	if found == nil || found.expiry.Before(now) {
		return "", false
	}
	found.expiry = t.expiry(now)
	return found.user, true
}

// login notes the token of a user whose password was found to be right.
func (s *Store) login(r *etcdserverpb.InternalAuthenticateRequest, now time.Time) error {
	v := s.View()
	if !v.Enabled {
		return rpctypes.ErrGRPCAuthNotEnabled
	}
	if user := v.User(r.Name); user == nil || user.Options.GetNoPassword() {
		return rpctypes.ErrGRPCAuthFailed
	}
	t := s.Tokens
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byToken == nil {
		t.byToken = map[string]*token{}
	}
	if now.Sub(t.swept) > time.Minute {
		t.swept = now
		maps.DeleteFunc(t.byToken, func(_ string, old *token) bool { return old.expiry.Before(now) })
	}
	t.byToken[r.SimpleToken] = &token{r.Name, t.expiry(now)}
	return nil
}

// endOldTokens ends the tokens of users that are no more, or have had another password, and
// all when nobody is checked.
func (s *Store) endOldTokens(old *View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	view := s.View()
	maps.DeleteFunc(s.byToken, func(_ string, t *token) bool {
		user := view.User(t.user)
		return !view.Enabled || user == nil || !bytes.Equal(user.Password, old.User(t.user).GetPassword())
	})
}
