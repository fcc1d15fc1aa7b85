package apps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// This file is the model of a node. It does what it is told, with few guards, and notes the effects for the oracle.
// The real node has its own generator in pkg/app/reconcile/execute. The cluster's mutex guards all nodes.

type node struct {
	*cluster
	name     string
	isDown   bool
	unfollow func()

	groups map[string]assignment
	trials map[string]assignment // by group, what a revert brings back

	volumes    map[string]volume
	lastVolume string            // the one that db has last used here
	displaced  map[string]volume // by GROUP/REVISION of the restore
	staged     *swap             // waits for the trial of its document
	swapped    *swap             // a revert takes it back
	hold       struct{ group, move string }
	nodeRecords
}

type assignment struct {
	ref      string
	services map[string]container
}

// A container is a service on a node.
type container struct {
	project.Service
	definitionID string
	consent      project.Consent
	migrated     string // the document for which a migration has run or was skipped
	migrates     bool
}

// A volume has rows, and the image that has last written them.
type volume struct {
	Name, Image string
	Rows        []int
}

// A swap is a restore's exchange of a volume.
type swap struct {
	transfer.Request
	group string
	data  volume
}

type snapshot struct {
	transfer.Snapshot
	repository string
	data       volume
	definition transfer.Definition
}

func (c container) keepsRunning() bool {
	return (c.Name == "db" || c.Name == "web") && decode(c.Service).Scale > 0
}

func (n *node) runs(c container) bool {
	isHeld := c.Name == "db" && n.hold.move != ""
	return c.keepsRunning() && !n.isDown && !isHeld
}

// plan is the node's planner for one service.
func (n *node) plan(group string, next container) (step project.Step, refusal string) {
	old, exists := n.groups[group].services[next.Name]
	step.Action = project.Keep
	switch {
	case next.migrates:
		step.Action, step.Irreversible = project.Migrate, "it is a migration"
	case !next.keepsRunning():
	case !exists || !old.keepsRunning():
		step.Action = project.Create
	case !old.HasSameCode(next.Service):
		step.Action, step.Downtime = project.Replace, true
	}
	if next.Name != "db" {
		return step, ""
	}
	d := decode(next.Service)
	data := n.volumes[d.Volume]
	step.Data = []project.Data{{Name: next.Data[0], Written: len(data.Rows) > 0}}
	if refusal := n.refusalOfDebt(group, next); refusal != "" || next.consent.Arriving {
		return step, refusal
	}
	if len(data.Rows) > 0 && data.Image != d.Image && next.keepsRunning() {
		step.Irreversible = "it has data"
	}
	if n.lastVolume != d.Volume && len(n.volumes[n.lastVolume].Rows) > 0 {
		step.Leaves = []project.Data{{Name: volumeName(group, n.lastVolume), Written: true}}
		if !next.consent.EmptyVolumes {
			refusal = "would leave its data behind"
		}
	}
	return step, refusal
}

func (n *node) foresee(group string, o project.Outline) (lines []project.OutlineReply) {
	for _, s := range o.Services {
		next := container{Service: s}
		next.consent = project.Consent{EmptyVolumes: slices.Contains(o.Consents.EmptyVolumes, s.Name), Arriving: slices.Contains(o.Consents.Arriving, s.Name)}
		next.migrates = s.Once && !slices.Contains(o.Skipped, s.Name) && n.groups[group].services[s.Name].migrated != o.Document
		step, refusal := n.plan(group, next)
		lines = append(lines, project.OutlineReply{Step: &project.PlannedStep{Service: s.Name, Text: string(step.Action), Step: &step}})
		if refusal != "" {
			lines = append(lines, project.OutlineReply{Problem: &project.Problem{Service: s.Name, Text: refusal, Fatal: true}})
		}
	}
	return lines
}

// machine is the node's follower.Machine.
func (n *node) machine(ctx context.Context, r follower.Request) (reply follower.Reply, err error) {
	var gate chan struct{}
	n.locked(func() { gate = n.gate })
	if gate != nil {
		<-gate
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, d := range r.Trial.Documents {
		if err := n.readDebts(ctx); err != nil {
			return reply, err
		}
		next, err := n.assign(ctx, d.Group, d.Digest, d.Text)
		if err != nil {
			return reply, err
		}
		if strings.Contains(string(d.Text), "breaks "+n.name) {
			reply.Failure = "the config is broken"
		}
		if failure := n.try(d.Group, next, r); failure != "" {
			reply.Failure, reply.Cause = failure, errcode.Cause{Code: errcode.Crashed, Service: n.broken}
		}
	}
	for group, before := range n.trials {
		if r.Verb == follower.Try || r.Project != "" && r.Project != group {
			continue
		}
		delete(n.trials, group)
		if r.Verb == follower.Revert {
			n.swapBack(group, before)
			n.apply(group, before)
		} else if err := n.publishRecords(ctx, group); err != nil {
			return reply, err
		}
		if db, exists := n.groups[group].services["db"]; exists {
			n.lastVolume = decode(db.Service).Volume
		} else if n.hold.group == group {
			n.hold.move = ""
		}
	}
	reply.Held = map[string]string{}
	for group, a := range n.groups {
		if a.ref != "" {
			reply.Held[group] = a.ref
		}
	}
	return reply, nil
}

// assign returns what the node has after a turn.
func (n *node) assign(ctx context.Context, group, digest string, text []byte) (assignment, error) {
	next, ref := assignment{digest, map[string]container{}}, project.ParseAssignmentRef(digest)
	if !project.IsManifest(text) { // a deletion, or a config for nodes
		return next, nil
	}
	m, err := project.ParseManifest(text)
	if err != nil {
		return next, err
	}
	for name, old := range n.groups[group].services {
		if ref.Partial && ref.Keeps(old.definitionID) {
			next.services[name] = container{Service: old.Service, definitionID: old.definitionID, migrated: old.migrated}
		}
	}
	for at, e := range m.Services {
		if !ref.Services.Has(at) {
			continue
		}
		packed, err := keys.Definition(group, e.DefinitionID).Get(ctx, n.store)
		if err != nil {
			return next, err
		}
		c := container{definitionID: e.DefinitionID, consent: e.Consent, migrated: ref.Document}
		c.migrates = e.Once && !e.IsSkipped && n.groups[group].services[e.Name].migrated != ref.Document
		c.Service, err = project.ParseService(packed)
		if err != nil {
			return next, err
		}
		next.services[e.Name] = c
	}
	return next, nil
}

func (n *node) try(group string, next assignment, r follower.Request) (failure string) {
	document, steps := project.ParseAssignmentRef(next.ref).Document, map[string]project.Step{}
	for name, c := range next.services {
		step, refusal := n.plan(group, c)
		if step.Irreversible != "" && r.Limits[group+"/"+name].MustBeReversible {
			refusal = "would take a step that nobody has agreed to"
		}
		if refusal != "" && !r.Trial.Restore {
			return "service " + name + " " + refusal
		}
		steps[name] = step
	}
	if _, isOnTrial := n.trials[group]; !isOnTrial {
		n.trials[group] = n.groups[group]
	}
	_, hasDB := next.services["db"]
	switch {
	case r.Trial.Restore:
		n.swapBack(group, next)
	case n.staged != nil && n.staged.Document == document && hasDB:
		n.swapped, n.staged = n.staged, nil
		n.exchange()
		step := steps["db"]
		step.Action, step.Downtime = project.Replace, true
		steps["db"] = step
	case n.swapped != nil && n.swapped.group == group && n.swapped.Document != document:
		n.swapped = nil
	}
	for name, step := range steps {
		n.interrupted[name] = n.interrupted[name] || step.Downtime
		starts := step.Action != project.Keep && !r.Trial.Restore
		if old, existed := n.groups[group].services[name]; starts && existed && decode(old.Service).Image != decode(next.services[name].Service).Image {
			n.exposed = append(n.exposed, n.unsavedRows()...)
		}
		if starts && name == n.broken && (n.brokenDocument == "" || n.brokenDocument == document) {
			n.brokenDocument, failure = document, "service "+name+" has exited"
		} else if starts && step.Irreversible != "" {
			n.noteIrreversible(name)
		}
	}
	n.apply(group, next)
	return failure
}

func (n *node) apply(group string, next assignment) {
	n.groups[group] = next
	n.effects++
	if db, exists := next.services["db"]; exists && db.keepsRunning() && n.broken != "db" {
		d := decode(db.Service)
		n.volumes[d.Volume] = volume{d.Volume, d.Image, n.volumes[d.Volume].Rows}
	}
	n.noteRunning()
}

// exchange swaps the data of a restore in, or out again.
func (n *node) exchange() {
	s := n.swapped
	old := n.volumes[s.data.Name]
	old.Name = s.data.Name
	n.volumes[old.Name], s.data = s.data, old
	n.displaced[fmt.Sprint(s.group, "/", s.Revision)] = old
}

// swapBack undoes a restore if the node goes back to another document.
func (n *node) swapBack(group string, to assignment) {
	if s := n.swapped; s != nil && s.group == group && s.Document != project.ParseAssignmentRef(to.ref).Document {
		n.exchange()
		n.swapped = nil
	}
}

// settle starts a held db once no move can take it away.
func (n *node) settle(ctx context.Context) error {
	if n.hold.move == "" {
		return nil
	}
	goal, claim, err := records.ReadGoal(ctx, n.store, n.hold.group)
	stays := slices.ContainsFunc(goal.Services, func(p project.Placement) bool { return p.Name == "db" && p.DataNode.Node == n.name })
	if err == nil && claim.ID != n.hold.move && stays && goal.Digest == project.ParseAssignmentRef(n.groups[n.hold.group].ref).Document {
		n.hold.move = ""
		n.noteRunning()
	}
	return err
}

func (n *node) vitals(c container) project.Vitals {
	v := project.Vitals{Service: c.Name, State: project.Running, Wanted: decode(c.Service).Scale, Uptime: time.Hour}
	switch {
	case c.Once:
		v.State = project.Completed
	case v.Wanted == 0:
		v.State = project.Stopped
	case c.Name == "cron":
		v.State = project.Scheduled
	case c.Name == "db" && !n.runs(c):
		v.State, v.Problem = project.Failing, "is held"
	case c.Name == n.exited:
		v.State, v.Problem = project.Failing, "has exited"
	default:
		v.Running = v.Wanted
	}
	return v
}

// Call is that of Transport.
func (c *cluster) Call(ctx context.Context, target registry.Node, r nodeapi.Request, send func(json.RawMessage) error) (unread error) {
	each := func(value json.RawMessage) { unread = cmp.Or(unread, send(value)) }
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[target.Name]
	if n == nil || n.isDown {
		return errors.New("no route to host")
	}
	address, err := url.Parse(r.Path)
	if err != nil {
		return err
	}
	if err := n.settle(ctx); err != nil {
		return err
	}
	group := path.Base(path.Dir(address.Path))
	switch path.Base(address.Path) {
	case "foresee":
		var o project.Outline
		err = errors.Join(json.NewDecoder(r.Body).Decode(&o), n.readDebts(ctx))
		for _, line := range n.foresee(group, o) {
			each(encode(line))
		}
	case "repair":
		var v project.Verdict
		if c.crashed+c.exited != "" {
			v.Problem = "service " + c.crashed + c.exited + " has exited"
		}
		each(encode(v))
	case "losses": // it loses nothing
	case "data": // it has none besides the volumes of its services
	case "vitals":
		for _, s := range n.groups[group].services {
			each(encode(n.vitals(s)))
		}
	case "visits":
		for _, domain := range domains {
			each(encode(project.FreshVisit{Host: domain, Visit: c.visit}))
		}
	case "restart":
		group, name, _ := strings.Cut(address.Query().Get("name"), "/")
		if !n.runs(n.groups[group].services[name]) {
			return errors.New("the service is stopped or held")
		}
		n.interrupted[name] = true
		n.effects++
		each(json.RawMessage(`{"state": "restarting"}`))
	default:
		return errcode.NotFound
	}
	return cmp.Or(err, unread)
}

// Upgrade is that of Transport.
func (c *cluster) Upgrade(ctx context.Context, target registry.Node, r nodeapi.Request) (io.ReadWriteCloser, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &session{node: c.nodes[target.Name], group: path.Base(path.Dir(r.Path))}
	if s.node == nil || s.isDown {
		return nil, errors.New("no route to host")
	}
	near, far := net.Pipe()
	c.running.Go(func() { transfer.Serve(ctx, far, far, s.handle, s.end) })
	return near, nil
}

// A session is the node's side of one connection of package transfer.
type session struct {
	*node
	group string
	data  volume // what it has received, fetched or recalled
	swap  *swap
}

func (s *session) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.staged == s.swap {
		s.staged = nil
	}
}

func (s *session) handle(ctx context.Context, r transfer.Request, stream *transfer.Stream) (reply transfer.Reply, err error) {
	if s.onRequest != nil {
		s.onRequest(ctx, r.Verb)
	}
	if r.Verb == transfer.Receive {
		s.data = volume{}
		return reply, json.NewDecoder(stream).Decode(&s.data)
	}
	s.mu.Lock()
	reply, err = s.serve(ctx, r)
	s.mu.Unlock()
	if r.Verb == transfer.Send && err == nil {
		_, err = stream.Write(encode(s.data))
	}
	return reply, err
}

func (s *session) serve(ctx context.Context, r transfer.Request) (reply transfer.Reply, err error) {
	db, hasDB := s.groups[s.group].services["db"]
	needsDB := slices.Contains([]transfer.Verb{transfer.Offer, transfer.Send, transfer.Hold, transfer.BackUp}, r.Verb)
	if needsDB && !hasDB || r.Verb == transfer.Install && hasDB {
		return reply, fmt.Errorf("cannot %s, because service db has moved", r.Verb)
	}
	at := slices.IndexFunc(s.snapshots, func(made snapshot) bool { return made.ID == r.Snapshot })
	switch r.Verb {
	case transfer.Send:
		s.data = s.volumes[decode(db.Service).Volume]
		s.write() // so that only a pass over a held service has all rows
	case transfer.Hold:
		s.hold.group, s.hold.move = s.group, r.Move
		s.noteRunning()
	case transfer.Install:
		s.volumes[s.data.Name], s.lastVolume = s.data, s.data.Name
		s.effects++
	case transfer.BackUp:
		return s.backUp(ctx, db, r.Backup)
	case transfer.List:
		for _, made := range s.snapshots {
			if made.repository == decode(r.Services[0]).Repository {
				reply.Snapshots = append(reply.Snapshots, made.Snapshot)
			}
		}
	case transfer.Describe:
		reply.Definition = &s.snapshots[at].definition
	case transfer.Fetch:
		s.fetches = append(s.fetches, r)
		if s.loadsFail {
			return reply, errcode.BadSnapshot.Mark(errors.New("the dump does not load"))
		}
		if r.Services[0].Name != "db" {
			break
		}
		s.data = s.snapshots[at].data
		s.data.Name = decode(r.Services[0]).Volume
	case transfer.Rehearse:
		if s.cannotLogIn {
			return reply, errors.New("it cannot be dumped")
		}
	case transfer.Convert:
		if s.backupsFail {
			return reply, errors.New("the dump does not load")
		}
		next := decode(r.Services[0])
		s.data = volume{next.Volume, next.Image, s.volumes[decode(db.Service).Volume].Rows}
		s.write() // so that only the dump of a stopped service has all rows
	case transfer.Recall:
		s.data = s.displaced[fmt.Sprint(s.group, "/", r.Revision)]
		if r.Revision != 0 && s.data.Name == "" {
			return reply, errors.New("the node has nothing that this restore has displaced")
		}
	case transfer.Stage:
		if _, exists := s.volumes[s.data.Name]; !hasDB && !exists { // it displaces nothing, and so stays after a revert
			s.volumes[s.data.Name] = s.data
			s.effects++
			break
		}
		s.swap = &swap{r, s.group, s.data}
		s.staged = s.swap
		s.effects++
	case transfer.Examine:
		if slices.Contains(r.Names, s.crashed) {
			reply.Failures = map[string]string{s.crashed: "has exited"}
		}
	case transfer.Keep:
		s.swapped = nil
	case transfer.RunJob:
		s.jobs++
		s.effects++
	}
	return reply, nil
}

func (s *session) backUp(ctx context.Context, db container, b transfer.Backup) (reply transfer.Reply, err error) {
	if s.backupsFail {
		return transfer.Reply{Failures: map[string]string{"db": "the repository is full"}}, nil
	}
	d := decode(db.Service)
	isInherited := d.Repository == ""
	if err := b.CheckSettings("db", project.Backup{IsInherited: isInherited}); err != nil {
		return transfer.Reply{Failures: map[string]string{"db": err.Error()}}, nil
	}
	if isInherited && s.cannotLogIn && slices.Contains(b.Spares, "db") {
		return transfer.Reply{Skipped: map[string]string{"db": "the node cannot log in"}}, nil
	}
	cluster, err := transfer.ClusterID(ctx, s.store)
	if err != nil {
		return reply, err
	}
	made := snapshot{repository: s.repositoryOf(s.group, d.Repository), data: s.volumes[d.Volume]}
	made.definition, err = records.DefinitionOf(ctx, s.store, s.group, project.ParseAssignmentRef(s.groups[s.group].ref).Document)
	for _, name := range slices.Sorted(maps.Keys(s.groups[s.group].services)) {
		recorded := s.groups[s.group].services[name].Service
		if name == "db" && !isInherited {
			recorded = projecttest.WithBackup(recorded, project.Backup{}) // a snapshot does not name its repository
		}
		made.definition.Services = append(made.definition.Services, recorded)
	}
	made.ID = fmt.Sprintf("%x", sha256.Sum256(encode(len(s.snapshots))))
	made.Time, made.Group, made.Paths = time.Now(), s.group, []string{transfer.FilesPath + "data", transfer.DefinitionPath}
	made.Tags = []string{"db", transfer.ClusterTag + cluster, transfer.ByTag + b.By, transfer.RunTag + b.Run, fmt.Sprint(transfer.RevisionTag, made.definition.Revision)}
	s.snapshots = append(s.snapshots, made)
	s.interrupted["db"] = s.interrupted["db"] || !isInherited || s.cannotLogIn // its files are saved at rest
	s.effects++
	return transfer.Reply{Snapshots: []transfer.Snapshot{made.Snapshot}}, err
}
