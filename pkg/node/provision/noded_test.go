package provision

import (
	"fmt"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// corebox takes pairs of a path below /etc/corebox and its text.
func corebox(pairs ...string) Document {
	var files []string
	for i := 0; i < len(pairs); i += 2 {
		files = append(files, fmt.Sprintf("{path: /etc/corebox/%s, contents: {inline: %q}}", pairs[i], pairs[i+1]))
	}
	return Document{Name: "f", Text: []byte(butane + "storage: {files: [" + strings.Join(files, ", ") + "]}")}
}

func TestNodedFilesAreChecked(t *testing.T) {
	const conf, tmpl, spec = "templates.d/t.conf", "templates.d/t.tmpl", "DESTINATION=/etc/corebox/out"
	for _, c := range []struct {
		want       string
		groupsOnly bool
		d          Document
	}{
		{"", false, corebox(conf, spec, tmpl, "{{self}}", "dns.conf", "ENABLED=no", "services.d/x.conf", "PORT=80", "services.d/.x", "x", "kvd.env", "KVD_MAX_TXN_OPS=200")},
		{"unexpected EOF", false, corebox(tmpl, `{{range service "web"}}`)},
		{`"nope" not defined`, false, corebox(conf, spec+"\nSOURCE=../t", "t", "{{nope}}")},
		{`unknown setting "ENABLE"`, false, corebox("dns.conf", "ENABLE=no")},
		{`unknown setting "PROT"`, false, corebox("services.d/x.conf", "PROT=80")},
		{"does not end in .conf", false, corebox("services.d/x.cnf", "PORT=80")},
		{"no subdirectory", false, corebox("services.d/a/x.conf", "PORT=80")},
		{"DESTINATION is missing", false, corebox(conf, "MODE=0600", tmpl, "x")},
		{"also sets the DESTINATION", false, corebox(conf, spec, tmpl, "x", "out", "x")},
		{"t.conf has the same DESTINATION", false, corebox(conf, spec, tmpl, "x", "templates.d/u.conf", spec+"\nSOURCE=t.tmpl")},
		{"", false, corebox(conf, "DESTINATION=/run/db.conf\nMODE=0600", tmpl, `{{secret "db"}}`)},
		{"needs a MODE", false, corebox(conf, "DESTINATION=/run/db.conf", tmpl, `{{secret "db"}}`)},
		{"DESTINATION below /run", false, corebox(conf, spec+"\nMODE=0600", tmpl, `{{secret "db"}}`)},
		{"there is no template", true, corebox(conf, spec)},
		{"the cluster manages KVD_NAME", true, corebox("kvd.env", "KVD_NAME=zzz")},
		{"the cluster manages ETCD_DATA_DIR", true, corebox("kvd.env", "ETCD_DATA_DIR=")},
	} {
		var group document.Report
		NewModel(applets).Put("web", c.d, &group)
		if group.Failed() != (c.want != "") || !strings.Contains(group.String(), c.want) {
			t.Errorf("as a group's config, %s\ngave %q, want %q", c.d.Text, &group, c.want)
		}
		if own := Check(c.d, applets); own.Failed() != (c.want != "" && !c.groupsOnly) {
			t.Errorf("as a node's config, %s\ngave %q", c.d.Text, own)
		}
	}
}

func TestTemplatesConflictWithOtherConfigs(t *testing.T) {
	template := func(name string) Document {
		return corebox("templates.d/"+name+".conf", "DESTINATION=/srv/out", "templates.d/"+name+".tmpl", "x")
	}
	file := Document{Name: "f", Text: []byte(butane + oneFile("/var/srv/out", "x"))}
	for want, pair := range map[string][2]Document{
		"group a sets the DESTINATION":    {file, template("t")},
		"out is the DESTINATION of":       {template("t"), file},
		"t.conf has the same DESTINATION": {template("t"), template("u")},
		"":                                {template("t"), template("t")},
	} {
		var report document.Report
		model := NewModel(applets)
		model.Put("a", pair[0], &report)
		model.Put("b", pair[1], &report)
		if report.Failed() != (want != "") || !strings.Contains(report.String(), want) {
			t.Errorf("got %q, want %q", &report, want)
		}
	}
}

// TestUnknownFieldIsAWarning keeps the config valid, because the template renders until the service has an instance.
func TestUnknownFieldIsAWarning(t *testing.T) {
	report := Check(corebox("templates.d/t.conf", "DESTINATION=/etc/out", "templates.d/t.tmpl", `{{range service "web"}}{{.Adress}}{{end}}`), applets)
	if report.Failed() || !strings.Contains(report.String(), "there is no field Adress") {
		t.Errorf("got %q", report)
	}
}
