package authority

import (
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestRenewedCredentials(t *testing.T) {
	t.Parallel()
	each(t, 1, map[string]func(*fixture){
		"keep their rights and lifetime, and one revocation ends all": func(f *fixture) {
			old := get(f.IssueDeployerWithExec(f.ctx, "ci", []string{"a", "b"}, time.Hour)).Cert
			f.now = f.now.Add(2 * time.Hour)
			before, after := pki.Certificates(old)[0], pki.Certificates(get(f.Renew(f.ctx, old)).Cert)[0]
			f.check(after.Subject.String() == before.Subject.String(), "%v became %v", before.Subject, after.Subject)
			f.check(after.NotAfter.Sub(before.NotAfter) == 2*time.Hour, "it expires at %v", after.NotAfter)
			f.now = f.now.Add(-time.Minute) // another replica's clock
			get(f.Renew(f.ctx, old))
			get(f.Revoke(f.ctx, before.Subject.SerialNumber))
			f.check(f.state().trust.Revoked[after.Subject.SerialNumber].Equal(after.NotAfter), "revoked: %v", f.state().trust.Revoked)
			f.fails(errOf(f.Renew(f.ctx, old)), "were revoked")
		},
		"stay revoked when a restore brings their record back": func(f *fixture) {
			old := get(f.Issue(f.ctx, "alice", layout.Reader, time.Hour)).Cert
			key := layout.Credentials + pki.Certificates(old)[0].Subject.SerialNumber
			record := get(f.Store.Get(f.ctx, key)).Kvs[0].Value
			get(f.Revoke(f.ctx, "alice"))
			get(f.Store.Put(f.ctx, key, string(record)))
			f.fails(errOf(f.Renew(f.ctx, old)), "were revoked")
		},
		"can be renewed again after a year": func(f *fixture) {
			old := get(f.Renew(f.ctx, get(f.Issue(f.ctx, "alice", layout.Reader, time.Hour)).Cert)).Cert
			f.now = f.now.AddDate(1, 0, 0)
			get(f.Issue(f.ctx, "bob", layout.Reader, time.Hour))
			f.must(errOf(f.Renew(f.ctx, old)))
		},
		"need a user's certificate": func(f *fixture) {
			get(f.Issue(f.ctx, "alice", layout.Operator, time.Hour))
			f.fails(errOf(f.Renew(f.ctx, "text")), "expected a certificate")
			f.fails(errOf(f.Renew(f.ctx, f.state().trust.CAs)), "are not this cluster's")
		},
	})
}
