package netboot

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/iana"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
)

const (
	mac1, mac2 ID = "52:54:00:00:00:01", "52:54:00:00:00:02"
	uuid1      ID = "00112233-4455-6677-8899-aabbccddeeff"
	uuid1Wire     = "\x00\x33\x22\x11\x00\x55\x44\x77\x66\x88\x99\xaa\xbb\xcc\xdd\xee\xff"
)

func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// A fixture is a server on loopback, with a clock and a cluster that the test controls.
type fixture struct {
	*Server
	t       testing.TB
	tokens  *fakeTokens
	elapsed atomic.Int64
	payload []byte
	stop    func()
}

// newFixture does not start the upkeep, unless an option sets an interval.
func newFixture(t testing.TB, options ...func(*Server)) *fixture {
	f := &fixture{t: t, payload: make([]byte, 100<<10)}
	_, _ = rand.NewChaCha8([32]byte{}).Read(f.payload) // it never fails
	f.tokens = &fakeTokens{now: f.now}
	f.start(Dir(t.TempDir()), options...)
	return f
}

func (f *fixture) now() time.Time {
	return time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(f.elapsed.Load()))
}

func (f *fixture) pass(d time.Duration) { f.elapsed.Add(int64(d)) }

func (f *fixture) start(dir Dir, options ...func(*Server)) {
	log := logrus.New()
	log.Out = io.Discard
	server := &Server{Dir: dir, Architecture: arch.AMD64, Open: f.openFile, Cluster: f.tokens.connect, Log: log, Now: f.now, interval: time.Hour}
	for _, option := range options {
		option(server)
	}
	f.Server = server
	link := loopback(f.t)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	server.prepare(link)
	go func() { done <- server.run(ctx) }()
	f.stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(f.t, <-done)
	})
	f.t.Cleanup(f.stop)
}

func loopback(t testing.TB) *Link {
	lo, err := net.InterfaceByName("lo")
	require.NoError(t, err)
	network := netip.MustParsePrefix("127.0.0.1/8")
	l := &Link{name: "lo", index: lo.Index, address: network.Addr(), networks: []netip.Prefix{network}, mtu: 1500}
	l.dhcp, l.pxe, l.tftp = udp(t), udp(t), udp(t)
	l.http, err = net.Listen("tcp4", "127.0.0.1:0")
	require.NoError(t, err)
	l.opened = []io.Closer{l.dhcp, l.pxe, l.tftp, l.http}
	return l
}

func udp(t testing.TB) *net.UDPConn {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// openFile has a script with the host's arguments, a program, and a root that never ends.
func (f *fixture) openFile(name string, boot liveimage.Boot) (*io.SectionReader, error) {
	var data []byte
	switch name {
	case liveimage.Script:
		data = fmt.Appendf(nil, "%s %s %s %s %s", boot.URL, boot.ConfigURL, boot.ReportURL, boot.Install, boot.MAC)
	case liveimage.EFI:
		data = slices.Concat([]byte(boot.MAC), f.payload)
	case "root.erofs":
		return io.NewSectionReader(zeros{}, 0, 1<<40), nil
	default:
		return nil, fs.ErrNotExist
	}
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), nil
}

type zeros struct{}

func (zeros) ReadAt(p []byte, _ int64) (int, error) {
	clear(p)
	return len(p), nil
}

func (f *fixture) approve(id ID, a Approval, own string) {
	f.t.Helper()
	a.Expires, a.Disk = f.Now().Add(24*time.Hour), "auto"
	_, err := f.Dir.Approve(id, a, []byte(own))
	require.NoError(f.t, err)
}

// packet is a request of x86-64 UEFI firmware, unless modifiers change that.
func packet(t testing.TB, mac ID, kind dhcpv4.MessageType, modifiers ...dhcpv4.Modifier) []byte {
	address, err := net.ParseMAC(string(mac))
	require.NoError(t, err)
	p, err := dhcpv4.New(append([]dhcpv4.Modifier{
		dhcpv4.WithHwAddr(address), dhcpv4.WithMessageType(kind), withClass("PXEClient:Arch:00007:UNDI:003001"), withPlatform(iana.EFI_X86_64),
	}, modifiers...)...)
	require.NoError(t, err)
	return p.ToBytes()
}

func withClass(class string) dhcpv4.Modifier {
	return dhcpv4.WithOption(dhcpv4.OptClassIdentifier(class))
}

func withPlatform(a iana.Arch) dhcpv4.Modifier { return dhcpv4.WithOption(dhcpv4.OptClientArch(a)) }

func withIPXE() dhcpv4.Modifier { return dhcpv4.WithUserClass("iPXE", false) }

func withUUID(wire string) dhcpv4.Modifier {
	return dhcpv4.WithGeneric(dhcpv4.OptionClientMachineIdentifier, []byte(wire))
}

// offer returns the boot file for a host that is switched on, or "".
func (f *fixture) offer(mac ID, modifiers ...dhcpv4.Modifier) string {
	f.t.Helper()
	response := f.respond(packet(f.t, mac, dhcpv4.MessageTypeDiscover, modifiers...), dhcpv4.MessageTypeDiscover)
	if response == nil {
		return ""
	}
	p, err := dhcpv4.FromBytes(response)
	require.NoError(f.t, err)
	return p.BootFileName
}

// boot returns the URL of the host's directory.
func (f *fixture) boot(mac ID) string {
	f.t.Helper()
	base, found := strings.CutSuffix(f.offer(mac, withIPXE()), liveimage.Script)
	if !found {
		f.t.Fatalf("%s got no script: %q", mac, base)
	}
	return base
}

func fetch(method, url, body string, header ...string) (status int, text string, err error) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	if len(header) > 0 {
		request.Header.Set(header[0], header[1])
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(response.Body)
	return response.StatusCode, string(data), err
}

func (f *fixture) expect(want int, method, url, body string, header ...string) string {
	f.t.Helper()
	status, text, err := fetch(method, url, body, header...)
	if err != nil || status != want {
		f.t.Fatalf("%s %s: got %d %.100q, %v; want %d", method, url, status, text, err, want)
	}
	return text
}

func (f *fixture) report(base, status string) {
	f.t.Helper()
	f.expect(http.StatusOK, "POST", base+fileReport, `{"status":"`+status+`","error":"no disk"}`)
}

// load reads a config as a node does.
func load(t testing.TB, text string) *config.Config {
	t.Helper()
	report := new(document.Report)
	c := config.Load("config", []byte(text), config.Options{}, report)
	if report.Failed() {
		t.Fatalf("%s\n%s", report, text)
	}
	return c
}

func tokenIn(t testing.TB, text string) token.Token {
	t.Helper()
	c, err := join.ParseConfig(string(load(t, text).Contents[local.ConfigFile]))
	require.NoError(t, err)
	return c.Token
}

func (f *fixture) token(base string) token.Token {
	f.t.Helper()
	return tokenIn(f.t, f.expect(http.StatusOK, "GET", base+fileConfig, ""))
}

func (f *fixture) listed(id ID) Host {
	f.t.Helper()
	require.NoError(f.t, f.keepLink())
	hosts, err := f.Dir.List(f.Now())
	require.NoError(f.t, err)
	at := slices.IndexFunc(hosts, func(h Host) bool { return h.ID == id })
	if at < 0 {
		return Host{}
	}
	return hosts[at]
}

func (f *fixture) wantState(id ID, state State, problem string) {
	f.t.Helper()
	h := f.listed(id)
	if h.State != state || !strings.Contains(h.Problem, problem) || (h.Problem == "") != (problem == "") {
		f.t.Fatalf("%s is %q with the problem %q, want %q with %q", id, h.State, h.Problem, state, problem)
	}
}

// fakeTokens is a cluster's list of tokens. TestTenHostsJoin uses a real one.
type fakeTokens struct {
	now     func() time.Time
	down    atomic.Bool
	mu      sync.Mutex
	tickets []authority.Ticket
	// beforeRevoking stands for a join that wins the race.
	beforeRevoking func(*authority.Ticket)
}

func (c *fakeTokens) connect(ctx context.Context, use func(context.Context, Tokens) error) error {
	if c.down.Load() {
		return fmt.Errorf("no quorum")
	}
	return use(ctx, c)
}

func (c *fakeTokens) NewToken(_ context.Context, ttl time.Duration, terms authority.Ticket) (token.Token, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, err := token.Founding([]string{"192.0.2.1"}, terms.Uses, c.now().Add(ttl))
	terms.ID, terms.Expires = t.ID(), t.Expires
	c.tickets = append(c.tickets, terms)
	return t, err
}

func (c *fakeTokens) Tickets(context.Context) ([]authority.Ticket, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.tickets), nil
}

func (c *fakeTokens) RevokeToken(_ context.Context, id string) error {
	c.edit(id, func(t *authority.Ticket) {
		if c.beforeRevoking != nil {
			c.beforeRevoking(t)
		}
		t.Expires = c.now()
	})
	return nil
}

func (c *fakeTokens) edit(id string, change func(*authority.Ticket)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.tickets[slices.IndexFunc(c.tickets, func(t authority.Ticket) bool { return t.ID == id })])
}

func (c *fakeTokens) spend(id string) { c.edit(id, func(t *authority.Ticket) { t.Used++ }) }

// usable returns the tickets that would admit a node now.
func (c *fakeTokens) usable() []authority.Ticket {
	all, _ := c.Tickets(context.Background()) // it never fails
	return slices.DeleteFunc(all, func(t authority.Ticket) bool { return t.Used >= t.Uses || !c.now().Before(t.Expires) })
}
