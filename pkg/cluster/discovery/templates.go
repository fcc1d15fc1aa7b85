//go:build !client

package discovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/templater"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/settings"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
	"github.com/corebox-os/corebox/pkg/node/nodedconf/render"
)

const maxTemplates = 64

// renderTemplates runs a job for each file of templates.d. A template that becomes invalid
// goes on in its last valid form.
func (d *daemon) renderTemplates(ctx context.Context) {
	type running struct {
		job  templater.Job
		stop func()
	}
	jobs := map[string]running{} // by path
	dirs, owners := []string{d.Root.Path(TemplatesDir)}, templater.Owners{Root: d.Root}
	dirwatch.Run(ctx, append(dirs, d.Root.Path(local.SecretsDir)), func() {
		wanted, writers, invalid := map[string]templater.Job{}, map[string]string{}, problems{}
		for _, f := range dirwatch.Files(dirs, settings.MaxSize, ".tmpl") {
			job, err := d.loadJob(f)
			if err == nil && job != jobs[f.Path].job && !settled(f.Path, job.Source) {
				job = jobs[f.Path].job // the next scan takes it
			}
			if err != nil {
				invalid[f.Path], job = err, jobs[f.Path].job
			}
			if job.Destination == "" {
				continue
			}
			job.Secrets.Refresh() // a change restarts the job
			switch other, owned := writers[job.Destination], owners.Check(job.Destination); {
			case owned != nil:
				invalid[f.Path] = owned
			case other != "":
				invalid[f.Path] = fmt.Errorf("%s has the same DESTINATION", other)
			case len(wanted) == maxTemplates:
				invalid[f.Path] = fmt.Errorf("a node can have %d templates", maxTemplates)
			default:
				wanted[f.Path], writers[job.Destination] = job, f.Path
			}
		}
		for path, r := range jobs {
			if wanted[path] != r.job {
				r.stop()
				delete(jobs, path)
			}
		}
		for path, job := range wanted {
			if _, found := jobs[path]; !found {
				jobs[path] = running{job, start(ctx, func(ctx context.Context) {
					defer d.board.set(path, nil)
					defer d.renderings.forget(path)
					job.Run(ctx, d.Store, d.Node, d.Log, func(err error) {
						public := err
						if rejection, isRejected := errors.AsType[templater.Rejection](err); isRejected {
							public = rejection.Public
						}
						d.renderings.set(path, job, d.redacted(public))
						d.board.set(path, problems{path: d.redacted(err)})
					})
				})}
			}
		}
		d.board.set("templates", invalid)
		d.Report("templates", invalid.first())
	})
	for _, r := range jobs {
		r.stop()
	}
}

// settled reports whether no file was written just now. Half a template may be a valid one.
func settled(paths ...string) bool {
	return !slices.ContainsFunc(paths, func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || time.Since(info.ModTime()).Abs() < 500*time.Millisecond
	})
}

func (d *daemon) loadJob(f dirwatch.File) (job templater.Job, err error) {
	if f.Err != nil {
		return job, f.Err
	}
	job.Template, err = nodedconf.ParseTemplate(filepath.Join(TemplatesDir, f.ID+".conf"), f.Text)
	if err != nil {
		return job, err
	}
	job.Source, job.Destination = d.Root.Path(job.Source), d.Root.Path(job.Destination)
	job.Root = string(d.Root)
	job.Pending = filepath.Join(d.Root.Path(pendingDir), f.ID)
	job.Text, err = dirwatch.Read(job.Source, render.MaxSource)
	if err != nil {
		return job, err
	}
	if job.Text == "" { // as after a redirection has truncated it
		return job, fmt.Errorf("%s is empty", job.Source)
	}
	if err := render.Check(filepath.Base(job.Source), job.Text); err != nil {
		return job, err
	}
	return job, job.AllowSecrets(d.Root)
}
