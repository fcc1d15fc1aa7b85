package netboot

import (
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

const ownConfig = "#cloud-config\nwrite_files: [{path: /etc/note, content: own}]\n"

func (f *fixture) follow() {
	f.t.Helper()
	require.NoError(f.t, f.followTokens(f.t.Context()))
}

func TestInstallation(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{Join: true, Name: "web1", Labels: registry.Labels{"role": "web"}}, ownConfig)
	base := f.boot(mac1)
	arguments := strings.Join([]string{base, base + fileConfig, base + fileReport, "auto,reinstall=[0-9a-f]{16}-0", string(mac1)}, " ")
	if got := f.expect(http.StatusOK, "GET", base+liveimage.Script, ""); !regexp.MustCompile("^" + arguments + "$").MatchString(got) {
		t.Errorf("the arguments are %q, want %q", got, arguments)
	}
	if len(f.tokens.usable()) != 0 {
		t.Error("there is a token before the host asks for its config")
	}

	text := f.expect(http.StatusOK, "GET", base+fileConfig, "")
	files := load(t, text).Contents
	if string(files["/etc/note"]) != "own" || string(files[hostnameFile]) != "web1\n" || !strings.Contains(string(files[local.ConfigFile]), "\nNAME=web1\n") {
		t.Errorf("the config has %q", files)
	}
	if again := f.expect(http.StatusOK, "GET", base+fileConfig, ""); again != text {
		t.Error("a repeated download differs")
	}
	tickets := f.tokens.usable()
	if len(tickets) != 1 {
		t.Fatalf("got %d tokens", len(tickets))
	}
	if got := tickets[0]; !got.WatchOnly || got.Uses != 1 || got.Name != "web1" || got.Labels.String() != "role=web" || got.Expires.Sub(f.now()) != time.Hour {
		t.Errorf("the token is %+v", got)
	}
	f.wantState(mac1, Installing, "")

	f.report(base, installer.StatusInstalled)
	f.report(base, installer.StatusFailed) // only the first one counts
	f.expect(http.StatusNotFound, "GET", base+fileConfig, "")
	f.expect(http.StatusNotFound, "GET", base+liveimage.EFI, "")
	f.stop()
	f.start(f.Dir)
	f.follow()
	f.wantState(mac1, Installed, "")
	if file := f.offer(mac1) + f.offer(mac1, withIPXE()); file != "" {
		t.Errorf("an installed host was offered %q", file)
	}
	f.tokens.spend(tickets[0].ID)
	f.follow()
	f.wantState(mac1, Joined, "")
}

func TestReplicaAndNoJoin(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{}, ownConfig)
	if got := f.expect(http.StatusOK, "GET", f.boot(mac1)+fileConfig, ""); got != ownConfig || len(f.tokens.usable()) != 0 {
		t.Errorf("a host that does not join got %q, and there are the tokens %v", got, f.tokens.usable())
	}
	f.approve(mac2, Approval{Join: true, Replica: true}, "")
	f.token(f.boot(mac2))
	if f.tokens.usable()[0].WatchOnly {
		t.Error("a replica got a watcher's token")
	}
}

func TestPowerCutDuringInstallation(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{Join: true}, "")
	first := f.token(f.boot(mac1))
	f.stop()
	f.start(f.Dir)
	if f.token(f.boot(mac1)).ID() != first.ID() {
		t.Error("after a short cut the token is another")
	}
	f.pass(40 * time.Minute)
	base := f.boot(mac1)
	second := f.token(base)
	if usable := f.tokens.usable(); second.ID() == first.ID() || len(usable) != 1 || usable[0].ID != second.ID() {
		t.Errorf("after a long cut, these tokens are usable: %v", usable)
	}
	f.report(f.boot(mac1), installer.StatusPresent) // a third cut came just before the report
	f.wantState(mac1, Installed, "")
}

func TestJoinWithoutAReportEndsTheOffers(t *testing.T) {
	for name, prepare := range map[string]func(f *fixture, id string){
		"before the download": func(f *fixture, id string) { f.tokens.spend(id) },
		"while the token is replaced": func(f *fixture, _ string) {
			f.pass(40 * time.Minute)
			f.tokens.beforeRevoking = func(ticket *authority.Ticket) { ticket.Used++ }
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.approve(mac1, Approval{Join: true, Erase: true}, "")
			base := f.boot(mac1)
			prepare(f, f.token(base).ID())
			f.expect(http.StatusNotFound, "GET", base+fileConfig, "")
			f.wantState(mac1, Joined, "")
			if f.offer(mac1) != "" || len(f.tokens.usable()) != 0 {
				t.Error("the approval can admit a second node")
			}
		})
	}
}

func TestFailuresAreListed(t *testing.T) {
	for problem, fail := range map[string]func(f *fixture, base string){
		"the installer says: no disk": func(f *fixture, base string) { f.report(base, installer.StatusFailed) },
		problemPresent:                func(f *fixture, base string) { f.report(base, installer.StatusPresent) },
		problemToken: func(f *fixture, base string) {
			f.report(base, installer.StatusInstalled)
			f.pass(tokenTTL)
		},
		"its token ended": func(f *fixture, base string) {
			f.pass(tokenTTL)
			f.follow()
			f.report(base, installer.StatusInstalled)
		},
	} {
		t.Run(problem[:15], func(t *testing.T) {
			f := newFixture(t)
			f.approve(mac1, Approval{Join: true}, "")
			base := f.boot(mac1)
			f.token(base)
			fail(f, base)
			f.follow()
			f.wantState(mac1, Failed, problem)
			if f.offer(mac1) != "" || len(f.tokens.usable()) != 0 {
				t.Error("a failed host has an offer or a token")
			}
		})
	}
}

// The advice for a failed host is to erase it, which must not be given for a member.
func TestForgottenTokenIsNoFailure(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{Join: true}, "")
	base := f.boot(mac1)
	f.token(base)
	f.report(base, installer.StatusInstalled)
	f.pass(8 * 24 * time.Hour)
	f.tokens.tickets = nil
	f.follow()
	f.wantState(mac1, Installed, problemUnknown)
}

func TestClusterWithoutQuorum(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{Join: true}, "")
	base := f.boot(mac1)
	f.tokens.down.Store(true)
	f.expect(http.StatusServiceUnavailable, "GET", base+fileConfig, "")
	f.wantState(mac1, Booting, "cannot make a join token: no quorum")
	f.tokens.down.Store(false)
	f.token(base)
	f.wantState(mac1, Installing, "")
}

func TestApprovalsEnd(t *testing.T) {
	f := newFixture(t)
	f.approve(mac1, Approval{Join: true}, "")
	base := f.boot(mac1)
	given := f.token(base)
	old, err := f.Dir.Forget(mac1)
	if err != nil || old != given.String() {
		t.Fatalf("Forget returned %q, %v", old, err)
	}
	f.expect(http.StatusNotFound, "GET", base+fileConfig, "")
	f.approve(mac1, Approval{Join: true}, "")
	f.expect(http.StatusNotFound, "GET", base+fileConfig, "")
	f.expect(http.StatusNotFound, "POST", base+fileReport, `{"status":"installed"}`)

	base = f.boot(mac1)
	f.pass(24 * time.Hour)
	f.wantState(mac1, Expired, "")
	f.expect(http.StatusNotFound, "GET", base+fileConfig, "")
	if file := f.offer(mac1); file != "" {
		t.Errorf("an expired approval got %q", file)
	}
}

func TestRules(t *testing.T) {
	parse := func(disk string, erase bool, secret string, restarts int) installer.Rule {
		rule, err := installer.ParseRule(record{Host: Host{Approval: Approval{Disk: disk, Erase: erase}}, Secret: secret, Restarts: restarts}.rule())
		require.NoError(t, err)
		if rule.Erase != erase {
			t.Errorf("got %v, with --erase=%v", rule, erase)
		}
		return rule
	}
	for _, disk := range []string{"auto", "size>=10G,model=A*"} {
		first := parse(disk, true, "A", 0).Reinstall
		if first != parse(disk, true, "A", 1).Reinstall || first == parse(disk, true, "B", 0).Reinstall {
			t.Error("each approval must erase once")
		}
		if parse(disk, false, "A", 0).Reinstall == parse(disk, false, "A", 1).Reinstall {
			t.Error("a restart would keep an installation whose token may have ended")
		}
	}
}

// Whatever a host, the clock and the cluster do, one approval admits at most one node.
func TestOneApprovalAdmitsOneNode(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		f := newFixture(t)
		f.approve(mac1, Approval{Join: true}, "")
		base := f.boot(mac1)
		joined := 0
		for step := range 30 {
			switch random.IntN(10) {
			case 0:
				f.offer(mac1)
			case 1, 2:
				f.pass(time.Duration(random.IntN(50)) * time.Minute)
			case 3:
				f.follow()
			case 4:
				for _, ticket := range f.tokens.usable() {
					f.tokens.spend(ticket.ID)
					joined++
				}
			default:
				_, _, err := fetch("GET", base+fileConfig, "")
				require.NoError(t, err)
			}
			if usable := len(f.tokens.usable()); joined+usable > 1 {
				t.Fatalf("seed %d, step %d: %d nodes have joined, and %d more can", seed, step, joined, usable)
			}
		}
	}
}

func TestCheckConfig(t *testing.T) {
	const joins, named = "#cloud-config\nwrite_files: [{path: /etc/corebox/cluster.conf, content: x}]\n", "#cloud-config\nhostname: a\n"
	for _, c := range []struct {
		approval      Approval
		text, problem string
	}{
		{Approval{Join: true}, joins, "--no-join"},
		{Approval{}, joins, ""},
		{Approval{Name: "b"}, named, "--name"},
		{Approval{Join: true}, named, ""},
		{Approval{}, strings.Repeat("#", MaxConfig+1), "exceeds 8 MiB"},
	} {
		err := CheckConfig(c.approval, []byte(c.text))
		if (err == nil) != (c.problem == "") {
			t.Errorf("%.60q: got %v, want %q", c.text, err, c.problem)
		} else if err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%.60q: got %v, want %q", c.text, err, c.problem)
		}
	}
}
