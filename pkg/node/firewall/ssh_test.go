package firewall

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/login/lockout/survey"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

const sshdConfig = "/etc/ssh/sshd_config"

func withSSHD(t *testing.T) threadHost {
	h := newThreadHost(t)
	h.write("/etc/systemd/system/multi-user.target.wants/sshd.service", "")
	return h
}

// startSSHD does what sshd.service does when it listens on a port.
func (h threadHost) startSSHD(port string) {
	h.write(sshdConfig, "Port "+port)
	r := survey.ReadRecord(h.Root)
	r.Listening = []sshconfig.Endpoint{{Network: "tcp", Address: ":" + port}}
	r.Ports = r.Moved(h.Root, r.Listening)
	h.must(r.Announce(h.Root))
	h.must(r.Keep(h.Root))
	h.must(h.FollowSSHD())
}

func (h threadHost) boot(text string) {
	h.must(os.RemoveAll(h.path("/run")))
	h.load(text)
}

// tcpRules returns those that are in the kernel.
func (h threadHost) tcpRules() string {
	var found []string
	for _, r := range h.status().Rules {
		if rest, isTCP := strings.CutPrefix(r.Rule, "allow tcp "); isTCP {
			found = append(found, rest)
		}
	}
	return strings.Join(found, "; ")
}

func TestRulesFollowSSHD(t *testing.T) {
	h := withSSHD(t)
	h.startSSHD("2200")
	h.load("allow tcp 2200 from 192.0.2.0/24")
	h.startSSHD("2222")
	require.Equal(t, "2200 from 192.0.2.0/24; 2222 from 192.0.2.0/24", h.tcpRules())
	require.Empty(t, h.status().Problem)

	h.write(rules.LeftoverFile, "allow tcp 2222")
	h.write(sshdConfig, "Port 2223")
	h.boot("allow tcp 2200 from 192.0.2.0/24")
	h.startSSHD("2223")
	require.Equal(t, "2200 from 192.0.2.0/24; 2223 from 192.0.2.0/24", h.tcpRules())
	require.Empty(t, h.status().Problem)

	h.must(os.Remove(h.path(rules.File)))
	h.must(h.Reload())
	require.False(t, h.status().On || h.has(rules.LeftoverFile))
}

func TestALaterRuleDoesNotFollowSSHD(t *testing.T) {
	h := withSSHD(t)
	h.startSSHD("22")
	h.load("allow tcp 22 from 192.0.2.0/24")
	h.startSSHD("2222")
	h.boot("allow tcp 22 from 192.0.2.0/24\nallow tcp 22")
	h.startSSHD("2222")
	require.Equal(t, "22 from 192.0.2.0/24; 22; 2222 from 192.0.2.0/24", h.tcpRules())
}

func TestANewNodeFollowsSSHDBesideARuleForAllPorts(t *testing.T) {
	const text, firstBoot = "allow tcp 22 from 192.0.2.0/24\nallow all from containers", "/var/lib/corebox/first-boot"
	h := withSSHD(t)
	h.write(firstBoot, "")
	h.write(sshdConfig, "Port 2222")
	h.boot(text)
	h.startSSHD("2222")
	require.Equal(t, "22 from 192.0.2.0/24; 2222 from 192.0.2.0/24", h.tcpRules())
	require.Empty(t, h.Problem())
	h.must(os.Remove(h.path(firstBoot)))
	h.boot(text + "\nallow tcp 22")
	require.Equal(t, "22 from 192.0.2.0/24; 22; 2222 from 192.0.2.0/24", h.tcpRules())
}

func TestReloadKeepsTheWayIn(t *testing.T) {
	h := withSSHD(t)
	h.write(rules.File, "allow udp 51820")
	require.ErrorContains(t, h.Reload(), "would close SSH")
	require.False(t, h.status().On)

	h.startSSHD("22")
	h.load("allow tcp 22")
	h.write("/proc/net/tcp", "0: 0500000A:0016 070200C0:C001 01\n")
	h.write("/run/corebox/sshd/logins/192.0.2.7:49153-10.0.0.5:22", "")
	h.write(sshdConfig, "Port 2222") // but sshd has not been restarted
	for _, text := range []string{"allow tcp 2222", "allow tcp 22 on eth9", "allow tcp 22 from 198.51.100.0/24"} {
		h.write(rules.File, text)
		require.ErrorContains(t, h.Reload(), "would close SSH", text)
		require.Equal(t, "22", h.tcpRules())
	}
}

func TestABootKeepsTheWayIn(t *testing.T) {
	const office = "allow tcp 22 from 198.51.100.0/24"
	h := withSSHD(t)
	h.startSSHD("22")
	h.write("/var/lib/corebox/sshd/last-login.json", `{"from": "192.0.2.7", "to": "10.0.0.5", "interface": "eth0"}`)
	for text, want := range map[string]string{"allow tcp 80": "80; 22", office: "22 from 198.51.100.0/24; 22 from 192.0.2.7", "allow all on eth9": "22 from 192.0.2.7"} {
		h.boot(text)
		require.Equal(t, want, h.tcpRules())
		require.Contains(t, h.Problem(), "SSH is open to")
	}
	h.startSSHD("22")
	h.load(office) // as a rollout does, after its check
	h.boot(office)
	require.Equal(t, "22 from 198.51.100.0/24", h.tcpRules())
	require.Empty(t, h.Problem())

	h.write(sshdConfig, "ListenAddress 127.0.0.1")
	h.boot("allow tcp 80")
	require.Equal(t, "80; 22", h.tcpRules())
	require.Contains(t, h.Problem(), "add a rule such as 'allow tcp 22'")

	h.write("/etc/corebox/allow-lockout", "")
	h.boot("allow tcp 80")
	require.Equal(t, "80", h.tcpRules())
}

func TestAnUpgradeOpensNoClosedSSH(t *testing.T) {
	const closed, firstBoot = "allow tcp 80", "/var/lib/corebox/first-boot"
	h := withSSHD(t)
	h.write(firstBoot, "")
	h.boot(closed)
	require.Equal(t, "80; 22", h.tcpRules(), "a first boot is no upgrade")
	h.must(os.Remove(h.path(firstBoot)))
	for range 2 {
		h.boot(closed)
		require.Equal(t, "80", h.tcpRules())
		require.Empty(t, h.Problem())
		h.must(survey.Record{WasClosed: true}.Keep(h.Root))
		h.startSSHD("22")
	}
	h.write("/var/lib/corebox/sshd/last-login.json", `{"from": "192.0.2.7", "to": "10.0.0.5"}`)
	h.boot(closed)
	require.Equal(t, "80; 22", h.tcpRules(), "the owner has used that way since")
}

func TestAFirstBootComparesTheRulesWithTheNetwork(t *testing.T) {
	h := withSSHD(t)
	for _, c := range [][2]string{{"allow tcp 22", "22"}, {"allow tcp 22 on eth9", "22 on eth9; 22"}} {
		h.boot(c[0])
		h.startSSHD("22")
		h.must(h.CheckFirstBoot())
		require.Equal(t, c[1], h.tcpRules())
	}
	require.Contains(t, h.Problem(), "names no interface")
}
