package provision

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

func TestAMissingSecretIsNamedBeforeAnythingChanges(t *testing.T) {
	const want = "db.service cannot start, because this node does not have the secret pw"
	n := groupNode(t, "")
	trial := trialOf("db", filesOf(quadlets+"db.container", "[Container]|Image=db|Secret=pw|[Install]|WantedBy=multi-user.target"))
	trial.Timeout = 500 * time.Millisecond
	preview, err := n.PreviewGroup(t.Context(), trial.Documents[0])
	require.NoError(t, err)
	require.Contains(t, preview.Refusal, want)
	require.ErrorContains(t, n.TryGroups(t.Context(), trial), want)
	require.NoFileExists(t, n.path(quadlets+"db.container"))

	n.write("/run/corebox/secrets/pw", "value")
	preview, err = n.PreviewGroup(t.Context(), trial.Documents[0])
	require.NoError(t, err)
	require.Empty(t, preview.Refusal)
}

func TestUnitsThatUseASecret(t *testing.T) {
	config := filesOf(
		quadlets+"a.container", "[Container]|Image=a|Secret=pw,type=env,target=PW",
		quadlets+"b.container", "[Container]|Image=a",
		quadlets+"b.container.d/secret.conf", "[Container]|Secret=source=pw",
		quadlets+"c.image", "[Image]|Image=a|AuthFile=/run/corebox/secrets/pw",
		quadlets+"other.container", "[Container]|Image=a|Secret=pw2",
		units+"d.service", "[Service]|LoadCredential=a:/run/corebox/secrets/pw|ExecStart=sync",
		units+"pw.service", "[Unit]|Wants=corebox-secret@%N.service|[Service]|ExecStart=sync",
		units+"remark.service", "[Service]|# /run/corebox/secrets/pw|ExecStart=sync",
	)
	want := []string{"a.service", "b.service", "c-image.service", "d.service", "pw.service"}
	changes := NewModel(applets).Put("db", Document{Text: []byte(butane + config)}, new(document.Report))
	require.Equal(t, want, UnitsUsing("pw", changes))

	n := groupNode(t, "")
	n.write(units+"by-hand.service", "[Service]\nEnvironmentFile=/run/corebox/secrets/pw\n")
	require.Equal(t, []string{"by-hand.service"}, unitsUsing("pw", os.DirFS(n.Root), nil))
}
