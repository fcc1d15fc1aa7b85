package dig

import (
	"bufio"
	"bytes"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/applets/network/dig/internal/dig/digtest"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

const zone = `$ORIGIN example.test.
$TTL 300
@ IN SOA ns1 admin 2024010100 3600 600 86400 60
@ IN NS ns1
@ IN NS ns2.far.test.
@ IN MX 10 mail
@ IN MX 20 a.very.long.name.of.a.mail.exchanger
@ IN TXT "v=spf1 -all" "two \"quoted\" ; parts\\"
@ IN CAA 0 issue "ca.example"
@ IN HINFO "PC" "Linux"
@ IN DNSKEY 257 3 13 mdsswUyr3DPW132mOi8V9xESWE8jTo0dxCjjnopKl+GqJxpVXckHAeF+KkxLbxILfDLUT0rAK9iUzy1L53eKGQ==
@ IN DS 12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
@ IN RP admin host
@ IN AFSDB 1 host
@ IN NSEC host A NS SOA MX
@ IN NAPTR 100 10 "u" "E2U+sip" "!^.*$!sip:info@example.com!" .
ns1 IN A 127.0.0.1
www 60 IN CNAME host
host IN A 192.0.2.1
host IN A 192.0.2.2
host IN AAAA 2001:db8::1
six IN AAAA 2001:db8::6
_http._tcp IN SRV 0 5 80 host
_443._tcp IN TLSA 3 1 1 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
ssh IN SSHFP 4 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
signed IN RRSIG A 13 3 300 20300101000000 20240101000000 12345 example.test. mdsswUyr3DPW132mOi8V9xESWE8jTo0dxCjjnopKl+GqJxpVXckHAeF+KkxLbxILfDLUT0rAK9iUzy1L53eKGQ==
svc IN SVCB 1 host alpn=h2,h3 port=443 ipv4hint=192.0.2.1,192.0.2.2 key65000=text
svc IN HTTPS 1 . alpn=h2 no-default-alpn
odd IN TYPE65280 \# 4 01020304
moved IN DNAME far.test.
big IN A 192.0.2.9
1.2.0.192.in-addr.arpa. IN PTR host
1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa. IN PTR host
`

// What differs from run to run, or between the two programs.
var changing = regexp.MustCompile(`(?m)^\n; <<>>.*$|, id: \d+$|^;; Query time: .*$|^;; WHEN: .*$`)

// TestSameAsBIND gives the same arguments to both programs, and the same server.
func TestSameAsBIND(t *testing.T) {
	clitest.UseLocked(t)
	lines := zone
	for length := 1; length < 30; length++ { // over every tab stop
		lines += fmt.Sprintf("%s IN A 192.0.2.1\n", strings.Repeat("n", length))
	}
	server := digtest.Serve(t, lines)
	compare := func(name string, main func(*cli.Call) error, args string, own ...string) {
		t.Helper()
		all := append(own, strings.Fields(args)...)
		theirs, err := exec.Command("/usr/bin/"+name, all...).Output()
		if _, ended := err.(*exec.ExitError); err != nil && !ended {
			t.Fatalf("cannot run Debian's %s, which scripts/needs lists: %v", name, err)
		}
		var ours bytes.Buffer
		c := &cli.Call{Name: name, Args: all, Out: bufio.NewWriter(&ours), Err: &ours}
		if failed := main(c); (failed == nil) != (err == nil) {
			t.Errorf("%s %s: our error is %v, theirs %v", name, args, failed, err)
		}
		c.Out.Flush()
		got, want := changing.ReplaceAllString(ours.String(), "X"), changing.ReplaceAllString(string(theirs), "X")
		if got != want {
			t.Errorf("%s %s\n--- corebox\n%s\n--- BIND\n%s", name, args, got, want)
		}
	}
	port := fmt.Sprint(server.Port())
	questions := `example.test SOA example.test NS example.test MX example.test TXT example.test CAA example.test ANY
		www.example.test A www.example.test CNAME host.example.test AAAA _http._tcp.example.test SRV
		_443._tcp.example.test TLSA ssh.example.test SSHFP signed.example.test RRSIG svc.example.test SVCB
		svc.example.test HTTPS odd.example.test TYPE65280 nothing.example.test A ssh.example.test A`
	for length := 1; length < 30; length++ {
		questions += " " + strings.Repeat("n", length) + ".example.test"
	}
	for _, flags := range []string{"+short", "+noall +answer", "+nocmd"} {
		compare("dig", Main, flags+" "+questions, "@127.0.0.1", "-p", port)
	}
	for _, args := range []string{
		"-x 192.0.2.1", "-x 2001:db8::1", "-x 192.0.2.77 +short", "-t mx example.test", "mx example.test", "-q host.example.test -c IN -t A",
		"host.example.test in aaaa", "host.example.test +dnssec", "host.example.test +noedns", "host.example.test +norec",
		"host.example.test +tcp", "host.example.test +vc +short", "big.example.test +noall +answer", "big.example.test +short",
		"host.example.test +nocomments", "host.example.test +noquestion", "host.example.test +nostats",
		"host.example.test +nocomments +noquestion +nostats", "host.example.test +noall +comments", "host.example.test +noall +stats",
		"host.example.test www.example.test", "+short host.example.test six.example.test aaaa", "host.example.test +time=3 +tries=2 +bufsize=4096",
		"",
	} {
		compare("dig", Main, args, "@127.0.0.1", "-p", port)
	}
	for _, args := range []string{
		"host.example.test.", "www.example.test.", "ns1.example.test.", "six.example.test.", "nothing.example.test.", "192.0.2.1", "2001:db8::1",
		"-type=mx example.test.", "-type=ns example.test.", "-type=txt example.test.", "-type=soa example.test.",
		"-type=srv _http._tcp.example.test.", "-type=aaaa host.example.test.", "-type=aaaa ns1.example.test", "-type=cname www.example.test.",
		"-type=any example.test.", "-type=txt ssh.example.test", "ssh.example.test", "192.0.2.77", "-type=dname moved.example.test.", "-type=ptr 192.0.2.1", "-type=mx nothing.example.test",
	} {
		compare("nslookup", Nslookup, args+" 127.0.0.1", "-port="+port)
	}
}
