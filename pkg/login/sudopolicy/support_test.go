package sudopolicy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/base/account"
)

func runs(policy *Policy, c Caller) bool {
	_, err := policy.Decide(Request{Caller: c, Target: Person{User: account.User{Name: "root"}}, Command: Command{Files: fstest.MapFS{}, Path: "/a"}})
	return err == nil
}

func TestTheUnknownFailsClosedExceptForOperators(t *testing.T) {
	ops := Caller{Person: Person{User: account.User{Name: "ops", UID: 1001}}}
	lines := []string{"+night ALL=!ALL", "ALL +lab=(ALL) !ALL", "ALL ALL=(+web) !ALL", "%:ad ALL=!ALL", "Defaults:+night requiretty",
		"ALL ALL=!^/a{1,2000}$", "ALL ALL=(ALL) NOPASSWD: LOG_OUTPUT: NOMAIL: ALL", "Defaults!ALL runas_default=www"}
	for _, scope := range []string{"", ":ALL", "@ALL", ">ALL", "!ALL"} {
		for setting := range strings.FieldsSeq("!case_insensitive_user !set_logname fqdn log_output ignore_local_sudoers closefrom=9 misspelled umask=999") {
			lines = append(lines, "Defaults"+scope+" "+setting)
		}
	}
	for _, line := range lines {
		policy := Load(Source{File: "sudoers", Text: "ops ALL=(ALL) NOPASSWD: ALL\n" + line + "\n", Group: "wheel"})
		isReported := slices.ContainsFunc(policy.Problems, func(p Problem) bool { return p.Severity >= Unsupported && p.Line == 2 })
		if runs(policy, ops) || !runs(policy, core) || !isReported {
			t.Errorf("%s: ops %t, core %t, %v", line, runs(policy, ops), runs(policy, core), policy.Problems)
		}
	}
}

func TestUnsupportedPasswordForListing(t *testing.T) {
	ops := Caller{Person: Person{User: account.User{Name: "ops", UID: 1001}}}
	for _, setting := range []string{"listpw=always", "verifypw=always"} {
		policy := Load(Source{File: "sudoers", Text: "ops ALL=NOPASSWD: ALL\nDefaults " + setting + "\n", Group: "wheel"})
		if policy.Validate(ops) == nil || policy.Validate(core) != nil {
			t.Errorf("%s: ops %v, core %v", setting, policy.Validate(ops), policy.Validate(core))
		}
	}
}

// The stock lines of Debian, Fedora and SUSE, and those of the CIS benchmarks, refuse nothing.
func TestCommonDefaultsAreAccepted(t *testing.T) {
	const text = `Defaults env_reset, mail_badpass, use_pty, !visiblepw, always_set_home, match_group_by_gid, always_query_group_plugin
Defaults targetpw, !insults, !requiretty, logfile=/var/log/sudo.log, timestamp_timeout=15, log_output, !log_output
ops ALL=(ALL) NOPASSWD: ALL
`
	policy := Load(Source{File: "sudoers", Text: text})
	if !runs(policy, Caller{Person: Person{User: account.User{Name: "ops", UID: 1001}}}) {
		t.Error(policy.Problems)
	}
}

func TestDropInsNeedTheirInclude(t *testing.T) {
	for text, counts := range map[string]bool{"@includedir /etc/sudoers.d\n": true, "# @includedir /etc/sudoers.d\n": false} {
		policy := Load(Source{Root: fstest.MapFS{"etc/sudoers": {Data: []byte(text)}, "etc/sudoers.d/a": {Data: []byte("core ALL=NOPASSWD:ALL")}}})
		if runs(policy, core) != counts || slices.ContainsFunc(policy.Problems, Problem.IsSkipped) == counts {
			t.Errorf("%q: %v", text, policy.Problems)
		}
	}
}

// Allocations grow as the work does: a search from each alias would make a map for each.
func TestLongChainOfAliases(t *testing.T) {
	const length = 30000
	var text strings.Builder
	for i := range length {
		fmt.Fprintf(&text, "User_Alias A%d=A%d\n", i, i+1)
	}
	fmt.Fprintf(&text, "User_Alias A%d=core,A0\nA0 ALL=NOPASSWD:ALL\n", length)
	var policy *Policy
	allocations := testing.AllocsPerRun(1, func() { policy = Load(Source{File: "sudoers", Text: text.String()}) })
	if !runs(policy, core) || len(policy.Problems) != 1 || allocations > 30*length {
		t.Errorf("%d problems, %.0f allocations", len(policy.Problems), allocations)
	}
}
