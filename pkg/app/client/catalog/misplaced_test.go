package catalog

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
)

const (
	aButane  = "variant: fcos\nversion: 1.5.0\n"
	aQuadlet = "[Container]\nImage=web\n"
)

// readFiles reads the only file of a new directory, or else the directory.
func readFiles(t *testing.T, files map[string]string) (Draft, error) {
	dir := t.TempDir()
	path := dir
	for name, text := range files {
		file := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		if len(files) == 1 {
			path = file
		}
	}
	c := &Catalog{Cache: &records.Cache{}}
	return c.Read(t.Context(), "db", plan.Source{Files: []string{path}, Log: io.Discard})
}

func TestOptionsThatWouldBeIgnoredAreRefused(t *testing.T) {
	const options = `{selector: "role=db"}`
	for _, files := range []map[string]string{
		{"db.bu": "x-corebox: " + options + "\n" + aButane},
		{"db.bu": aButane + "x-corebox:\n  selector: role=db\n"},
		{"db.bu": aButane + "storage: {x-corebox: " + options + "}\n"},
		{"db.bu": aButane + "corebox: " + options + "\n"},
		{"db.bu": aButane + "selector: role=db\n"},
		{"db.bu": "  # x-corebox: " + options + "\n" + aButane},
		{"db.bu": "## x-corebox: " + options + "\n" + aButane},
		{"db.bu": "# x-corbox: " + options + "\n" + aButane},
		{"db.bu": "# x_corebox: " + options + "\n" + aButane},
		{"db.bu": "# X Corebox: " + options + "\n" + aButane},
		{"db.bu": "# corebox: " + options + "\n" + aButane},
		{"db.bu": "# x-corebox " + options + "\n" + aButane},
		{"db.bu": "# x-corebox selector=role=db\n" + aButane},
		{"db.bu": "# x-nodectl: " + options + "\n" + aButane},
		{"db.bu": "# selector: role=db\n" + aButane},
		{"db.bu": "# x-corebox\n#   selector: role=db\n" + aButane},
		{"db.bu": "variant: fcos # x-corebox: " + options + "\nversion: 1.5.0\n"},
		{"db.ign": `{"ignition": {"version": "3.4.0"}, "x-corebox": {"selector": "role=db"}}`},
		{"db.yaml": "#cloud-config\nx-corebox: " + options + "\n"},
		{"db.container": "; x-corebox: " + options + "\n" + aQuadlet},
		{"db.container": aQuadlet + "[X-Corebox]\nSelector=role=db\n"},
		{"db.container": aQuadlet + "X-Corebox=" + options + "\n"},
		{"db.container": aQuadlet, "db.container.d/10.conf": "# x-corebox: " + options + "\n"},
	} {
		_, err := readFiles(t, files)
		require.ErrorContains(t, err, "looks like the group's options", files)
	}
}

func TestOtherTextIsNotTakenForOptions(t *testing.T) {
	const comment = "# x-corebox: {selector: role=db}\n"
	for _, files := range []map[string]string{
		{"db.bu": comment + "# corebox: a server OS\n# x-corebox is explained in the manual\n" + aButane},
		{"db.bu": comment + aButane + "storage:\n  files:\n    - path: /etc/compose.yaml\n      contents:\n        inline: |\n          x-corebox: {selector: a=b}\n          # x-corebox: {selector: c=d}\n"},
		{"db.yaml": "#cloud-config\n" + comment + "coreos: {}\n"},
		{"db.container": comment + aQuadlet + "Label=io.corebox.service.name=db\n", "README.md": comment},
	} {
		d, err := readFiles(t, files)
		require.NoError(t, err, files)
		require.Equal(t, "role=db", d.Selector.String())
	}
}

func TestOptionsInACommentOfAComposeFileAreRefused(t *testing.T) {
	for text, refused := range map[string]bool{
		"# x-corebox: {selector: role=db}\nservices: {}":      true,
		"  #x-corbox: {parallel: 2}\nservices: {}":            true,
		"services: {} # x-corebox: {selector: role=db}":       true,
		"# x-corebox:\n#   selector: role=db\nservices: {}":   true,
		"services:\n  a:\n    # x-corebox: {standby: true}\n": false,
		"# for corebox\nservices: {}\n# timeout: 5s":          false,
	} {
		require.Equal(t, refused, checkNoCommentedOptions([]byte(text)) != nil, text)
	}
}

func TestOptionsInAComment(t *testing.T) {
	for _, text := range []string{"selector: role=web", "{selector: role=web,zone=a}", "{selectr: a}", "{parallel: 2x}", "{timeout: 5}", "{selector: [a]}", "{selector: a, selector: b}", "{selector: !a}"} {
		if _, err := parseOptions([]byte(text)); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
	o, err := parseOptions([]byte(` {selector: "role=web,!canary", parallel: 2, settle: 0} # two at a time`))
	if err != nil || o.Selector.String() != "!canary,role=web" || *o.Parallel != 2 || *o.Settle != 0 || o.Timeout != nil {
		t.Errorf("%+v, %v", o, err)
	}
}
