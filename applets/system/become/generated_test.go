package become

import (
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var policies = flag.Int("policies", 60, "how many sudoers files TestGeneratedPolicies makes")

// sudoersGrammar follows SUDOERS FILE FORMAT in sudoers(5). Alternatives are separated by " | ".
func sudoersGrammar() map[string]string {
	return map[string]string{
		"file":      "<aliases><grant>\n<line>\n | <aliases><grant>\n<line>\n<line>\n | <aliases><line>\n<line>\n<line>\n",
		"aliases":   "User_Alias U = <plainuser>, <not><plainuser>\nRunas_Alias R = <not><target>, www\nCmnd_Alias C = <program>, <not><program>\n",
		"grant":     "ops ALL = (ALL:ALL) NOPASSWD: ALL | %staff ALL = (root, www) NOPASSWD: /usr/bin/",
		"line":      "<rule> | <rule> | <rule> : <hosts> = <spec> | Defaults<scope> <setting> | Defaults<scope> <setting>, <setting>",
		"rule":      "<users> <hosts> = <spec> | <users> <hosts>=<spec>, <spec> | <users> <hosts> = <spec>, \\\n <not><command> # why",
		"spec":      "<runas><option><tags><not><command>",
		"not":       " |  |  | ! | !!",
		"users":     "<user> | <user>, <not><user> | ALL, !<user>",
		"user":      "<plainuser> | <plainuser> | U",
		"plainuser": `ops | ops | OPS_ | Ops | "ops" | #64124 | %staff | %#64127 | %Staff | ALL | www | o\x70s | <rare>`,
		"rare":      "ops | www | %logs | +night",
		"hosts":     "ALL | ALL | ALL | <host> | ALL, !<host>",
		"host":      "node | node.example | NODE | other | *.example | n?de | 10.1.2.3 | 10.1.0.0/16 | 10.1.2.0 | 10.9.0.0/255.255.0.0",
		"runas":     " | (ALL)  | (<target>)  | (ALL, !<target>)  | (<target>:<group>)  | (:<group>)  | (R)  | (ALL:ALL, !<group>)  | () ",
		"target":    "root | www | #0 | %logs | ops | ALL",
		"group":     "logs | #64128 | staff | ALL",
		"option":    " |  |  |  |  | NOTAFTER=2000010100Z  | NOTBEFORE=2000010100Z  | CWD=/usr  | CWD=* ",
		"tags":      " | NOPASSWD:  | NOPASSWD:  | NOPASSWD: | PASSWD:  | NOPASSWD: NOSETENV:  | SETENV:NOPASSWD: ",
		"command":   "<program> | <program> | ALL | C",
		"program":   `/usr/bin/id | /usr/bin/id "" | /usr/bin/id -[un] | /usr/bin/ | /usr/*/e* | /usr/bin/echo <args> | /usr/bin/echo <args> | ^/usr/bin/(id|printenv)$`,
		"args":      `* | stop * | *base | stop\ web | [!s]* | [[\:alpha\:]]* web | ^.*\<database\>.*$ | ^(?i)STOP.*$ | ^[\w ]+$ | ^\w+ \w{3}$ | ^s\d.*$ | ^(.).*\1.*$ | ^[[:lower:] ]+$`,
		"scope":     " |  | :<users> | @<host> | ><target> | !/usr/bin/printenv | !/usr/bin/id | !C",
		"setting": "authenticate | !authenticate | requiretty | setenv | !setenv | !env_reset | env_keep+=OWN | !env_keep | env_delete+=OWN | " +
			"secure_path=/usr/bin | runas_default=www | exempt_group=staff | !case_insensitive_user | !case_insensitive_group | " +
			"!set_logname | fast_glob | preserve_groups | ignore_local_sudoers | runas_check_shell | !lecture | mail_no_user",
	}
}

func derive(random *rand.Rand, grammar map[string]string, symbol string) string {
	alternatives := strings.Split(grammar[symbol], " | ")
	text := alternatives[random.IntN(len(alternatives))]
	for name := range strings.FieldsSeq("aliases grant line rule spec not users user plainuser rare hosts host runas target group option tags command program args scope setting") {
		for strings.Contains(text, "<"+name+">") {
			text = strings.Replace(text, "<"+name+">", derive(random, grammar, name), 1)
		}
	}
	return text
}

var (
	runasWithUsersAndGroups = regexp.MustCompile(`([= ])\(([^:)]+:[^)]+)\) `)
	nonEmptyRunas           = regexp.MustCompile(`([= ])\([^)]+\) `)
)

// withOldGroupMatching rewrites rules so that the other sudo matches -g without -u as 1.9.13 did, and
// as ours does: (USERS:GROUPS) lets the caller change only the group, unless USERS excludes the caller.
func withOldGroupMatching(rules string) string {
	return runasWithUsersAndGroups.ReplaceAllString(rules, "$1(ops, $2) ")
}

// emptyRunasAgrees reports whether a rule with () matches a call that has neither -u nor -g, and gives
// a result that agrees. That rule runs the command as the caller in 1.9.13 and in ours. Later versions
// skip the rule, so the other sudo is called with -u, and with all other rules given to another target.
func (p *pair) emptyRunasAgrees(rules string, args []string, agrees func(theirs string) bool) bool {
	rules = nonEmptyRunas.ReplaceAllString(rules, "$1(closed) ")
	args = slices.Concat([]string{"-u", "ops"}, args)
	// If no rule matches, the two fallbacks give different results.
	for _, fallback := range []string{"ops ALL=(ops) NOPASSWD: ALL\n", "ops ALL=(ops) !ALL\n"} {
		p.write("etc/sudoers", pairSudoers+fallback+rules)
		theirs, _ := p.run(false, 64124, 0o022, args...)
		if !agrees(theirs) {
			return false
		}
	}
	return true
}

// TestGeneratedPolicies holds that our sudo does what the distribution's does, or else refuses and
// visudo says why.
func TestGeneratedPolicies(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	calls := []string{
		"id", "id -u", "-u www id", "-g logs id", "-u www -g logs id", "-u ops id", "echo stop web", "echo stop database",
		"printenv PATH LOGNAME", "OWN=1 printenv OWN", "-u www printenv USER OWN",
	}
	granted, refused := 0, 0
	first := need.Seed(t)
	for seed := first; seed < first+uint64(*policies); seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		rules := derive(random, sudoersGrammar(), "file")
		for _, i := range random.Perm(len(calls))[:3] {
			args := strings.Fields(calls[i])
			theirRules := rules
			if args[0] == "-g" {
				theirRules = withOldGroupMatching(rules)
			}
			p.write("etc/sudoers", pairSudoers+impliedRules+theirRules)
			theirs, theirMessages := p.run(false, 64124, 0o022, args...)
			p.write("etc/sudoers", pairSudoers+impliedRules+rules)
			ours, ourMessages := p.run(true, 64124, 0o022, args...)
			if theirs == "(1)" {
				refused++
			} else {
				granted++
			}
			// The other sudo lets members of exempt_group keep their PATH. Ours always sets a safe one.
			keepsPath := strings.Contains(rules, "exempt_group") && strings.Contains(calls[i], "PATH")
			agrees := func(theirs string) bool { return ours == theirs || keepsPath && theirs != "(1)" }
			if agrees(theirs) {
				continue
			}
			report, _ := (&exec.Cmd{Path: "/proc/self/exe", Args: []string{"visudo", "-c"}}).CombinedOutput() // the text tells
			// These Defaults change which rule matches, so our sudo may refuse before it gets to name them.
			changesMatching := strings.Contains(string(report), "runas_default") || strings.Contains(string(report), "case_insensitive")
			namesCause := strings.Contains(ourMessages, "cannot enforce") || changesMatching
			isExplained := namesCause && strings.Contains(string(report), "not supported")
			if ours == "(1)" && isExplained {
				continue
			}
			namesTarget := strings.HasPrefix(args[0], "-")
			if !namesTarget && strings.Contains(rules, "() ") && p.emptyRunasAgrees(rules, args, agrees) {
				continue
			}
			t.Errorf("seed %d\n%ssudo %s\ncorebox: %s %s\nsudo:    %s %s", seed, rules, args, ours, ourMessages, theirs, theirMessages)
		}
	}
	if min(granted, refused) < *policies/2 {
		t.Errorf("the other sudo granted %d calls and refused %d", granted, refused)
	}
}

// Neither a confined process nor an expired account gets anything from either sudo.
func TestCallersState(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	p.write("etc/sudoers", "Defaults !fqdn, !pam_session\nops ALL=(ALL) NOPASSWD: ALL\n")
	p.write("etc/pam.d/other", "auth required pam_permit.so\naccount required pam_unix.so\n")
	self, err := os.ReadFile("/proc/self/exe")
	p.try(err)
	p.try(os.WriteFile("/mnt/ours", self, 0o755))
	for _, test := range []struct{ setpriv, expires, refusal string }{
		{"", "", ""},
		{"", "99999", ""},
		{"", "1", "has expired"},
		{"--no-new-privs", "", "no new privileges"},
		{"--bounding-set -all", "", "bounding set"},
		{"unshare --map-current-user", "", "user namespace"},
	} {
		p.write("etc/shadow", "ops:*:19000:::::"+test.expires+":\n")
		for _, sudo := range []string{"/mnt/sudo", "exec -a sudo /mnt/ours --socket=" + p.socket} {
			args := append(strings.Fields("--reuid 64124 --regid 64124 --clear-groups "+test.setpriv), "bash", "-c", sudo+" -n id -u")
			cmd := exec.Command("setpriv", args...)
			cmd.Dir = "/"
			out, _ := cmd.CombinedOutput() // the output tells
			_, err := strconv.Atoi(strings.TrimSpace(string(out)))
			isExplained := sudo == "/mnt/sudo" || strings.Contains(string(out), test.refusal)
			if (err == nil) != (test.refusal == "") || !isExplained {
				t.Errorf("%+v, %s: %s", test, sudo, out)
			}
		}
	}
}
