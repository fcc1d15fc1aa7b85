package observe

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestAContainersOutputLosesSecretsAndPasswords(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	for name, data := range map[string][]byte{
		l.DefinitionPath("web"):                        project.Pack(spec.Encode(project.Service{Hidden: []string{"postgres://shop:in-a-url@db/shop", "1234"}})),
		filepath.Join(l.Root, local.SecretsDir, "key"): []byte("of-the-cluster\n"),
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, data, 0o600))
	}
	if got := Redact(l, "bad: in-a-url, of-the-cluster, 1234"); got != "bad: [redacted], [redacted], [redacted]" {
		t.Error(got)
	}
}
