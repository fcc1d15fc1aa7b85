package ingress

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	groupkeys "github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file protects the sites that have a password. Such a site is locked: it gets its password or a 503, never neither.
//
// Caddy's config may be older than the routes. So a config that asks for the password looks
// the containers up under lockedLabel, and the resolver offers none to any other config.

// lockedLabel comes before a site's name in a request to the resolver. No name has an underscore.
const lockedLabel = "_locked."

// lockOf returns the locked route of a group that covers one of its routes. That may be of another revision, because
// during a rollout or a revert, a name leads to the containers of both.
func lockOf(revisions []revision, group string, route project.Route) (lock project.Route, isLocked bool) {
	if route.IsLocked() {
		return route, true
	}
	for _, r := range revisions {
		for _, other := range r.Routes {
			if r.group == group && other.IsLocked() && (other.Host == route.Host || other.Service == route.Service) {
				return other, true
			}
		}
	}
	return lock, false
}

// isLocked reports whether a name belongs to a locked site.
func (v *view) isLocked(host string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	revisions := v.revisions()
	for _, r := range revisions {
		for _, route := range r.Routes {
			if route.Host != host {
				continue
			}
			if _, isLocked := lockOf(revisions, r.group, route); isLocked {
				return true
			}
		}
	}
	return false
}

// findHashes gives each locked site the hash of its password, or the reason why it is closed. A hash stays the same while
// its password does, so that Caddy is not reloaded.
func (p *proxy) findHashes(ctx context.Context, sites []site) {
	ctx, cancel := context.WithTimeout(ctx, retryInterval)
	defer cancel()
	stored, ofSecrets := map[string]string{}, map[string]string{}
	for i := range sites {
		s := &sites[i]
		switch login := s.settings.Login; {
		case !s.asksForPassword(), s.closed != nil:
		case login.Secret != "":
			s.hash, s.closed = p.hashSecret(login.Secret, ofSecrets)
		case login.ID != "":
			s.hash, s.closed = p.storedHash(ctx, groupkeys.Password(s.group, login.ID), stored)
		default:
			remedy := finding.Advise("deploy it with its password again; a later %s can remove that", finding.Appctl("deploy", s.group))
			s.closed = finding.Finding{Cause: "it is not served, because its stored revision has lost its password", Remedy: remedy}
		}
	}
	p.secretHashes = ofSecrets
	p.cluster.mu.Lock()
	defer p.cluster.mu.Unlock()
	p.cluster.hashes = stored
	p.cluster.isUnsaved.Store(true)
}

// hashSecret adds its result to found, under the password.
func (p *proxy) hashSecret(name string, found map[string]string) (string, error) {
	value, err := p.readSecret(name)
	if err != nil {
		return "", err
	}
	password, err := project.PasswordInSecret(value)
	if err != nil {
		return "", finding.Finding{Cause: "cannot use its secret: " + err.Error(), Remedy: replaceSecret(name)}
	}
	found[password] = cmp.Or(found[password], p.secretHashes[password])
	if found[password] == "" {
		hash, _ := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost) // it is short enough
		found[password] = string(hash)
	}
	return found[password], nil
}

func (p *proxy) readSecret(name string) ([]byte, error) {
	if err := secret.CheckName(name); err != nil {
		return nil, err
	}
	value, err := os.ReadFile(p.Root.Path(local.SecretsDir + "/" + name))
	if err != nil {
		return nil, finding.Finding{Cause: "the node does not have the secret " + name, Remedy: finding.See(finding.Nodectl("secret", "list"))}
	}
	return value, nil
}

// storedHash adds its result to found, under the key.
func (p *proxy) storedHash(ctx context.Context, key keyspace.Key[string], found map[string]string) (string, error) {
	hash := p.cluster.hashes[string(key)] // only this goroutine writes them
	if hash == "" {
		hash, _ = key.FetchValue(ctx, p.Store, keyspace.Stale()) // the empty hash is refused below
	}
	if !isHash(hash) {
		return "", errors.New("it is not served, because the proxy cannot read the hash of its password from the store")
	}
	found[string(key)] = hash
	return hash, nil
}

// isHash refuses a placeholder, and a cost that would take the CPU time of all sites. A deployer can store any text.
func isHash(text string) bool {
	const digits, length = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz", 53
	rest, hasCost := strings.CutPrefix(text, fmt.Sprintf("$2a$%d$", bcrypt.DefaultCost))
	return hasCost && len(rest) == length && strings.Trim(rest, digits) == ""
}

// pass returns the Authorization with which the Visitor gets behind the password of a name. Caddy logs no such header.
func (a account) pass(host string) string {
	sum := hmac.New(sha256.New, []byte(a.AccountKey))
	sum.Write([]byte(host))
	return fmt.Sprintf("Bearer %x", sum.Sum(nil))
}

// authenticate returns the handler that comes first for a locked site. The service does not get the password.
func authenticate(s site) object {
	isVisitor := object{"remote_ip": object{"ranges": []string{"127.0.0.1"}}, "header": http.Header{"Authorization": {s.pass}}}
	basic := object{"accounts": []object{{"username": s.settings.Login.User, "password": s.hash}}, "hash": object{"algorithm": "bcrypt"}, "hash_cache": object{}}
	return object{"handler": "subroute", "routes": []object{
		{"match": []object{{"not": []object{isVisitor}}}, "handle": []object{{"handler": "authentication", "providers": object{"http_basic": basic}}}},
		{"handle": []object{{"handler": "headers", "request": object{"delete": []string{"Authorization"}}}}},
	}}
}
