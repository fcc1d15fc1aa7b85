package sshconfig

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// Transport returns the algorithms and the rekey limit of connections.
func (s Settings) Transport() ssh.Config {
	c := ssh.Config{KeyExchanges: s.Algorithms("kexalgorithms"), Ciphers: s.Algorithms("ciphers"), MACs: s.Algorithms("macs")}
	c.RekeyThreshold, _ = parseRekeySize(s.Value("rekeylimit")) // checked when it was read
	if len(c.MACs) == 0 {
		// The library would take an empty list for its default, which has SHA-1. So it gets a
		// MAC, and only ciphers that use none.
		c.MACs = []string{ssh.HMACSHA512ETM}
		c.Ciphers = slices.DeleteFunc(c.Ciphers, func(name string) bool { return strings.HasSuffix(name, "-ctr") })
	}
	return c
}

// Startups returns how many connections may be logging in: the number from which OpenSSH
// begins to drop some.
func (s Settings) Startups() int {
	start, _, _ := strings.Cut(s.Value("maxstartups"), ":")
	n, _ := strconv.Atoi(start) // checked when it was read
	return n
}

// SourceBits returns the prefix lengths that make addresses one source.
func (s Settings) SourceBits() (v4, v6 int) {
	first, second, _ := strings.Cut(s.Value("persourcenetblocksize"), ":")
	v4, _ = strconv.Atoi(first)
	v6, _ = strconv.Atoi(second) // 0 if it is left out, as in OpenSSH
	return v4, v6
}

// SocketMask returns the umask for forwarded Unix sockets.
func (s Settings) SocketMask() int {
	mask, _ := strconv.ParseUint(s.Value("streamlocalbindmask"), 8, 32) // checked when it was read
	return int(mask)
}

// TypeOfService returns the byte that IPQoS gives a connection, or 0.
func (s Settings) TypeOfService(isInteractive bool) int {
	classes := s.Args("ipqos")
	class := classes[len(classes)-1]
	if isInteractive {
		class = classes[0]
	}
	tos, _ := parseQoS(class) // checked when it was read
	return tos
}

// ChannelTimeout returns how long a channel may be idle, or 0. kinds are its names in
// sshd_config(5), which differ between releases of OpenSSH.
func (s Settings) ChannelTimeout(kinds ...string) time.Duration {
	for _, arg := range s.Args("channeltimeout") {
		if pattern, text, _ := strings.Cut(arg, "="); pattern != "global" && matchAny(pattern, kinds) {
			timeout, _ := parseTime(text) // "none" has none
			return timeout
		}
	}
	return 0
}

// GlobalChannelTimeout returns how long all channels together may be idle, or 0.
func (s Settings) GlobalChannelTimeout() time.Duration {
	for _, arg := range s.Args("channeltimeout") {
		if text, ok := strings.CutPrefix(arg, "global="); ok {
			timeout, _ := parseTime(text) // checked when it was read
			return timeout
		}
	}
	return 0
}

// AcceptsVariable reports whether a client may set an environment variable.
func (s Settings) AcceptsVariable(name string) bool {
	return slices.ContainsFunc(s.Args("acceptenv"), func(pattern string) bool { return authorized.MatchName(pattern, name) })
}
