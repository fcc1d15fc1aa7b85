package application

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

const (
	// clientPatience is longer than the proxy holds a request.
	clientPatience = 30 * time.Second
	// clientPause is between two writes of a client.
	clientPause = 200 * time.Millisecond
)

// TestAFailedUpgradeLosesNoWrite has a few fixed steps of TestUpgradesUnderWriters, without the proxy.
func TestAFailedUpgradeLosesNoWrite(t *testing.T) {
	need.Programs(t, "/usr/bin/restic")
	sequence.Replay(t, func(t *testing.T) sequence.World {
		o := newNotesNodes(t, 1)
		o.push("restic/restic:0.20.0", o.layer(nil, "/usr/bin/restic"), v1.Config{})
		o.Check(os.Mkdir(o.Nodes[0].Dir+"/var/snapshots", 0o700))
		return newShelf(o, o.Nodes[0], "/var/snapshots")
	}, `
		notes new checked
		notes upgrade broken; notes power migrating 500
		notes upgrade good
	`)
}

// Notes is an application of testdata/notebook that clients write to all the time, and the oracle for it.
type notes struct {
	*shelf
	name, dir        string
	shape            shape
	appPort, webPort int
	mailbox          string // its URL
	volume           string // the directory with the data, as the test sees it
	authors, mail    *authors

	pushed, serving int      // versions
	served          []string // the versions that have ever been in effect, in their order
	hasEnded        bool     // after a violation
}

// newNotes writes the first version, and does not deploy it.
func (s *shelf) newNotes(name string, shape shape) *notes {
	s.created++
	n := &notes{
		shelf: s, name: name, dir: s.Dir + "/" + name, shape: shape, appPort: 7000 + s.created, webPort: 8000 + s.created,
		authors: newAuthors(s.T, "r"), mail: newAuthors(s.T, "m"), serving: 1, served: []string{"1"},
	}
	for _, service := range []string{"app", "web"} {
		s.PointDNS(service+"."+name+".test", s.Nodes[0].Address)
	}
	if shape.Has(fetching) {
		listener, err := net.Listen("tcp", lab.Gateway+":0")
		s.Check(err)
		box := &mailbox{}
		s.Serve(listener, box)
		n.mailbox = "http://" + listener.Addr().String()
		n.mail.keepWriting("worker", clientPause, box.send)
	}
	n.release("good")
	return n
}

// open follows the first deploy. It finds the data, and starts the clients.
func (n *notes) open() {
	keeper := "app"
	if n.shape.HasDatabase() {
		keeper = "db"
	}
	n.volume = n.home.Dir + n.home.Run(fmt.Sprintf(`realpath "$(docker inspect -f '{{(index .Mounts 0).Source}}' %s-%s-1)"`, n.name, keeper))
	if n.shape.Has(crowded) {
		n.writeAttachments()
	}
	ports := map[string]int{"web": n.webPort}
	if !n.shape.Has(inner) {
		ports["app"] = n.appPort
	}
	for service, port := range ports {
		n.connect(service, &http.Transport{}, n.url(port))
		if n.shape.Has(proxied) {
			n.connect("proxy to "+service, n.visitor, "https://"+service+"."+n.name+".test")
		}
	}
}

func (n *notes) url(port int) string { return fmt.Sprint("http://", n.home.Address, ":", port) }

// connect starts three clients: with a connection for each request, with keep-alive, and with a stream.
func (n *notes) connect(name string, transport *http.Transport, url string) {
	fresh, kept := transport.Clone(), transport.Clone()
	fresh.DisableKeepAlives, kept.DisableKeepAlives = true, false
	n.authors.keepWriting(name, clientPause, posting(&http.Client{Transport: fresh, Timeout: clientPatience}, url))
	n.authors.keepWriting(name+", keep-alive", clientPause, posting(&http.Client{Transport: kept, Timeout: clientPatience}, url))
	n.authors.keepWriting(name+", stream", clientPause, streaming(kept, url))
}

func (n *notes) end() {
	n.hasEnded = true
	n.authors.leave()
	n.mail.leave()
}

// awaitMoment reports whether a moment has come before ctx has ended. "returning" is when the earlier data is in place again.
func (n *notes) awaitMoment(ctx context.Context, moment string) bool {
	isMigrated := func() bool {
		schema, _ := os.ReadFile(n.volume + "/schema") // it is missing during a swap
		return strings.TrimPrefix(string(schema), "dirty ") != strconv.Itoa(n.serving)
	}
	conditions := map[string][]func() bool{
		"closing":   {n.isClosed},
		"migrating": {isMigrated},
		"returning": {isMigrated, func() bool { return !isMigrated() }},
		"opening":   {n.isClosed, func() bool { return !n.isClosed() }},
	}
	for _, holds := range conditions[moment] {
		for !holds() {
			if !clock.Sleep(ctx, 10*time.Millisecond) {
				return false
			}
		}
	}
	return true
}

// isClosed only times the accidents. No verdict depends on it.
func (n *notes) isClosed() bool {
	_, err := os.Stat(n.home.Dir + "/var/lib/corebox/compose/" + n.name + "/entrance")
	return err == nil
}

// settle waits until the rollout has ended, and then until each client has got in. The rollout must end by the deadline.
func (n *notes) settle(deadline time.Time) error {
	var endedAt time.Time
	check := func() error {
		if err := n.isAtRest(); err != nil {
			endedAt = time.Time{}
			return err
		}
		if endedAt.IsZero() {
			endedAt = time.Now()
		}
		return errors.Join(n.authors.haveWrittenSince(endedAt), n.mail.haveWrittenSince(endedAt))
	}
	for ; ; time.Sleep(300 * time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) && time.Since(endedAt) > clientPatience/3 {
			log, _ := n.home.Try(fmt.Sprintf("appctl status -p %s; docker ps -a | grep %[1]s-; journalctl --no-pager -u noded -u boxd | grep %[1]s | tail -n 30", n.name)) // as much as there is
			return sequence.Violated("not open again", err.Error()+"\n"+log)
		}
	}
}

func (n *notes) isAtRest() error {
	output, err := n.command("group", "list", "-o", "json").Output()
	var groups []struct{ Name, Phase string }
	if json.Unmarshal(output, &groups) != nil {
		return fmt.Errorf("cannot list the groups: %v", err)
	}
	for _, g := range groups {
		if g.Name == n.name && g.Phase != "done" && g.Phase != "reverted" {
			return fmt.Errorf("the rollout is %s", g.Phase)
		}
	}
	return nil
}

// list returns the version that serves, and the records on one of its pages.
func (n *notes) list(page string) (version string, records []string, err error) {
	text, err := call(n.T.Context(), &http.Client{Timeout: clientPatience}, http.MethodGet, n.url(n.webPort)+page)
	if err != nil {
		return "", nil, sequence.Violated("broken version", page+": "+err.Error())
	}
	version, text, _ = strings.Cut(text, "\n")
	return version, strings.Fields(text), nil
}

// judge takes the versions that may serve now, and returns all violations.
func (n *notes) judge(allowed ...int) error {
	version, _, err := n.list("/records")
	if err != nil {
		return err
	}
	n.serving, err = strconv.Atoi(version)
	n.Check(err)
	if !slices.Contains(allowed, n.serving) {
		return sequence.Violated("wrong version", fmt.Sprintf("%d serves, and not one of %v", n.serving, allowed))
	}
	n.served = slices.Compact(append(n.served, version))

	receipts := n.authors.acknowledged()
	violations := []error{n.judgeClients(receipts), n.mustList("/records", "lost write", receipts), n.mustList("/mail", "lost mail", n.mail.acknowledged())}
	if n.shape.Has(unmounted) { // a new version begins a new journal, as with Docker
		maps.DeleteFunc(receipts, func(_, by string) bool { return by != version })
		violations = append(violations, n.mustList("/journal", "lost file in no mount", receipts))
	}
	if n.shape.Has(crowded) {
		violations = append(violations, n.judgeAttachments())
	}
	return errors.Join(violations...)
}

// mustList takes the receipts, which its caller has read BEFORE the page.
func (n *notes) mustList(page, kind string, receipts map[string]string) error {
	_, records, err := n.list(page)
	if err != nil {
		return err
	}
	lost := maps.Clone(receipts)
	for _, record := range records {
		delete(lost, record)
	}
	if len(lost) > 0 {
		versions := slices.Compact(slices.Sorted(maps.Values(lost)))
		return sequence.Violated(kind, fmt.Sprintf("%s of the version %d lacks %d of %d records, which the versions %v have acknowledged", page, n.serving, len(lost), len(receipts), versions))
	}
	return nil
}

func (n *notes) judgeClients(receipts map[string]string) error {
	for record, version := range receipts {
		if !slices.Contains(n.served, version) {
			return sequence.Violated("early client", fmt.Sprintf("the version %s has acknowledged %s, and was taken back", version, record))
		}
	}
	var longest time.Duration
	for name, way := range n.authors.review() {
		if way.isRude {
			return sequence.Violated("503 without Retry-After", fmt.Sprint(name, " got the statuses ", way.statuses))
		}
		longest = max(longest, way.longest)
	}
	n.T.Logf("%s: version %d serves, %d records are acknowledged, and a client has waited for %v", n.name, n.serving, len(receipts), longest.Round(10*time.Millisecond))
	return nil
}

// judgeAttachments expects a line in each from every migration that has lasted.
func (n *notes) judgeAttachments() error {
	var lines []byte
	for _, version := range n.served[1:] {
		lines = fmt.Appendln(lines, version)
	}
	for i := range attachments {
		found, err := os.ReadFile(n.attachmentPath(i))
		if !bytes.Equal(found, append(attachment(i), lines...)) {
			return sequence.Violated("wrong attachment", fmt.Sprintf("number %d has %d bytes, and ends in %q (%v)", i, len(found), found[max(0, len(found)-10):], err))
		}
	}
	return nil
}
