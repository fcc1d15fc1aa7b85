package provision

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// randomConfig returns a config with one or two settings. The names are few, so that configs meet in many ways.
func randomConfig(random *rand.Rand) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	sections := map[string][]json.RawMessage{}
	add := func(section, format string, args ...any) {
		sections[section] = append(sections[section], fmt.Appendf(nil, format, args...))
	}
	file := func(name, text string) {
		add("files", `{"path": %q, "overwrite": true, "contents": {"inline": %q}}`, name, text)
	}
	for range 1 + random.IntN(2) {
		name := pick("/etc/a", "/etc/b", "/etc/a/x", "/etc/b/x", "/etc/a/x/y", "/opt/a", "/var/opt/a", "/etc/hosts")
		unit := pick("a.service", "b.service", "sshd.service", "docker.service", "boxd.service")
		switch random.IntN(16) {
		case 0, 1:
			file(name, pick("one", "two"))
		case 2:
			add("files", `{"path": %q, "append": [{"inline": "more"}]}`, name)
		case 3:
			add("files", `{"path": %q, "contents": {"source": "https://%s.test/"}}`, name, pick("one", "two"))
		case 4:
			add("links", `{"path": %q, "target": %q}`, name, pick("/etc/a", "/etc/b", "/usr"))
		case 5:
			add("directories", `{"path": %q, "mode": %s}`, name, pick("448", "493"))
		case 6:
			add("users", `{"name": %q, %s}`, pick("dana", "eli", "core"), pick(`"uid": 2000`, `"shell": "/usr/bin/sh"`, `"shell": "/bin/false"`, `"should_exist": false`))
		case 7, 8:
			add("units", `{"name": %q, %s}`, unit, pick(`"enabled": true`, `"enabled": false`, `"mask": true`))
		case 9:
			add("units", `{"name": %q, "enabled": true, "contents": %q}`, unit, "[Service]\nExecStart="+name+"\n[Install]\nWantedBy=multi-user.target\n")
		case 10:
			file("/etc/ssh/sshd_config.d/"+pick("a", "b")+".conf", pick("Port 2222", "DenyUsers core", "AllowUsers core", "Include "+name))
		case 11:
			file("/etc/corebox/firewall.d/"+pick("a", "b")+".conf", pick("allow tcp 22", "allow tcp 80"))
		case 12:
			source := "/etc/" + pick("a", "b") + ".tmpl"
			file(source, "text")
			file(nodedconf.TemplatesDir+"/"+pick("a", "b")+".conf", "SOURCE="+source+"\nDESTINATION="+name+"\n")
		case 13:
			file("/etc/sudoers.d/"+pick("a", "b"), pick("User_Alias A = core\n", "A ALL=(ALL) ALL\n"))
		case 14:
			file("/etc/containers/systemd/a.container", "[Container]\nImage=one.test/a\nNetwork=a.network\n")
		case 15:
			file("/etc/containers/systemd/a.network", "[Network]\n")
		}
	}
	list := func(section string) []byte {
		text, _ := json.Marshal(append([]json.RawMessage{}, sections[section]...)) // each is valid
		return text
	}
	const format = "storage: {files: %s, links: %s, directories: %s}\npasswd: {users: %s}\nsystemd: {units: %s}\n"
	return butane + fmt.Sprintf(format, list("files"), list("links"), list("directories"), list("users"), list("units"))
}

func randomCandidates(random *rand.Rand, count int) (all []*Candidate) {
	for len(all) < count {
		c := NewCandidate(nil, fmt.Sprint("g", len(all)), []byte(randomConfig(random)))
		if c.isValid {
			all = append(all, c)
		}
	}
	return all
}

func TestAFootprintHidesNoConflictAndNoWarning(t *testing.T) {
	candidates := randomCandidates(rand.New(rand.NewPCG(1, 2)), 30)
	var skipped, conflicts int
	for _, first := range candidates {
		for _, second := range candidates {
			if first == second {
				continue
			}
			if first.affects(second.alone) {
				conflicts += min(len(first.Then(second)), 1)
				continue
			}
			skipped++
			_, whole := second.planAfter([]*Candidate{first})
			require.ElementsMatch(t, second.report.Problems(), whole.Problems(), "%s\n%s", first.text, second.text)
		}
	}
	require.Greater(t, skipped, 200)
	require.Greater(t, conflicts, 20)
}

func TestAConfigHasTheSameProblemsAfterOnlyThoseThatMatter(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	candidates := randomCandidates(random, 60)
	changed := 0
	for _, c := range candidates {
		others := lists.Filter(candidates, func(other *Candidate) bool { return other != c && random.IntN(10) == 0 })
		_, whole := c.planAfter(others)
		require.ElementsMatch(t, whole.Problems(), c.After(others).Problems(), "%s", c.text)
		if whole.String() != c.report.String() {
			changed++
		}
	}
	require.Greater(t, changed, 10)
}

func TestConfigsThatShareOnlyDirectoriesAreNotPlannedAsAPair(t *testing.T) {
	const format = `storage: {files: [{path: /etc/site/%[1]s.conf, contents: {inline: x}}]}
systemd: {units: [{name: %[1]s.service, enabled: true, contents: "[Service]\nExecStart=/usr/bin/sleep 9\n[Install]\nWantedBy=multi-user.target"}]}`
	first := NewCandidate([]string{"sleep"}, "a", fmt.Appendf(nil, butane+format, "a"))
	second := NewCandidate([]string{"sleep"}, "b", fmt.Appendf(nil, butane+format, "b"))
	ofPlan := testing.AllocsPerRun(1, func() { first.planBefore(second) })
	require.Less(t, testing.AllocsPerRun(1, func() { first.Then(second) }), ofPlan/10)
	require.Same(t, &second.report, second.After([]*Candidate{first}))
}
