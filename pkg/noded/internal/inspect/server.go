// Package inspect is the part of noded that shows a node's logs and containers to operators, for
// nodectl logs and nodectl ps, that carries out nodectl restart, reboot, exec and run, and that
// tells nodectl group what a Compose project would run into, and whether it runs.
// It runs on each node, where package agent serves it on layout.InspectPort.
// Package nodeapi has the table of its routes.
package inspect

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/net/netutil"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/relay"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	maxConnections = 64 + maxRelays
	maxRequests    = 16 // each may run a journalctl
	// maxSessions is apart from maxRequests, so that idle shells cannot keep deploys and logs out.
	maxSessions = 16
	// maxRelays is too, because a relay carries requests to this node as well.
	maxRelays = 64
	// recheck is how often the certificate of a running request is verified again.
	recheck = time.Second
	// maxStall is how long a client may keep its slot without reading.
	maxStall = time.Minute
)

// A Server serves one node.
type Server struct {
	Root        local.Root
	Node        string
	Record      func(events.Event)               // may be nil
	Certificate func() (*tls.Certificate, error) // the node's
	Trust       func() registry.Trust
	IsReplica   func(node string) bool
	Log         *logrus.Entry
	Meter       *workload.Meter
	Repair      func(ctx context.Context, group string) (project.Verdict, error)
	Reapply     func(ctx context.Context, group string) error // asks for a turn that repairs drift
	Visit       func(ctx context.Context, group string) []project.FreshVisit
	Relay       relay.Server
	// OrderUpgrade is nil on a node without a replica.
	OrderUpgrade func(context.Context, upgrades.Request, upgrades.Caller) (upgrades.Orders, error)

	stall     time.Duration // zero is maxStall
	receiving *sync.Mutex   // an upgrade
	keeping   *sync.Mutex   // a bundle for the cluster
}

// Serve runs until ctx ends.
func (s Server) Serve(ctx context.Context, listener net.Listener) error {
	s.stall, s.receiving, s.keeping = cmp.Or(s.stall, maxStall), new(sync.Mutex), new(sync.Mutex)
	m := &mux{server: s, requests: make(slots, maxRequests), sessions: make(slots, maxSessions), relays: make(slots, maxRelays)}
	s.handle(m)
	defer func() { // until the sessions have ended their commands
		for range maxSessions {
			m.sessions <- struct{}{}
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	server := &http.Server{
		Handler: m, ReadHeaderTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10, ErrorLog: log.New(io.Discard, "", 0),
		BaseContext: func(net.Listener) context.Context { return ctx }, IdleTimeout: 3 * local.KeptIdle,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // Serve returns the result
	return server.Serve(tls.NewListener(bulk.Listener(netutil.LimitListener(listener, maxConnections)), &tls.Config{
		// Each route verifies the certificate, and can tell the client why it refuses.
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.Certificate() },
	}))
}

// handle gives each row of the table its handler.
func (s Server) handle(m *mux) {
	serve(m, nodeapi.Logs, s.logs)
	serve(m, nodeapi.Containers, all(s.containers))
	serve(m, nodeapi.RestartName, s.restart)
	serve(m, nodeapi.PlanRestart, s.planRestart)
	serve(m, nodeapi.Reboot, s.reboot)
	serve(m, nodeapi.GetBaseline, one(s.baseline))
	serve(m, nodeapi.PassGate, one(s.passGate))

	serve(m, nodeapi.GetUpgrade, one(s.upgradeFacts))
	serve(m, nodeapi.SendUpgrade, s.receiveUpgrade)
	serve(m, nodeapi.ConfirmVersion, s.confirmVersion)
	serve(m, nodeapi.CommandUpdater, s.commandUpdater)
	serve(m, nodeapi.KeepBundle, s.keepBundle)
	serve(m, nodeapi.OrderUpgrade, s.orderUpgrade)

	serve(m, nodeapi.Drift, all(drift))
	serve(m, nodeapi.Strays, all(strays))
	serve(m, nodeapi.Logins, one(logins))
	serve(m, nodeapi.SecretUsers, all(secretUsers))
	serve(m, nodeapi.Preview, one(preview))
	serve(m, nodeapi.Losses, one(losses))
	serve(m, nodeapi.Reapply, s.reapply)

	serve(m, nodeapi.AllVitals, s.allVitals)
	serve(m, nodeapi.AllData, all(s.allData))
	serve(m, nodeapi.AllDataInDetail, all(s.allDataInDetail))
	serve(m, nodeapi.Vitals, all(s.vitals))
	serve(m, nodeapi.Data, all(s.data))
	serve(m, nodeapi.Visits, all(s.visits))
	serve(m, nodeapi.Foresee, all(s.foresee))
	serve(m, nodeapi.Repair, one(s.repair))
	serve(m, nodeapi.Wait, one(s.waitOfUpgrade))
	serve(m, nodeapi.OpenNow, s.openNow)
	serve(m, nodeapi.DeleteLeftovers, all(s.deleteLeftovers))
	serve(m, nodeapi.Transfer, s.transfer(project.TransferVerb))
	serve(m, nodeapi.BackUp, s.transfer(project.BackUpVerb))

	serve(m, nodeapi.Exec, sessionVerb{s, "exec", session.running, session.exec}.serve)
	serve(m, nodeapi.Run, sessionVerb{s, "run", session.newName, session.run}.serve)
	serve(m, nodeapi.Copy, sessionVerb{s, "cp", session.running, session.copy}.serve)
	serve(m, nodeapi.CopyStopped, sessionVerb{s, "cp-stopped", session.noContainer, session.copy}.serve)
	serve(m, nodeapi.Salvage, sessionVerb{s, "salvage", session.noContainer, session.copy}.serve)
	serve(m, nodeapi.Forward, sessionVerb{s, "forward", session.running, session.forward}.serve)
	serve(m, nodeapi.Relay, s.relay)

	serve(m, nodeapi.Route[none, none]{Pattern: "/"}, func(context.Context, none, *response[none]) error {
		return statusError{http.StatusNotFound, errcode.NotFound.Mark(errors.New("the node has no such route"))}
	})
}
