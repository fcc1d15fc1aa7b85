//go:build !client

package discovery

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/templater"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/model/settings"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// check says how the services and templates that the node declares NOW are doing. No result is
// about an earlier version of a file or container.
func (d *daemon) check(ctx context.Context) []drainer.Result {
	ctx, cancel := context.WithTimeout(ctx, drainer.CheckTimeout)
	defer cancel()
	var results []drainer.Result
	connected := d.engine.Reload(ctx)
	if !connected && exists(d.Root.Path(boxconn.Marker)) {
		results = append(results, drainer.Result{Kind: drainer.Invalid, ID: "boxd", Problem: "noded cannot list its containers"})
	}
	for _, c := range d.engine.List() {
		results = append(results, drainer.Result{Kind: drainer.Container, ID: c.Name})
	}
	results = slices.Concat(results, d.checkServices(ctx), d.checkTemplates(), d.checkSettings(ctx), d.checkLocks(ctx))
	for _, part := range []string{"files", "containers", "templates", "dns"} {
		for source, text := range d.board.part(part) {
			results = append(results, drainer.Result{Kind: drainer.Invalid, ID: source, Version: text, Problem: text})
		}
	}
	return results
}

func (d *daemon) checkSettings(ctx context.Context) []drainer.Result {
	if d.ApplySettings == nil {
		return nil
	}
	err := d.ApplySettings(ctx)
	if err == nil {
		return nil
	}
	return []drainer.Result{{Kind: drainer.Invalid, ID: nodedconf.File, Version: err.Error(), Problem: err.Error()}}
}

func (d *daemon) checkServices(ctx context.Context) (results []drainer.Result) {
	for _, v := range d.registrar.CheckNow(ctx) {
		labels := d.labelsOf(v.Container.ID)
		group := labels[project.GroupLabel]
		results = append(results, drainer.Result{
			Kind: drainer.Service, ID: v.ID, Version: fingerprint(fmt.Sprintf("%+v", v.Definition)), Problem: v.Problem,
			Name: v.Name, Unit: v.Unit, Container: v.Container.ID != "", Process: v.Process.PID != 0, Lock: d.lockOfService(v.Definition),
			Group: group, Presumed: isPresumed(v, labels), Port: portOf(v.Instance, labels),
		})
	}
	return results
}

// isPresumed reports whether a Compose service's port has the default check. A label for the whole container
// asks only for a check of its main port, whose name does not end with its number.
func isPresumed(v registrar.Verdict, labels map[string]string) bool {
	port := fmt.Sprint(v.Instance.Target)
	isMain := !strings.HasSuffix(v.Name, "-"+port)
	isAskedFor := labels[service.LabelPrefix+port+".check"] != "" || isMain && labels[service.LabelPrefix+"check"] == string(service.CheckTCP)
	return labels[project.GroupLabel] != "" && v.Check.Kind == service.CheckTCP && !isAskedFor
}

func portOf(i service.Instance, labels map[string]string) drainer.Port {
	if labels[project.GroupLabel] == "" || i.Protocol != service.TCP || len(i.Addresses) == 0 {
		return drainer.Port{}
	}
	return drainer.Port{Service: labels["com.docker.compose.service"], Target: i.Target, Endpoint: i.Endpoint()}
}

// isUnusedPort reports whether a Compose service publishes a port on which it is not known to listen. During a trial,
// that is for the trial to judge.
func (d *daemon) isUnusedPort(v registrar.Verdict) bool {
	labels := d.labelsOf(v.Container.ID)
	if v.HasPassed || !isPresumed(v, labels) {
		return false
	}
	l := projectdir.Local{Root: string(d.Root), Group: labels[project.GroupLabel]}
	if slices.Contains(projectdir.GroupsOnTrial(l.Root), l.Group) {
		return true
	}
	return slices.Contains(l.UnusedPorts(), v.Name) && !l.HasWorked(portOf(v.Instance, labels).Service, v.Instance.Target)
}

// transfersOf returns, by container, the ports that it opens only for one client.
func transfersOf(passing, failing []registrar.Verdict) map[string][]uint16 {
	declared, open := map[string][]uint16{}, map[string][]uint16{}
	for _, v := range passing {
		open[v.Container.ID] = append(open[v.Container.ID], v.Instance.Target)
	}
	for _, v := range slices.Concat(passing, failing) {
		if v.Instance.Protocol == service.TCP {
			declared[v.Container.ID] = append(declared[v.Container.ID], v.Instance.Target)
		}
	}
	transfers := map[string][]uint16{}
	for id, ports := range declared {
		transfers[id] = project.PortsForOneClient(ports, open[id])
	}
	return transfers
}

// withoutTransfers removes the ports that Compose services open only for one client, unless all of a range has once been open.
func (d *daemon) withoutTransfers(verdicts []registrar.Verdict) []registrar.Verdict {
	transfers := transfersOf(d.registrar.Passing(), d.registrar.Failing())
	return slices.DeleteFunc(verdicts, func(v registrar.Verdict) bool {
		if !slices.Contains(transfers[v.Container.ID], v.Instance.Target) {
			return false
		}
		labels := d.labelsOf(v.Container.ID)
		l := projectdir.Local{Root: string(d.Root), Group: labels[project.GroupLabel]}
		return isPresumed(v, labels) && !l.HasWorked(portOf(v.Instance, labels).Service, v.Instance.Target)
	})
}

// noteWorkingPorts records the ports of Compose services that accept connections. A revision on trial may yet be reverted.
func (d *daemon) noteWorkingPorts(onTrial []string) {
	for _, v := range d.withoutTransfers(d.registrar.Passing()) {
		labels := d.labelsOf(v.Container.ID)
		l := projectdir.Local{Root: string(d.Root), Group: labels[project.GroupLabel]}
		if !isPresumed(v, labels) || slices.Contains(onTrial, l.Group) {
			continue
		}
		if err := l.NoteWorked(portOf(v.Instance, labels).Service, v.Instance.Target); err != nil {
			d.Log.WithError(err).WithField("service", v.Name).Warn("cannot record that a port works")
		}
	}
}

// labelsOf returns nil unless a container with that ID runs.
func (d *daemon) labelsOf(id string) map[string]string {
	return lists.First(d.engine.List(), func(c service.Container) bool { return c.ID == id }).Labels
}

// hasSetting reports whether a container's labels set a key, for the container or for one of its ports.
func hasSetting(labels map[string]string, key string) bool {
	for label := range labels {
		if strings.HasPrefix(label, service.LabelPrefix) && strings.HasSuffix(label, "."+key) {
			return true
		}
	}
	return false
}

func (d *daemon) checkTemplates() (results []drainer.Result) {
	for _, f := range dirwatch.Files([]string{d.Root.Path(TemplatesDir)}, settings.MaxSize, ".tmpl") {
		job, err := d.loadJob(f)
		if err == nil {
			job.Secrets.Refresh()
			err = d.renderings.outcome(f.Path, job)
		}
		result := drainer.Result{Kind: drainer.Template, ID: f.Path, Version: fingerprint(f.Text + "\x00" + job.Text)}
		if err != nil {
			result.Problem = err.Error()
		}
		results = append(results, result)
	}
	return results
}

func fingerprint(text string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(text))) }

// renderings holds the last outcome of each running template, by the path of its .conf file.
type renderings struct {
	changed func() // states has changed; must not block

	mu     sync.Mutex
	byPath map[string]rendering
}

type rendering struct {
	job templater.Job
	err error
}

func (r *renderings) set(path string, job templater.Job, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPath == nil {
		r.byPath = map[string]rendering{}
	}
	if _, known := r.byPath[path]; !known {
		r.changed() // the board announces any change of the error
	}
	r.byPath[path] = rendering{job, err}
}

func (r *renderings) forget(path string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byPath, path)
	r.changed()
}

func (r *renderings) all() map[string]rendering {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.byPath)
}

func (r *renderings) states() []TemplateState {
	all := r.all()
	return lists.Map(slices.Sorted(maps.Keys(all)), func(path string) TemplateState { return TemplateState{templateName(path), all[path].err == nil} })
}

func templateName(path string) string { return strings.TrimSuffix(filepath.Base(path), ".conf") }

func (r *renderings) outcome(path string, job templater.Job) error {
	last, found := r.all()[path]
	if !found || last.job != job {
		return errors.New("it has not been rendered yet")
	}
	return last.err
}
