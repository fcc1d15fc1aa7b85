package apps

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/fleet/coordinator"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// deadline ends a command or a wait that hangs. On a quiet host they take a second or less.
const deadline = 90 * time.Second

var (
	nodeNames = []string{"n1", "n2", "n3"}
	domains   = []string{"a.test", "b.test"}
)

// A cluster has a real store, coordinator and followers, and models of the nodes. It runs one application.
type cluster struct {
	t        *testing.T
	kvd      *storetest.Store
	store    *clientv3.Client
	access   local.Access
	running  sync.WaitGroup
	dataNode string // of the next source
	// destination is that of the cluster's setting for backups, if it has one.
	destination string
	// onRequest is called before a node handles a request of package transfer.
	onRequest func(context.Context, transfer.Verb)

	mu        sync.Mutex
	nodes     map[string]*node
	snapshots []snapshot
	rows      int // how many have been written
	jobs      int // how many have run
	faults
	events
}

type faults struct {
	// broken is a service that fails to start, in the first document that starts it.
	broken, brokenDocument string
	backupsFail            bool
	loadsFail              bool
	cannotLogIn            bool          // so that an inherited backup has to stop db
	visit                  project.Visit // of every domain
	crashed                string        // a service that has passed its trial, and does not run
	exited                 string        // a service that does not run, of which its node has not told the store yet
	gate                   chan struct{} // no turn begins until it is closed
}

// events are what the nodes have done since the last call of reset.
type events struct {
	effects     int
	written     []int
	fetches     []transfer.Request
	interrupted map[string]bool
	// irreversible has the services that have taken such a step, and unsaved the rows that no snapshot had then, despite backups.
	irreversible []string
	unsaved      []int
	// exposed has the rows that no snapshot had when a new image started, despite backups.
	exposed      []int
	hadTwoOwners bool
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, kvd: storetest.Start(t), access: operatorAccess(t), nodes: map[string]*node{}}
	c.store = c.kvd.Client()
	c.reset()
	t.Cleanup(c.running.Wait)
	c.put(layout.SecretIndex+"token", []byte("{}"))
	for at, name := range nodeNames {
		c.put(layout.Nodes+name, encode(registry.Node{Name: name, MachineID: name, Replica: true, Address: netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + at)})}))
		c.nodes[name] = &node{
			cluster: c, name: name, isDown: true,
			groups: map[string]assignment{}, trials: map[string]assignment{}, volumes: map[string]volume{}, displaced: map[string]volume{},
		}
		c.boot(name)
	}
	c.running.Go(func() {
		runner.Runner{Store: c.store, Node: "n1", TTL: time.Hour, Log: storetest.Quiet()}.Run(t.Context(), coordinator.Election(storetest.Quiet()))
	})
	return c
}

// operatorAccess has a certificate, because the judge asks the nodes only for an operator.
func operatorAccess(t *testing.T) local.Access { return accessAs(t, layout.Operator) }

func accessAs(t *testing.T, role layout.Role, groups ...string) local.Access {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{Organization: []string{string(role)}, OrganizationalUnit: groups}}
	cert, err := x509.CreateCertificate(strings.NewReader(strings.Repeat("serial", 10)), template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	name := filepath.Join(t.TempDir(), "operator.pem")
	both := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	require.NoError(t, os.WriteFile(name, both, 0o600))
	return local.Access{Cert: name, Key: name}
}

func (c *cluster) put(key string, value []byte) {
	_, err := c.store.Put(c.t.Context(), key, string(value))
	require.NoError(c.t, err)
}

func (c *cluster) delete(key string) {
	_, err := c.store.Delete(c.t.Context(), key)
	require.NoError(c.t, err)
}

func (c *cluster) locked(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *cluster) reset() {
	c.locked(func() { c.faults, c.events = faults{}, events{interrupted: map[string]bool{}} })
}

// boot starts a node that is down. Like noded, it holds db until the store has said whose that is.
func (c *cluster) boot(name string) {
	n := c.nodes[name]
	c.locked(func() {
		n.isDown = false
		for group, a := range n.groups {
			if _, exists := a.services["db"]; exists {
				n.hold.group, n.hold.move = group, "boot"
			}
		}
	})
	c.report(name)
	ctx, cancel := context.WithCancel(c.t.Context())
	ended := make(chan struct{})
	n.unfollow = func() { cancel(); <-ended }
	c.running.Go(func() {
		defer close(ended)
		follower.Follow(ctx, c.store, name, n.machine, storetest.Quiet())
	})
}

func (c *cluster) powerOff(name string) {
	c.nodes[name].unfollow()
	c.locked(func() { c.nodes[name].isDown = true })
	c.delete(layout.Live + name)
}

// report writes the status of a node, in which web fails its check in some applications.
func (c *cluster) report(name string, sick ...string) {
	status := registry.Status{Compose: project.BaseAbility}
	for _, application := range sick {
		subject := finding.Subject{Application: application, Service: "web"}
		status.Findings = append(status.Findings, finding.Finding{Kind: finding.Check, Subject: subject, Severity: finding.Problem, Cause: "status 500"})
	}
	c.put(layout.Live+name, encode(status))
}

// certify gives the proxy its certificates on every node, whenever it runs.
func (c *cluster) certify(ctx context.Context) error {
	all := map[string]project.Certificate{}
	for _, domain := range domains {
		all[domain] = project.Certificate{Expires: time.Now().Add(24 * time.Hour), Revision: 1 << 20}
	}
	var puts []clientv3.Op
	for _, name := range nodeNames {
		puts = append(puts, clientv3.OpPut(layout.Runs+project.ProxyReports+name+"/certificates", string(encode(all))))
	}
	_, err := c.store.Txn(ctx).Then(puts...).Commit()
	return err
}

// settle waits until no rollout has anything left to do, and reports whether all nodes have what they should.
func (c *cluster) settle() (isCurrent bool) {
	ctx := c.t.Context()
	for began := time.Now(); ; <-time.After(10 * time.Millisecond) {
		cache, err := records.Load(ctx, c.store, true)
		require.NoError(c.t, err)
		isBusy, isCurrent := false, true
		for name, group := range cache.Groups {
			s := cache.State().Status(name)
			isBusy = isBusy || !s.Settled() || s.Busy() && s.Phase != rollout.Paused || !s.Target.Is(group.Latest())
			isCurrent = isCurrent && s.Problem == "" && !slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Standing != rollout.Current })
		}
		if isBusy {
			require.Less(c.t, time.Since(began), deadline, "a rollout does not end: %s", encode(cache.State()))
			continue
		}
		for _, n := range c.nodes {
			c.locked(func() { err = n.settle(ctx) })
			require.NoError(c.t, err)
		}
		return isCurrent
	}
}

// write adds a row wherever db runs. The caller has the mutex.
func (c *cluster) write() {
	c.eachContainer(func(n *node, _ string, s container) {
		if s.Name == "db" && n.runs(s) {
			d := decode(s.Service)
			c.rows++
			c.written = append(c.written, c.rows)
			n.volumes[d.Volume] = volume{d.Volume, d.Image, append(slices.Clone(n.volumes[d.Volume].Rows), c.rows)}
		}
	})
}

func (c *cluster) eachContainer(visit func(n *node, group string, s container)) {
	for _, name := range slices.Sorted(maps.Keys(c.nodes)) {
		for group, a := range c.nodes[name].groups {
			for _, s := range a.services {
				visit(c.nodes[name], group, s)
			}
		}
	}
}

// noteRunning follows each change of a node.
func (c *cluster) noteRunning() {
	running := c.observe().Running
	c.hadTwoOwners = c.hadTwoOwners || running["db"] > 1
	for _, name := range []string{"db", "web"} {
		c.interrupted[name] = c.interrupted[name] || running[name] == 0
	}
}

// noteIrreversible comes BEFORE such a step of a service.
func (c *cluster) noteIrreversible(service string) {
	c.irreversible = append(c.irreversible, service)
	c.unsaved = append(c.unsaved, c.unsavedRows()...)
}

// unsavedRows returns those that the last snapshot lacks, if db has backups.
func (c *cluster) unsavedRows() []int {
	v := c.observe()
	var saved []int
	if len(c.snapshots) > 0 {
		saved = c.snapshots[len(c.snapshots)-1].data.Rows
	}
	if v.SavedTo == "" {
		return nil
	}
	return missing(v.Rows, saved)
}

// setBackups gives the cluster its setting.
func (c *cluster) setBackups() {
	c.locked(func() { c.destination = "s3:all" })
	setting := project.ClusterBackup{Backup: project.Backup{Schedule: "@daily", Repository: c.destination, Image: new(image("restic", "1"))}, Password: "secret"}
	c.put(layout.Backups, encode(setting.Public()))
	c.put(layout.BackupsAccess, encode(setting))
}

// repositoryOf takes the one that db declares.
func (c *cluster) repositoryOf(group, declared string) string {
	if declared == "" && c.destination != "" {
		return c.destination + "/" + group
	}
	return declared
}

// A view is the application as its nodes have it. The store has no part in it.
type view struct {
	file
	Name, Owner string
	Rows        []int
	SavedTo     string         // the repository that it declares or inherits
	HasSchedule bool           // for its backups
	Running     map[string]int // on how many nodes
	Scale       map[string]int
}

func (c *cluster) observe() view {
	v := view{Running: map[string]int{}, Scale: map[string]int{}}
	c.eachContainer(func(n *node, group string, s container) {
		if group == project.ProxyGroup {
			return
		}
		d := decode(s.Service)
		v.Name, v.Scale[s.Name] = group, d.Scale
		if n.runs(s) {
			v.Running[s.Name]++
		}
		switch s.Name {
		case "db":
			v.DB, v.Volume, v.Repository, v.SavedTo = d.Image, d.Volume, d.Repository, c.repositoryOf(group, d.Repository)
			v.HasSchedule = v.SavedTo != "" && d.Scale > 0
			v.Owner, v.Rows = v.Owner+n.name, n.volumes[d.Volume].Rows
		case "web":
			v.Web, v.Domain, v.Port, v.Password = d.Image, d.Domain, d.Port, d.Password
		case "migrate":
			v.Migration = d.Image
		}
	})
	return v
}

func (c *cluster) view() (v view) {
	c.locked(func() { v = c.observe() })
	return v
}

// missing returns the rows that a list lacks.
func missing(rows, list []int) []int {
	return slices.DeleteFunc(slices.Clone(rows), func(row int) bool { return slices.Contains(list, row) })
}

// A command is one call of appctl or nodectl.
type command struct {
	plan.Intent
	file      *file
	isNodectl bool
	answer    string // of a person, "yes" or "no"; a script has none
	// meanwhile is called between the plan and its run.
	meanwhile func()
	kv        func(clientv3.KV) clientv3.KV
}

// An outcome is what the operator has seen of a command.
type outcome struct {
	err       error
	isRefused bool // it has failed before its run
	wasAsked  bool
	risks     []plan.Risk
	output    []string
}

// do may be called by several goroutines.
func (c *cluster) do(cmd command) (o outcome) {
	ctx, cancel := context.WithTimeout(c.t.Context(), deadline)
	defer cancel()
	var printing sync.Mutex
	say := func(line string) {
		printing.Lock()
		defer printing.Unlock()
		o.output = append(o.output, line)
		// The coordinator deletes the reports of a proxy that it does not know. One whose node was down starts without a command.
		if strings.HasPrefix(line, project.ProxyGroup+": revision") || strings.HasPrefix(line, "https: ") {
			_ = c.certify(ctx) // the judge would miss them
		}
	}
	client := &Client{
		Store: c.store, Access: c.access, Nodes: c, Author: "test", Words: Words{OfNodectl: cmd.isNodectl}, Say: say, Warn: say,
		Table: func(*Change) error { return nil }, Progress: func(int64, int64) {}, patience: time.Nanosecond,
	}
	if cmd.answer != "" {
		client.Ask = func() bool {
			o.wasAsked = true
			return cmd.answer == "yes"
		}
	}
	if cmd.kv != nil {
		client.Store = c.kvd.Client()
		client.Store.KV = cmd.kv(client.Store.KV)
	}
	if cmd.Verb == plan.Restart {
		cmd.Timeout = time.Second
	}
	if cmd.meanwhile == nil {
		cmd.meanwhile = func() {}
	}
	if cmd.file != nil {
		cmd.Source = Source{Files: []string{filepath.Join(c.t.TempDir(), "compose.yaml")}, Log: io.Discard}
		require.NoError(c.t, os.WriteFile(cmd.Source.Files[0], encode(source{File: *cmd.file, DataNode: c.dataNode}), 0o600))
	}
	if cmd.Verb == plan.Rotate || cmd.Verb == plan.RemoveNode {
		c.around(ctx, client, cmd, &o)
		return o
	}
	change, err := client.Propose(ctx, cmd.Intent)
	if err != nil {
		o.err, o.isRefused = err, true
		return o
	}
	o.risks = change.Risks
	cmd.meanwhile()
	o.err = client.Run(ctx, change)
	return o
}

func (c *cluster) around(ctx context.Context, client *Client, cmd command, o *outcome) {
	all, err := client.reader().GatherAll(ctx, cmd.Intent) // Around only prints the plans
	require.NoError(c.t, err)
	for _, found := range all {
		o.risks = append(o.risks, plan.Make(found.Facts, found.Intent).Risks...)
	}
	o.err = client.Around(ctx, cmd.Intent, func() error {
		cmd.meanwhile()
		if cmd.Verb == plan.RemoveNode {
			c.powerOff(cmd.Node)
			c.delete(layout.Nodes + cmd.Node)
			c.delete(layout.Progress + cmd.Node)
		}
		c.locked(func() {
			c.effects++
			if cmd.Verb == plan.RemoveNode {
				delete(c.nodes, cmd.Node)
			} else {
				c.interrupted["web"] = true // which uses the secret
			}
		})
		return nil
	})
}
