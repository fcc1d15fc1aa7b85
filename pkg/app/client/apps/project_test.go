package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// This file stands in for Compose and for the registries.

// TestMain also responds to helpercall.Load, which runs this program as box.
func TestMain(m *testing.M) {
	if os.Args[0] == "box" {
		if err := load(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	// A plan looks up new domains, and no request may leave this host.
	noServer := func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("the tests have no DNS")
	}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: noServer}
	os.Exit(m.Run())
}

// A file is the operator's project. Its services are db, which has the data, web, the job cron, and perhaps a migration.
type file struct {
	DB, Web, Migration     string // the digests of their images
	Volume, Repository     string // of db
	Domain, Port, Password string // of web
	Script                 string // the content of a file that db mounts
	Pages                  string // the names of the files that web has in ./www
	HasFiles               bool   // web can write to a file of the project
	HasUploads             bool   // web and cron each write to a volume of their own, and to a common one
	UploadsOn              string // the node of those two
	StartsFirst            bool   // web declines downtime
	IsOpened               bool   // it has 'x-corebox: {confined: false}'
	NetworkMode            string // of cron
	Extras                 int    // how many further services it has
}

// A source is what the loader reads. With a DataNode, that node has db, and all nodes have the other services.
type source struct {
	File     file
	DataNode string
	Name     string
	Token    string // the variable TOKEN, for a project without data
}

func firstFile() file {
	return file{DB: "1", Web: "1", Volume: "data", Repository: "s3:one", Password: "first"}
}

func load() error {
	var request project.LoadRequest
	if err := json.NewDecoder(os.Stdin).Decode(&request); err != nil {
		return err
	}
	loaded := project.Loaded{Source: []byte("services: {}"), Options: project.Options{Settle: new(time.Duration)}}
	add := func(s project.Service, after ...string) {
		loaded.Services = append(loaded.Services, s)
		loaded.Placements = append(loaded.Placements, project.Placement{Name: s.Name, After: after, Once: s.Once})
	}
	if request.LookUpWithin > 0 { // every tag has moved
		loaded.Lookups = map[string]project.Lookup{}
		for tag := range request.Pinned {
			loaded.Lookups[tag] = project.Lookup{Image: image(tag, "moved")}
		}
		return json.NewEncoder(os.Stdout).Encode(loaded)
	}
	if request.Group == project.ProxyGroup {
		proxy := service(project.ProxyService, "1")
		proxy.Files = []project.File{{Path: "secrets/acme", Data: []byte(`{"directory": "https://ca.test/directory"}`)}}
		add(proxy)
		return json.NewEncoder(os.Stdout).Encode(loaded)
	}
	text, err := os.ReadFile(request.Files[0])
	if err != nil {
		return err
	}
	if request.Group == "cluster" {
		return loadDestination(text)
	}
	var written source
	if err := json.Unmarshal(text, &written); err != nil {
		return err
	}
	loaded.Identity = project.Identity{Name: written.Name, IsNamed: written.Name != ""}
	f := written.File
	if f.DB == "" { // so it has no data
		web := f.web(request.Group)
		if request.Checkout != nil {
			written.Token = cmp.Or(written.Token, request.Checkout.ByHand.Variables["TOKEN"])
		}
		if written.Token != "" {
			web.Variables = map[string]string{"TOKEN": written.Token}
			loaded.Inputs.Variables = web.Variables
		}
		add(web)
		return json.NewEncoder(os.Stdout).Encode(loaded)
	}
	add(f.db(request.Group))
	if written.DataNode != "" {
		loaded.Placements[0].Constraints, err = rollout.ParseSelector(project.NameLabel + "=" + written.DataNode)
		if err != nil {
			return err
		}
	}
	if f.Migration == "" {
		add(f.web(request.Group), "db")
	} else {
		migration := service("migrate", f.Migration)
		migration.Once, migration.Completes = true, true
		add(migration, "db")
		add(f.web(request.Group), "db", "migrate")
	}
	for i, s := range loaded.Services {
		s.AutoUpdate = "* * * * *"
		loaded.Services[i] = s
	}
	job := service("cron", "1")
	projecttest.Set(&job, "x-corebox", encode(project.Tasks{Job: &project.Job{Schedule: "@daily", Lock: request.Group + "-cron"}}))
	if f.NetworkMode != "" {
		projecttest.Set(&job, "network_mode", encode(f.NetworkMode))
	}
	add(job)
	for n := range f.Extras {
		add(service(fmt.Sprint("extra", n), "1"))
	}
	for at, s := range loaded.Services {
		s.EgressSettings = project.EgressSettings{Unconfined: f.IsOpened}
		loaded.Services[at] = s
	}
	for at, s := range loaded.Services {
		if f.HasUploads && (s.Name == "web" || s.Name == "cron") {
			loaded.Services[at] = withVolume(s, request.Group, "uploads", s.Name)
		}
		if f.UploadsOn != "" && s.Name != "db" {
			loaded.Placements[at].Constraints, _ = rollout.ParseSelector(project.NameLabel + "=" + f.UploadsOn) // it is valid
		}
	}
	return json.NewEncoder(os.Stdout).Encode(loaded)
}

// loadDestination reads the project that Destination.Read writes.
func loadDestination(text []byte) (err error) {
	var written struct {
		Services map[string]struct {
			Tasks struct{ Backup Destination } `json:"x-corebox"`
		}
	}
	if err := json.Unmarshal(text, &written); err != nil {
		return err
	}
	d := written.Services["backups"].Tasks.Backup
	backup := project.Backup{Schedule: "@daily", Repository: d.Repository, Keep: map[string]int{}}
	for period, count := range d.Keep {
		backup.Keep[period], err = strconv.Atoi(count)
		if err != nil {
			return err
		}
	}
	s := service("backups", "1")
	s.Images = append(s.Images, image("restic", "1"))
	return json.NewEncoder(os.Stdout).Encode(project.Loaded{Services: []project.Service{projecttest.WithBackup(s, backup)}})
}

func image(name, digest string) project.Image {
	return project.Image{Name: name, Pinned: name + "@sha256:" + digest}
}

func service(name, digest string) project.Service {
	pinned := image(name, digest)
	return project.Service{Name: name, Images: []project.Image{pinned}, Definition: project.Definition{"image": encode(pinned.Pinned)}}
}

func volumeName(group, volume string) string { return "the volume " + group + "_" + volume }

// withVolume mounts the first at /data, and any other below that.
func withVolume(s project.Service, group string, volumes ...string) project.Service {
	var mounts []map[string]string
	s.Data, s.Resources = nil, project.Resources{"volumes": {}}
	for i, volume := range volumes {
		s.Data = append(s.Data, volumeName(group, volume))
		mounts = append(mounts, map[string]string{"type": "volume", "source": volume, "target": strings.Repeat("/data", i+1)})
		projecttest.SetVolume(&s, volume, fmt.Appendf(nil, `{"name": "%s_%s"}`, group, volume))
	}
	projecttest.Set(&s, "volumes", encode(mounts))
	return s
}

func (f file) db(group string) project.Service {
	s := withVolume(service("db", f.DB), group, f.Volume)
	if f.Script != "" {
		s.Files = []project.File{{Path: "project/init.sql", Data: []byte(f.Script)}}
	}
	if f.Repository == "" {
		return s
	}
	s.Images = append(s.Images, image("restic", "1"))
	return projecttest.WithBackup(s, project.Backup{Schedule: "@daily", Repository: f.Repository})
}

func (f file) web(group string) project.Service {
	s := service("web", f.Web)
	s.Secrets = map[string]string{"token": "token"}
	projecttest.Set(&s, "environment", encode(map[string]string{"PASSWORD": f.Password}))
	for page := range strings.FieldsSeq(f.Pages) {
		s.Files = append(s.Files, project.File{Path: "project/www/" + page, Mode: 0o644, Data: []byte(page)})
	}
	if f.HasFiles {
		projecttest.Set(&s, "volumes", []byte(`[{"type": "bind", "source": "./site.db", "target": "/data"}]`))
	}
	if f.StartsFirst {
		projecttest.Set(&s, "deploy", []byte(`{"update_config": {"order": "start-first"}}`))
	}
	if f.Port != "" {
		projecttest.Set(&s, "ports", encode([]project.Port{{Target: 80, Published: f.Port, Protocol: "tcp"}}))
	}
	if f.Domain != "" {
		projecttest.Set(&s, "x-corebox-https", encode([]project.Route{{Host: f.Domain, Service: "web", Port: 80, Upstream: group + "-web", Container: group + "-web"}}))
	}
	return s
}

// A definition is what the model and the oracle read in a service, without the product's methods.
type definition struct {
	Image, Volume, Repository, Schedule string
	Domain, Port, Password              string
	Scale                               int
}

func decode(s project.Service) definition {
	var keys struct {
		Scale       *int
		Environment struct{ Password string }
		Volumes     [1]struct{ Source string }
		Ports       [1]struct{ Published string }
		Routes      [1]struct{ Host string } `json:"x-corebox-https"`
		Tasks       struct {
			Backup struct{ Repository, Schedule string }
		} `json:"x-corebox"`
	}
	if err := json.Unmarshal(encode(s), &struct{ Definition any }{&keys}); err != nil {
		panic(err)
	}
	d := definition{
		Volume: keys.Volumes[0].Source, Repository: keys.Tasks.Backup.Repository, Schedule: keys.Tasks.Backup.Schedule,
		Domain: keys.Routes[0].Host, Port: keys.Ports[0].Published, Password: keys.Environment.Password, Scale: 1,
	}
	if len(s.Images) > 0 {
		d.Image = s.Images[0].Pinned[len(s.Name+"@sha256:"):]
	}
	if keys.Scale != nil {
		d.Scale = *keys.Scale
	}
	return d
}

func encode[T any](value T) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}
