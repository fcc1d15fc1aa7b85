package application

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/template"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// A shape has the traits in which an application differs from the plainest one: a service `app` with a volume and a
// published port, and a service `web` in front of it that never changes.
type shape []string

const (
	// checked gives app a health check.
	checked = "checked"
	// proxied gives the services domains.
	proxied = "proxied"
	// withoutVolume takes the volume from app. It keeps its data in the service db, which no variable names.
	withoutVolume = "stateless"
	// following is withoutVolume, and app follows its tag.
	following = "following"
	// fetching adds a worker that changes with app. It fetches mail from outside, stores it, and acknowledges it.
	fetching = "fetching"
	// inner leaves the port of app unpublished, so only its image declares it. A port for control opens before the migration.
	inner = "inner"
	// unmounted has app keep a journal of its records in its container.
	unmounted = "unmounted"
	// anonymous leaves the data in the VOLUME of its image.
	anonymous = "anonymous"
	// crowded has the data on a disk without space for a second copy of the attachments, which each migration changes.
	crowded = "crowded"
	// logging has app log each request, also the node's own, among its data.
	logging = "logging"
	// moving has each version publish another port of its container, and leave one that the image still declares.
	moving = "moving"
	// ranged publishes a range of ports, of which app opens one for its first client.
	ranged = "ranged"
)

func (s shape) Has(trait string) bool { return slices.Contains(s, trait) }

// HasDatabase reports whether db has the data, and not app. A worker cannot mount an anonymous volume.
func (s shape) HasDatabase() bool {
	return s.Has(withoutVolume) || s.Has(following) || s.Has(anonymous) && s.Has(fetching)
}

// notesProject takes a notesFile.
const notesProject = `
x-corebox: {settle: 0s}
x-home: &home {placement: {constraints: [node.hostname == {{.Node}}]}}
services:
  app:
    image: {{.Image}}
    restart: always
    environment: {STORAGE: {{.Storage}}, INNER: "{{.Has "inner"}}", JOURNAL: "{{.Has "unmounted"}}",
      LOG: "{{.Has "logging"}}", PORT: {{.SitePort}}, TRANSFERS: "{{.Has "ranged"}}"}
    ports: [
      {{if not (.Has "inner")}}"0.0.0.0:{{.AppPort}}:{{.SitePort}}",{{end}}
      {{if .Has "ranged"}}"0.0.0.0:2{{.Number}}0-2{{.Number}}3:7100-7103"{{end}}
      ]
    {{if .Has "checked"}}healthcheck: {test: [CMD, notebook, send], interval: {{.CheckInterval}}}{{end}}
    {{if .HasDatabase}}depends_on: [db]{{else}}volumes: [{{.Mount}}]{{end}}
    deploy: *home
    x-corebox: {
      {{if and (.Has "proxied") (not (.Has "inner"))}}https: "app.{{.Name}}.test:7000",{{end}}
      {{if .Has "unmounted"}}disposable: [/app/data],{{end}}
      {{if .Has "following"}}auto-update: "* * * * *"{{end}}
      }
  web:
    image: registry.test/notebook:plain
    command: [notebook, front]
    restart: always
    environment: {INNER: "{{.Has "inner"}}"}
    ports: ["0.0.0.0:{{.WebPort}}:7000"]
    deploy: *home
    {{if .Has "proxied"}}x-corebox: {https: "web.{{.Name}}.test:7000"}{{end}}
  report:
    image: registry.test/notebook:plain
    command: [notebook, send, of-the-job]
    deploy: *home
    x-corebox: {schedule: "0 0 29 2 *"}
{{- if .HasDatabase}}
  db:
    image: registry.test/notebook:database
    restart: always
    volumes: [{{.Mount}}]
    deploy: *home
{{- end}}
{{- if .Has "fetching"}}
  worker:
    image: registry.test/notebook:plain
    command: [notebook, fetch, "{{.Mailbox}}"]
    restart: always
    environment: {STORAGE: {{.Storage}}, VERSION: {{.Version}}}
    {{if not .HasDatabase}}volumes: [{{.Mount}}]{{end}}
    deploy: *home
{{- end}}
volumes: {data: }
`

type notesFile struct {
	shape
	Name, Node, Image, Storage, Mount, Mailbox, CheckInterval, Number string
	Version, AppPort, WebPort, SitePort                               int
}

const (
	// smallDisk has the data of a crowded application. Its attachments fill about two thirds of it.
	smallDisk      = "/var/mnt/small"
	smallDiskSize  = "256M"
	attachments    = 18
	attachmentSize = 8 << 20
)

// pushNotebook builds testdata/notebook, and publishes the images of the services that never change.
func (s *site) pushNotebook() v1.Layer {
	s.Host("env", "CGO_ENABLED=0", "go", "build", "-ldflags=-s", "-o", s.Dir+"/notebook", "./testdata/notebook")
	layer := s.layer(map[string]string{"notebook": s.Dir + "/notebook"})
	s.push("registry.test/notebook:plain", layer, v1.Config{})
	s.push("registry.test/notebook:database", layer, v1.Config{Cmd: []string{"notebook", "database"}, Volumes: setOf("/data"), ExposedPorts: setOf("5432/tcp")})
	return layer
}

func (n *notes) image() string {
	if n.shape.Has(following) {
		return "registry.test/" + n.name + ":latest"
	}
	return fmt.Sprintf("registry.test/%s:%d", n.name, n.pushed)
}

// release publishes the next version, and names it in the Compose file.
func (n *notes) release(migration string) {
	n.pushed++
	config := v1.Config{Cmd: []string{"notebook"}, Env: []string{fmt.Sprint("VERSION=", n.pushed), "MIGRATION=" + migration}, ExposedPorts: setOf("7000/tcp")}
	file := notesFile{
		shape: n.shape, Name: n.name, Node: n.home.Name, Image: n.image(), Storage: "remote", Mount: "data:/data",
		Mailbox: n.mailbox, CheckInterval: n.checkInterval, Version: n.pushed, AppPort: n.appPort, WebPort: n.webPort,
		SitePort: 7000, Number: fmt.Sprintf("%03d", n.appPort%1000),
	}
	if n.shape.Has(moving) && !n.shape.Has(inner) && !n.shape.Has(following) {
		config.ExposedPorts["7001/tcp"], file.SitePort = struct{}{}, 7000+n.pushed
	}
	if !n.shape.HasDatabase() {
		config.Volumes, file.Storage = setOf("/data"), "local"
	}
	switch {
	case n.shape.Has(anonymous):
		file.Mount = ""
	case n.shape.Has(crowded):
		file.Mount = smallDisk + "/" + n.name + ":/data"
	}
	if n.pushed == 1 {
		file.CheckInterval = "1s"
	}
	n.push(n.image(), n.layer, config)
	var text strings.Builder
	n.Check(template.Must(template.New("").Parse(notesProject)).Execute(&text, file))
	n.Write(n.dir+"/compose.yaml", text.String())
}

func (n *notes) attachmentPath(number int) string {
	return fmt.Sprint(n.volume, "/attachment-", number)
}

func attachment(number int) []byte { return bytes.Repeat([]byte{byte('a' + number)}, attachmentSize) }

func (n *notes) writeAttachments() {
	for i := range attachments {
		n.Check(os.WriteFile(n.attachmentPath(i), attachment(i), 0o644))
	}
}
