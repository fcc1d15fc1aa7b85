package templater

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

func TestWhichTemplatesGetSecrets(t *testing.T) {
	root := local.Root(t.TempDir())
	if err := os.MkdirAll(root.Path(local.SecretsDir), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(root.Path(local.SecretsDir+"/db"), []byte("hunter2"), 0o400); err != nil {
		t.Fatal(err)
	}
	const uses = `{{secret "db"}}`
	for _, c := range []struct {
		text, destination string
		mode              fs.FileMode
		name, want        string
	}{
		{uses, "/run/a", 0o600, "db", "hunter2"},
		{`{{if false}}{{"db" | secret}}{{end}}`, "/run/a/b", 0o640, "db", "hunter2"},
		{uses, "/run/a", 0o600, "other", "does not have it"},
		{uses, "/run/a", 0o600, "../secrets/db", "invalid name"},
		{uses, "/run/a", 0o644, "db", "needs a MODE"},
		{uses, "/etc/a", 0o600, "db", "below /run"},
		{uses, "/running/a", 0o600, "db", "below /run"},
		{`secret {{key "secret"}}`, "/etc/a", 0o644, "db", "may not use secrets"},
	} {
		job := Job{Text: c.text, Template: nodedconf.Template{Destination: root.Path(c.destination), Mode: c.mode}}
		refusal := job.AllowSecrets(root)
		value, err := withSecrets{secrets: job.Secrets}.Secret(c.name)
		if got := fmt.Sprint(refusal, value, err); !strings.Contains(got, c.want) || value != "" && value != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
