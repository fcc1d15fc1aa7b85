package escrow

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

type fixture struct {
	t      *testing.T
	policy tpm.Policy // at the deposit
	update tpm.Policy // after a firmware update
	now    time.Time
}

func newFixture(t *testing.T) fixture {
	h := tpmtest.New(t)
	b := h.Boot(tpmtest.Start{SecureBoot: true, Signer: tpmtest.NewSigner(t)})
	policy, err := h.TPM.Policy(b)
	if err != nil {
		t.Fatal(err)
	}
	update := policy
	update.SecureBoot = bytes.Repeat([]byte{7}, 32)
	return fixture{t, policy, update, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
}

// locked returns a member that has appealed with a state.
func (f fixture) locked(state tpm.Policy) *account {
	f.t.Helper()
	a := &account{node: registry.Node{Name: "n", ID: "id", MachineID: "m", Joined: f.now}}
	if err := a.deposit("id", sealed.Deposit{Key: []byte("key"), Ticket: "ticket", Policy: f.policy}); err != nil {
		f.t.Fatal(err)
	}
	if _, err := a.appeal("ticket", state, f.now); !errors.Is(err, errWaiting) {
		f.t.Fatalf("without an approval: %v", err)
	}
	return a
}

func TestWhatAnApprovalGrants(t *testing.T) {
	f := newFixture(t)
	for name, spoil := range map[string]func(a *account, r *appeal, now *time.Time){
		"":                 func(*account, *appeal, *time.Time) {},
		"wrong ticket":     func(_ *account, r *appeal, _ *time.Time) { r.Ticket = "" },
		"another state":    func(_ *account, r *appeal, _ *time.Time) { r.State.Arguments = nil },
		"too late":         func(_ *account, _ *appeal, now *time.Time) { *now = now.Add(approvalTime) },
		"removed":          func(a *account, _ *appeal, _ *time.Time) { a.node = registry.Node{} },
		"being removed":    func(a *account, _ *appeal, _ *time.Time) { a.node.Leaving = true },
		"revoked":          func(a *account, _ *appeal, _ *time.Time) { a.trust.Revoked = map[string]time.Time{"id": {}} },
		"a later namesake": func(a *account, _ *appeal, now *time.Time) { a.node.Joined = *now },
		"another host":     func(a *account, _ *appeal, _ *time.Time) { a.node.MachineID = "other" },
		"used already":     func(a *account, r *appeal, now *time.Time) { _, _ = a.appeal(r.Ticket, r.State, *now) },
		"replaced appeal":  func(a *account, r *appeal, now *time.Time) { _, _ = a.appeal(r.Ticket, f.policy, *now) },
		"running again":    func(a *account, _ *appeal, _ *time.Time) { _ = a.deposit("id", a.record.Deposit) },
	} {
		a, request, now := f.locked(f.update), appeal{"n", "ticket", f.update}, f.now.Add(time.Minute)
		if err := a.approve("n", "", now); err != nil {
			t.Fatal(err)
		}
		spoil(a, &request, &now)
		granted, err := a.appeal(request.Ticket, request.State, now)
		if (err == nil) != (name == "") || (granted.Duplicate != nil) != (name == "") {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestMoreThanAFirmwareUpdateNeedsTheFingerprint(t *testing.T) {
	f, other := newFixture(t), newFixture(t)
	for want, change := range map[string]func(*tpm.Policy){
		"another one":        func(p *tpm.Policy) { p.TPM = other.policy.TPM },
		"turned off":         func(p *tpm.Policy) { p.Arguments = nil },
		"PCR 12":             func(p *tpm.Policy) { p.Arguments = p.SecureBoot },
		"not signed":         func(p *tpm.Policy) { p.Key = nil },
		"another policy key": func(p *tpm.Policy) { p.Key = other.policy.Key },
	} {
		state := f.update
		change(&state)
		a := f.locked(state)
		if err := a.approve("n", "", f.now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
		if a.approve("n", f.update.Fingerprint(), f.now) == nil || a.status(f.now).Phase != Locked {
			t.Errorf("%s: approved by another state's fingerprint", want)
		}
		if err := a.approve("n", state.Fingerprint(), f.now); err != nil || a.status(f.now).Phase != Approved {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestOnlyTheMemberDeposits(t *testing.T) {
	f := newFixture(t)
	a := f.locked(f.update)
	if a.deposit("an earlier node's", a.record.Deposit) == nil || a.deposit("id", sealed.Deposit{Ticket: "a"}) == nil {
		t.Error("took a deposit from a stranger, or one without a key")
	}
}

func TestWhichDepositsAreValid(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		sealed.Deposit
		leaving, taken bool
	}{
		"complete":              {sealed.Deposit{Key: []byte("new"), Ticket: "new", Policy: f.policy}, false, true},
		"of a node that leaves": {sealed.Deposit{Key: []byte("new"), Ticket: "new", Policy: f.policy}, true, false},
		"without a ticket":      {sealed.Deposit{Key: []byte("new"), Policy: f.policy}, false, false},
		"without a policy":      {sealed.Deposit{Key: []byte("new"), Ticket: "new"}, false, false},
	} {
		a := f.locked(f.update)
		a.node.Leaving = c.leaving
		err := a.deposit("id", c.Deposit)
		if stored := string(a.record.Key) == "new"; (err == nil) != c.taken || stored != c.taken {
			t.Errorf("%s: stored %t, %v", name, stored, err)
		}
	}
}

func TestWhichNodesCanBeApproved(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		change  func(*account)
		refusal string
	}{
		"locked":              {func(*account) {}, ""},
		"without Secure Boot": {func(a *account) { a.record.Policy.Arguments, a.record.Policy.Key = nil, nil }, ""},
		"removed":             {func(a *account) { a.node = registry.Node{} }, "not a member"},
		"being removed":       {func(a *account) { a.node.Leaving = true }, "not a member"},
		"a later namesake":    {func(a *account) { a.node.Joined = f.now.Add(time.Hour) }, "has not deposited"},
		"without a key":       {func(a *account) { a.record.Key = nil }, "has not deposited"},
		"running":             {func(a *account) { a.record.Appeal = nil }, "has not asked"},
	} {
		a := f.locked(f.update)
		c.change(a)
		err := a.approve("n", "", f.now)
		approved := !a.record.ApprovedUntil.IsZero()
		if approved != (c.refusal == "") || approved != (err == nil) || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: approved %t, %v", name, approved, err)
		}
	}
}

func TestWhichAppealsEndAnApproval(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		ticket string
		state  tpm.Policy
		after  time.Duration
		ends   bool
	}{
		"another state":          {"ticket", f.policy, appealPause, true},
		"another state, at once": {"ticket", f.policy, appealPause - 1, false},
		"an invalid state":       {"ticket", tpm.Policy{}, appealPause, false},
		"without the ticket":     {"guess", f.policy, appealPause, false},
	} {
		a := f.locked(f.update)
		if err := a.approve("n", "", f.now); err != nil {
			t.Fatal(err)
		}
		if _, err := a.appeal(c.ticket, c.state, f.now.Add(c.after)); err == nil {
			t.Errorf("%s: it was granted", name)
		}
		if _, err := a.appeal("ticket", f.update, f.now.Add(c.after)); (err != nil) != c.ends {
			t.Errorf("%s: the approved appeal: %v", name, err)
		}
	}
}
