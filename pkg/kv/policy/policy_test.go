package policy

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

func holder(name string, roles ...string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: roles, SerialNumber: name}, RawSubject: []byte(name + strings.Join(roles, ","))}
}

// allKeys returns every key of up to three of these bytes, sorted.
func allKeys() []string {
	keys := []string{""}
	for i := 0; len(keys[i]) < 3; i++ {
		for _, b := range []string{"\x00", "a", "b", "c", "\xff"} {
			keys = append(keys, keys[i]+b)
		}
	}
	slices.Sort(keys)
	return keys[1:]
}

// TestRangesAgreeWithRules compares the spans with a look at each key's rule.
func TestRangesAgreeWithRules(t *testing.T) {
	random, keys := rand.New(rand.NewPCG(1, 2)), allKeys()
	maybe := func() []string { return []string{"role"}[:random.IntN(2)] }
	for range 60 {
		p := &Policy{Admin: "admin", Rules: []Rule{{Read: []string{"role"}, Write: maybe()}}}
		for _, prefix := range []string{"a", "aa", "ab", "b", "b\xff", "\xff"} {
			if random.IntN(2) == 0 {
				p.Rules = append(p.Rules, Rule{Prefix: prefix, Read: maybe(), Write: maybe(), Own: maybe()})
			}
		}
		allowed := func(key string) (read, write bool) {
			for _, rule := range p.Rules { // longer prefixes come later
				if strings.HasPrefix(key, rule.Prefix) {
					read = len(rule.Read) > 0
					write = read && (len(rule.Write) > 0 || len(rule.Own) > 0 && key == rule.Prefix+"c")
				}
			}
			return read, write
		}
		r, err := p.Rights(holder("c", "role"))
		if err != nil {
			t.Fatal(err)
		}
		for i, key := range keys {
			read, write := allowed(key)
			if k := []byte(key); (r.Read(k, nil) == nil) != read || r.Hides(k, nil) == read || (r.Write(k, nil) == nil) != write {
				t.Fatalf("key %q, want read %v and write %v under %+v", key, read, write, p.Rules)
			}
			j, end := i+1+random.IntN(len(keys)-i), []byte{0}
			if j < len(keys) {
				end = []byte(keys[j])
			}
			for _, inside := range keys[i:j] {
				read, write := allowed(inside)
				if k := []byte(key); !read && !r.Hides(k, end) || read && r.Read(k, end) != nil || !write && r.Write(k, end) == nil {
					t.Fatalf("range %q to %q, with %q, under %+v", key, end, inside, p.Rules)
				}
			}
		}
	}
}

func rightsOf(t *testing.T, p *Policy, cert *x509.Certificate) *Rights {
	t.Helper()
	r, err := p.Rights(cert)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestOwnBelow(t *testing.T) {
	role := []string{"role"}
	p := &Policy{Admin: "admin", Rules: []Rule{
		{Read: append(role, "other")}, {Prefix: "/s/", Read: append(role, "other"), OwnBelow: role}, {Prefix: "/s/x/me/deep/", Read: role},
	}}
	me := rightsOf(t, p, holder("me", "role"))
	for key, want := range map[string]bool{
		"/s/web/me/1": true, "/s/web/me/a/b": true, "/s/me/me/": true,
		"/s/web/you/1": false, "/s/web/me2/1": false, "/s/web/me": false, "/s/me/1": false, "/s/web/you/me/1": false, "/t/web/me/1": false,
		"/s/x/me/deep/1": false, "/s/x/me/deep": false, "v2dir:/s/web/me/": false,
	} {
		if err := me.Write([]byte(key), nil); (err == nil) != want {
			t.Errorf("%s: %v", key, err)
		}
	}
	if me.Write([]byte("/s/web/me/"), []byte("/s/x")) == nil || me.Write([]byte("/s/web/me/"), []byte{0}) == nil {
		t.Error("a range that begins at an own key is writable")
	}
	if rightsOf(t, p, holder("me", "other")).Write([]byte("/s/web/me/1"), nil) == nil {
		t.Error("the name counts without the role")
	}
	if err := me.Lease(me.NewLease(), func(int64) []string { return []string{"/s/web/me/1"} }); err != nil {
		t.Errorf("a lease with an own key: %v", err)
	}
}

func TestTrustedLeasesBelongToOneClient(t *testing.T) {
	roles := []string{"node", "app"}
	p := &Policy{Admin: "admin", Trusted: roles[:1], Rules: []Rule{{Read: roles, Write: roles}}}
	admin, app := rightsOf(t, p, holder("root", "admin")), rightsOf(t, p, holder("a", "app"))
	clients := []*Rights{admin, app, rightsOf(t, p, holder("a", "node")), rightsOf(t, p, holder("b", "node"))}
	for _, owner := range clients {
		id := owner.NewLease()
		for _, user := range clients {
			want := user == owner || user == admin || owner == app
			revoke, attach := user.Lease(id, func(int64) []string { return nil }), user.put(&etcdserverpb.PutRequest{Key: []byte("k"), Lease: id})
			if (revoke == nil) != want || (attach == nil) != want {
				t.Errorf("%s with a lease of %s: %v, %v", user.who, owner.who, revoke, attach)
			}
		}
	}
}

func TestWhoIsRefusedAltogether(t *testing.T) {
	p, err := Parse([]byte(`{"format":1,"admin":"root","rules":[{"prefix":"","read":["user"]}],"revoked":["zed","eve"]}`))
	if err != nil {
		t.Fatal(err)
	}
	for cert, want := range map[*x509.Certificate]string{
		holder("bob", "user"): "", holder("eve", "root"): "eve was revoked", holder("bob", "other"): "may not use the store", nil: "without a certificate",
	} {
		if _, err := p.Rights(cert); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPrefixWithTheHighestByteEnds(t *testing.T) {
	p := &Policy{Admin: "admin", Rules: []Rule{{Prefix: "b\xff", Read: []string{"role"}}}}
	rights := rightsOf(t, p, holder("me", "role"))
	if rights.Hides([]byte("b\xff\xff"), nil) || !rights.Hides([]byte("c"), nil) {
		t.Errorf("hides %q", rights.unreadable)
	}
}

func TestInvalidPolicies(t *testing.T) {
	for _, text := range []string{`{"format":2,"admin":"a"}`, `{"format":1}`, `{"format":1,"admin":"a","revokes":["eve"]}`} {
		if _, err := Parse([]byte(text)); err == nil {
			t.Errorf("accepted %s", text)
		}
	}
}

func TestDirectoriesOfWritableKeysAreWritable(t *testing.T) {
	role := []string{"role"}
	p := &Policy{Admin: "admin", Rules: []Rule{
		{Read: role, Write: role}, {Prefix: "/open/", Read: role, Write: role}, {Prefix: "/fixed/below/", Read: role},
	}}
	rights := rightsOf(t, p, holder("me", "role"))
	for key, want := range map[string]bool{
		"/open": true, "v2dir:/open/": true, "/fix": true,
		"/fixed": false, "v2dir:/fixed/": false, "v2dir:/fixed/below/x/": false, "kvquota:/open/": false,
	} {
		if err := rights.Write([]byte(key), nil); (err == nil) != want {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{`{"format":1,"admin":"a","anonymous":"b","rules":[{"prefix":"/x/","read":["b"]}]}`, `{"format":2}`, `{"format":1,"admin":"a","typo":1}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := Parse([]byte(text))
		if err != nil {
			return
		}
		if r, err := p.Rights(holder("x", p.Admin)); !p.Revokes(holder("x")) && (err != nil || r.Write([]byte{0}, []byte{0}) != nil) {
			t.Errorf("the admin is limited: %v", err)
		}
		_, _ = p.Rights(nil) // either result is right, a panic is not
	})
}
