package lockout

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

// RecordFile has what sshd runs with. Package survey writes it.
const RecordFile = "/run/corebox/sshd/settings.json"

const (
	sshdUnit = "etc/systemd/system/sshd.service"
	sshdLink = "etc/systemd/system/multi-user.target.wants/sshd.service"
)

// Read returns a node as the files below root describe it. It has no Network.
func Read(root fs.FS) Node {
	unit, unitErr := fs.ReadFile(root, sshdUnit)
	isMasked := unitErr == nil && len(unit) == 0
	_, linkErr := fs.Lstat(root, sshdLink)
	_, allowErr := fs.Lstat(root, AllowFile[1:])
	_, endpoints := ReadSSHD(root)
	return Node{
		SSHDIsOff: isMasked || linkErr != nil, AllowsLockout: allowErr == nil,
		SSHD: endpoints, Ports: readPorts(root), Firewall: rules.Read(root),
	}
}

// readPorts returns none unless sshd has run in this boot.
func readPorts(root fs.FS) History {
	var record struct {
		Ports History `json:"ports"`
	}
	text, err := fs.ReadFile(root, RecordFile[1:])
	if err != nil || json.Unmarshal(text, &record) != nil {
		return nil
	}
	return record.Ports
}

// ReadSSHD returns the config of sshd and its endpoints. It also follows the options that a unit of the owner gives sshd.
func ReadSSHD(root fs.FS) (sshconfig.Config, []sshconfig.Endpoint) {
	source, listen := sshconfig.Source{Root: root}, ""
	words := sshdArguments(root)
	for i, word := range words {
		option, value, isJoined := strings.Cut(word, "=")
		if len(word) > 2 && word[0] == '-' && word[1] != '-' {
			option, value = word[:2], word[2:]
		} else if !isJoined && i+1 < len(words) {
			value = words[i+1]
		}
		switch option {
		case "-l", "--listen":
			listen = cmp.Or(listen, value)
		case "-o", "--option":
			source.Options = append(source.Options, value)
		case "-f", "--config":
			text, _ := fs.ReadFile(root, sshconfig.Below(value)) // sshd reports its own problems
			source.File, source.Text = value, string(text)
		}
	}
	config, _ := sshconfig.Load(source) // likewise
	if listen != "" {
		return config, []sshconfig.Endpoint{{Network: "tcp", Address: listen}}
	}
	return config, config.Global().Endpoints()
}

// sshdArguments returns the words of the last ExecStart that the owner has given sshd.service.
func sshdArguments(root fs.FS) (words []string) {
	dropIns, _ := fs.Glob(root, sshdUnit+".d/*.conf") // the pattern is valid
	for _, name := range append([]string{sshdUnit}, dropIns...) {
		text, _ := fs.ReadFile(root, name) // it is usually missing
		for line := range strings.Lines(string(text)) {
			if key, command, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "ExecStart" {
				words = splitWords(command)
			}
		}
	}
	return words
}

// splitWords splits at the spaces that are not in quotes, and drops the quotes.
func splitWords(command string) []string {
	var words []string
	var word strings.Builder
	isQuoted := false
	for _, c := range strings.TrimSpace(command) + " " {
		switch {
		case c == '"' || c == '\'':
			isQuoted = !isQuoted
		case c != ' ' || isQuoted:
			word.WriteRune(c)
		case word.Len() > 0:
			words = append(words, word.String())
			word.Reset()
		}
	}
	return words
}

// A listener is an endpoint of sshd.
type listener struct {
	address  netip.Addr // the zero value for all addresses, and for a host name
	port     uint16
	families families
}

func parseEndpoint(e sshconfig.Endpoint) listener {
	host, number, _ := net.SplitHostPort(e.Address) // an error leaves the port 0, which no rule names
	port, _ := strconv.ParseUint(number, 10, 16)
	s := listener{port: uint16(port), families: ipv4 | ipv6}
	switch e.Network {
	case "tcp4":
		s.families = ipv4
	case "tcp6":
		s.families = ipv6
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	if address, err := netip.ParseAddr(host); err == nil && !address.IsUnspecified() {
		s.address = address.Unmap().WithZone("")
		s.families = familyOf(s.address)
	}
	return s
}

func (n Node) listeners() []listener {
	return lists.Map(n.SSHD, parseEndpoint)
}

func (s listener) serves(address netip.Addr) bool {
	return s.address == address || !s.address.IsValid() && s.families&familyOf(address) != 0
}
