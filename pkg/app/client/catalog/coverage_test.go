package catalog

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestCoverageSaysWhyDataIsNotSaved(t *testing.T) {
	const mounts = `[{"type": "bind", "source": "./` + project.FilesDir + `/project/config.json", "target": "/config.json"},
		{"type": "bind", "source": "/usr/local/shop", "target": "/shop"}, {"type": "bind", "source": "/var/log", "target": "/log"}]`
	web := project.Service{Name: "web", Definition: project.Definition{"volumes": json.RawMessage(mounts)}}
	withData := web
	withData.Data = []string{"/mnt/nas"}
	var found []project.Stored
	for name, kind := range map[string]project.StoredKind{
		"./config.json": project.Undeclared, "/usr/local/shop": project.Undeclared, "/mnt/nas": project.OnNetwork, "/data in the container of web": project.InContainer,
	} {
		found = append(found, project.Stored{Name: name, Services: []string{"web"}, Kind: kind})
	}
	for _, c := range []struct {
		service project.Service
		writers []string
		want    map[string]string
	}{
		{web, []string{"web"}, map[string]string{
			"./config.json": "daily", "/usr/local/shop": "daily", "/var/log": ofSystem, "/mnt/nas": "on a network file system", "/data in the container of web": "in no mount",
		}},
		{web, nil, map[string]string{"./config.json": "none; the application runs on several nodes"}},
		{projecttest.WithBackupOptions(web, project.BackupOptions{IsOff: true}), nil, map[string]string{"./config.json": "none; the project leaves it out"}},
		{projecttest.WithBackupOptions(web, project.BackupOptions{Exclude: []string{"/config.json"}}), []string{"web"}, map[string]string{"./config.json": "leaves it out", "/usr/local/shop": "daily"}},
		{projecttest.WithBackup(withData, project.Backup{Dump: []string{"dump"}}), nil, map[string]string{"./config.json": "none; its service saves only its dump", "/mnt/nas": "own repository"}},
	} {
		p := Project{Services: []project.Service{c.service}, writers: c.writers, found: found}
		texts := map[string]string{}
		for _, covered := range p.With(&project.ClusterBackup{Backup: project.Backup{Schedule: "daily"}}).Coverage() {
			texts[covered.Data] = covered.Backup
		}
		for name, want := range c.want {
			require.Contains(t, texts[name], want, name)
		}
	}
}
