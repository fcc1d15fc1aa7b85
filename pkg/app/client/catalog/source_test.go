package catalog

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func TestKindsOfConfig(t *testing.T) {
	for text, want := range map[string]bool{
		"services:\n  web: {image: a}": true, "\ufeff# a comment\r\nservices:\r\n  web:": true, `{"services": {}}`: true, "include:\n  - a.yaml": true, "name: x\n'services' :": true,
		"variant: fcos\nstorage:\n  files:\n    - contents:\n        inline: |\n          services:\n": false, "#cloud-config\nwrite_files:\n - content: |\n    services:": false,
		`{"ignition": {"version": "3.4.0"}, "services": 1}`: false, "": false, "storage: {}": false,
		"services:\n  web:\n    environment:\n      variant: blue": true,
	} {
		if got := isCompose([]byte(text)); got != want {
			t.Errorf("%q is Compose: %v", text, got)
		}
	}
}

func TestADirectoryOfQuadletFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	read := func() (paths []string, err error) {
		c := &Catalog{Cache: &records.Cache{}}
		d, err := c.Read(t.Context(), "web", plan.Source{Files: []string{dir}, Log: io.Discard})
		for _, change := range provision.NewModel(nil).Put("web", provision.Document{Text: d.Text}, new(document.Report)) {
			if name, found := strings.CutPrefix(change.Path, quadletDir+"/"); found {
				paths = append(paths, name)
			}
		}
		return paths, err
	}
	write("README.md", "notes")
	if _, err := read(); err == nil || !strings.Contains(err.Error(), "neither a compose.yaml nor Quadlet files") {
		t.Errorf("without a Quadlet file: %v", err)
	}
	write("web.container", "[Container]\nImage=web\nVolume=pages.volume:/pages\nEnvironmentFile=web.env\n[Install]\nWantedBy=multi-user.target\n")
	write("web.container.d/10-port.conf", "[Container]\nPublishPort=80:80\n")
	write("pages.volume", "[Volume]\n")
	write("web.env", "A=b\n")
	paths, err := read()
	if got := strings.Join(paths, " "); err != nil || got != "pages.volume web.container web.container.d web.container.d/10-port.conf web.env" {
		t.Errorf("got %q, %v", got, err)
	}
	write("web.container", "[Container]\nImgae=web\n")
	if _, err := read(); err == nil {
		t.Error("a misspelled key is accepted")
	}
}
